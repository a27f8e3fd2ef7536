/* The clients' side of a node. An answer has to be the model's result of exactly one application between the request
 * and the answer, and a read has to see all that was committed before it began. Together that is linearizability. */
#include "clients.h"

#define RECORDED_MAX 4u /* the search for an order grows exponentially with concurrent clients */

#define READER_READS 10u

static struct client clients[CLIENTS_AT_MOST + 1]; /* and the reader */
static uint32_t client_count;
static uint64_t last_token;
static bool stopped;

static void think(const struct client *c)
{
    event_add(rng_below(2 * w.p.think_ns), EVENT_CLIENT, c->process - 1, 0, NULL, 0);
}

static void add_client(uint64_t node, const struct workload *workload)
{
    struct client *c = &clients[client_count++];
    *c = (struct client){.process = client_count, .machine = &w.nodes[node], .workload = workload};
    think(c);
}

void clients_start(void)
{
    uint32_t recorded_share = rng_chance(250000) ? 800000 : 100000;
    if (w.p.snapshot_room < SNAPSHOT_MIN) /* the checker does not know full tables */
        recorded_share = 0;
    if (w.p.snapshot_room >= SNAPSHOT_MIN && w.p.clients > 2 && rng_chance(200000)) {
        add_client(1, &scheduler_workload);
        add_client(2, &scheduler_workload);
    }
    while (client_count < w.p.clients)
        add_client(rng_between(1, w.p.nodes),
                   client_count < RECORDED_MAX && rng_chance(recorded_share) ? &recorded_workload : &mixed_workload);
}

void client_add_step(struct client *c, struct txn_step head, const char *name, struct tables_text value)
{
    struct wire_writer out = {c->buffer, sizeof(c->buffer), c->op.txn.steps.bytes, false};
    head.name_bytes = (uint16_t)strlen(name);
    head.value_bytes = (uint16_t)value.bytes;
    wire_put_bytes(&out, &head, sizeof(head));
    wire_put_bytes(&out, name, head.name_bytes);
    wire_put_bytes(&out, value.at, value.bytes);
    wire_put(&out, 0, -out.used % 8);
    ASSERT(!out.failed);
    c->op = (struct tables_op){.kind = TABLES_TXN, .txn = {c->process, {c->buffer, (uint32_t)out.used}}};
}

static bool begin(struct client *c)
{
    struct node *node = c->machine->node;
    memset(&c->op, 0, sizeof(c->op));
    c->workload->choose(c);
    last_token++;
    if ((c->op.kind != 0 ? node_propose(node, last_token, &c->op) : node_read(node, last_token)) != E_OK)
        return false;
    trace("client %u on node %u asks for operation %u", c->process, c->machine->number, c->op.kind);
    c->token = last_token;
    c->applied = false;
    c->must_see = ghost_committed();
    c->contacts = c->machine->contacts;
    if (c->workload->began != NULL)
        c->workload->began(c);
    machine_round(c->machine);
    return true;
}

static void choose_read(struct client *c) {} /* an empty operation is a read */

static const struct workload reader_workload = {.choose = choose_read};

void clients_add_reader(const struct machine *n)
{
    add_client(n->number, &reader_workload);
}

bool clients_reader_is_served(void)
{
    return clients[client_count - 1].answers >= READER_READS;
}

void client_event(struct event *e)
{
    struct client *c = &clients[e->who];
    const bool works = !stopped || (c->workload == &reader_workload && !clients_reader_is_served());
    if (works && !(machine_enter(c->machine) && begin(c)))
        think(c);
}

static void end(struct client *c, const struct tables_result *result)
{
    c->token = 0;
    if (result != NULL)
        c->answers++;
    if (c->workload->ended != NULL)
        c->workload->ended(c, result);
    think(c);
}

static struct client *waiting_for(uint64_t token)
{
    for (struct client *c = clients; c < clients + client_count; c++)
        if (c->token == token)
            return c;
    return NULL;
}

void clients_applied(const struct tables_op *op, const struct tables_result *result)
{
    for (struct client *c = clients; c < clients + client_count; c++) {
        if (c->token == 0 || op->node == 0 || !same_id(c->op.boot, op->boot) || c->op.sequence != op->sequence)
            continue;
        MUST(!c->applied, "a proposal of node %u is applied twice", op->node);
        c->applied = true;
        c->expected = *result;
    }
}

/* A request that a snapshot brought may have been granted since it was queued. */
static bool is_expected(const struct client *c, const struct tables_result *result)
{
    const struct tables_result *e = &c->expected;
    bool queued = c->op.kind == TABLES_LOCK && e->value == 0;
    return result->err == e->err && (e->err != E_OK || ((queued || result->value == e->value) &&
                                                        result->ticket == e->ticket && result->number == e->number));
}

void clients_proposed(void *machine, uint64_t token, const struct tables_result *result)
{
    struct machine *n = machine;
    struct client *c = waiting_for(token);
    if (token == OPERATOR_TOKEN) {
        operator_answered(n);
        return;
    }
    MUST(c != NULL, "node %u answers a proposal twice", n->number);
    bool known = result->err != E_UNKNOWN && result->err != E_NOT_DELIVERED;
    MUST(c->applied ? result->err == E_UNKNOWN || is_expected(c, result) : !known && node_stopped(n->node),
         "node %u answers operation %u with error %u and %llx, which is not its outcome", n->number, c->op.kind,
         result->err, (ull)result->value);
    if (known)
        w.s.operations++;
    if (!known)
        w.s.answers_lost++;
    end(c, known ? result : NULL);
}

void clients_readable(void *machine, uint64_t token, err_t err)
{
    struct client *c = waiting_for(token);
    if (c == NULL) /* of a node that crashed and is being freed */
        return;
    uint64_t applied = tables_applied_index(c->machine->tables);
    MUST(err != E_OK || applied >= c->must_see, "node %u reads at %llu, and %llu was committed before",
         c->machine->number, (ull)applied, (ull)c->must_see);
    if (err == E_OK)
        contact_check_read(c->machine, c->contacts);
    if (err == E_OK)
        w.s.reads++;
    end(c, err == E_OK ? &(struct tables_result){.err = E_OK} : NULL);
}

void clients_crashed(const struct machine *n)
{
    for (struct client *c = clients; c < clients + client_count; c++)
        if (c->machine == n && c->token != 0)
            end(c, NULL);
}

/* ---- liveness ---- */

void clients_mark(void)
{
    for (struct client *c = clients; c < clients + client_count; c++)
        c->answers = 0;
}

bool clients_progressed(uint32_t operations)
{
    for (const struct client *c = clients; c < clients + client_count; c++)
        if (!w.broken[c->machine->number] && c->answers < operations)
            return false;
    return clients[0].workload != &scheduler_workload || w.broken[1] || w.broken[2] || scheduler_jobs_finished();
}

void clients_stop(void)
{
    stopped = true;
}

bool clients_are_done(void)
{
    for (const struct client *c = clients; c < clients + client_count; c++)
        if (!w.broken[c->machine->number] && c->token != 0)
            return false;
    return true;
}
