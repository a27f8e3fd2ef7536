/* Operations on endpoints that others find by name: in the whole cluster, or at one node. */
#include "service_private.h"

/* Handles to this service itself are not for others to find. */
static bool can_be_offered(const struct handle_ref *ref)
{
    return ref->object->type == OBJECT_ENDPOINT && !authority_permissions(ref->object);
}

/* Without the right to receive: an endpoint ends when nobody has it any more but who offers it. Kernel lock held. */
static struct handle_ref offered(const struct handle_ref *ref)
{
    return handle_ref_dup(ref, ~(uint32_t)RIGHT_RECV);
}

/* ---- names that processes here gave ---- */

static struct named *named_by(uint64_t number)
{
    list_for_each(node, &cluster.names)
    {
        struct named *n = container_of(node, struct named, node);
        if (n->number == number)
            return n;
    }
    return NULL;
}

static void forget(struct named *n)
{
    list_remove(&n->node);
    uint64_t flags = cluster_enter();
    remote_unpublish(n->number);
    kfree(n, sizeof(*n));
    cluster_leave(flags);
}

void cluster_name_gone(uint64_t number)
{
    struct named *n = named_by(number);
    if (n && n->decided) /* else the answer to its request is yet to come */
        forget(n);
}

/* Is it in the tables of this node? */
static bool stands(const struct named *n)
{
    const struct tables *t = node_tables(cluster.node); /* NULL: its log is read anew */
    struct tables_name_view view;
    return t && tables_name(t, text_of(n->name, n->name_bytes), &view) && view.node == cluster.own_number &&
           view.export_id == n->number;
}

static uint32_t names_of(uint64_t serial)
{
    uint32_t count = 0;
    list_for_each(node, &cluster.names) count += container_of(node, struct named, node)->serial == serial;
    return count;
}

static struct named *publish(const struct request *r, const struct handle_ref *ref, struct tables_text name)
{
    uint64_t flags = cluster_enter();
    struct named *n = kalloc(sizeof(*n));
    struct handle_ref given = offered(ref);
    uint64_t number = n ? remote_publish(&given) : 0;
    handle_ref_drop(&given);
    if (n && !number)
        kfree(n, sizeof(*n));
    cluster_leave(flags);
    if (!number)
        return NULL;
    n->number = number;
    n->serial = r->serial;
    n->name_bytes = name.bytes;
    memcpy(n->name, name.at, name.bytes);
    list_append(&cluster.names, &n->node);
    return n;
}

static void begin_name_register(struct request *r)
{
    DECODE(name_register, r)
    const struct handle_ref *ref = &r->refs[in.endpoint - 1];
    struct tables_text name = text_of(in.name, in.name_length);
    if (!can_be_offered(ref)) {
        cluster_answer(r, E_WRONG_TYPE, NULL);
        return;
    }
    struct named *n = names_of(r->serial) < CLUSTER_NAMES_PER_PROCESS ? publish(r, ref, name) : NULL;
    if (!n) {
        cluster_answer(r, E_FULL, NULL);
        return;
    }
    r->published = n->number;
    struct tables_op op = {.kind = TABLES_NAME_PUT, .name_put = {r->process_id, n->number, name}};
    if (!service_propose(r, &op))
        forget(n);
}

static void finish_name_register(struct request *r, const struct tables_result *result)
{
    struct named *n = named_by(r->published);
    n->decided = true;
    n->unwanted = !cluster_answer(r, E_OK, NULL);
}

/* Or its outcome is not known to the caller, but by now to the tables. */
static void refused_name_register(struct request *r)
{
    struct named *n = named_by(r->published);
    n->decided = n->unwanted = true;
    if (!stands(n))
        forget(n);
}

/* What a process leaves behind ends with it. */
static bool to_be_taken_out(const struct named *n)
{
    uint64_t flags = cluster_enter();
    bool wanted = !n->unwanted && remote_published_lives(n->number);
    bool ending = !wanted && cluster_process_ending(n->serial);
    cluster_leave(flags);
    return !wanted && !ending;
}

/* One at a time, so that the room for proposals is not all taken by it. */
static struct named *next_to_take_out(void)
{
    struct named *next = NULL;
    list_for_each(node, &cluster.names)
    {
        struct named *n = container_of(node, struct named, node);
        if (n->token)
            return NULL;
        if (!next && n->decided && to_be_taken_out(n))
            next = n;
    }
    return next;
}

void cluster_names_run(void)
{
    struct named *n = next_to_take_out();
    if (!n)
        return;
    struct tables_op op = {.kind = TABLES_NAME_DELETE, .name_delete = {n->number, text_of(n->name, n->name_bytes)}};
    n->token = ++cluster.next_token;
    if (node_propose(cluster.node, n->token, &op) != E_OK)
        n->token = 0;
}

/* If it stands yet, it is tried again. */
void cluster_name_proposed(uint64_t token)
{
    list_for_each_safe(node, &cluster.names)
    {
        struct named *n = container_of(node, struct named, node);
        if (n->token != token)
            continue;
        n->token = 0;
        if (!stands(n))
            forget(n);
    }
}

void cluster_names_recheck(void)
{
    list_for_each_safe(node, &cluster.names)
    {
        struct named *n = container_of(node, struct named, node);
        if (n->decided && !stands(n))
            forget(n);
    }
}

/* ---- finding ---- */

static void read_name(struct request *r, const struct tables *t)
{
    DECODE(name_lookup, r)
    struct tables_name_view name;
    struct handle_ref ref = {0};
    err_t err = E_OK;
    if (!tables_name(t, text_of(in.name, in.name_length), &name))
        err = E_NOT_FOUND;
    if (err == E_OK) {
        uint64_t flags = cluster_enter();
        err = remote_import(name.node, name.boot, name.export_id, &ref);
        cluster_leave(flags);
    }
    if (err != E_OK)
        cluster_answer(r, err, NULL);
    else
        ANSWER_HANDLE(r, name_lookup, ref, .endpoint = 1);
}

static void found(void *context, err_t err, struct handle_ref *ref)
{
    struct request *r = context;
    r->found_err = err;
    if (err == E_OK)
        r->refs[0] = *ref;
    r->phase = PHASE_FOUND;
    cluster_wake();
}

void service_find_offer(struct request *r, uint32_t node, const char *name)
{
    if (node > CLUSTER_NODES_MAX) {
        cluster_answer(r, E_NOT_FOUND, NULL);
        return;
    }
    r->phase = PHASE_FINDING;
    uint64_t flags = cluster_enter();
    remote_find(node, name, found, r);
    cluster_leave(flags);
}

static void begin_node_service(struct request *r)
{
    DECODE(node_service, r)
    const char *name = permissions_offer(&r->permitted, in.name);
    if (name)
        service_find_offer(r, in.node, name);
    else
        cluster_answer(r, E_NO_RIGHT, NULL);
}

void service_found(struct request *r)
{
    struct handle_ref ref = r->refs[0];
    r->refs[0] = (struct handle_ref){0};
    if (r->found_err)
        cluster_answer(r, r->found_err, NULL);
    else
        ANSWER_HANDLE(r, node_service, ref, .endpoint = 1);
}

static void begin_node_offer(struct request *r)
{
    DECODE(node_offer, r)
    const struct handle_ref *ref = &r->refs[in.endpoint - 1];
    err_t err = E_WRONG_TYPE;
    if (can_be_offered(ref)) {
        uint64_t flags = cluster_enter();
        struct handle_ref given = offered(ref);
        err = remote_offer(in.name, r->serial, &given);
        cluster_leave(flags);
    }
    cluster_answer(r, err, NULL);
}

const struct service_op service_name_register_op = {
    .begin = begin_name_register, .finish = finish_name_register, .refused = refused_name_register};
const struct service_op service_name_lookup_op = {.begin = service_ask_read, .read = read_name};
const struct service_op service_node_service_op = {.begin = begin_node_service};
const struct service_op service_node_offer_op = {.begin = begin_node_offer};
