/* The clocks, last lines and names of nodes. */
#include "../private.h"

#include <control/cluster.h>
#include <control/node.h>
#include <pthread.h>
#include <shoal/keys.h>

#define ANSWER_MS  1000u
#define PRECISE_NS 1000000u

/* ---- clocks ---- */

const char *control_clock_source_text(enum clock_source source)
{
    static const char *const words[] = {"hardware", "own", "node", "ntp"};
    return WORD_OF(words, (uint32_t)source);
}

static err_t read_clock_once(handle_t server, struct control_clock *out)
{
    uint32_t source = 0;
    const uint64_t asked_ns = shoal_now_ns();
    err_t err = node_clock(server, os_deadline_ms(ANSWER_MS), &out->time_ns, &source, &out->reference, &out->offset_ns,
                           &out->age_ns, &out->generation);
    out->uncertainty_ns = (shoal_now_ns() - asked_ns) / 2;
    out->at_ns = asked_ns + out->uncertainty_ns;
    out->source = source;
    return err;
}

err_t control_clock_read(handle_t cluster, uint32_t node, uint32_t tries, struct control_clock *out)
{
    handle_t server;
    err_t err = cluster_node_service(cluster, os_deadline_ms(ANSWER_MS), node, NODE_OFFER, &server);
    if (err)
        return err;
    err = read_clock_once(server, out);
    for (struct control_clock next; !err && --tries && out->uncertainty_ns > PRECISE_NS;) {
        if (read_clock_once(server, &next))
            break;
        if (next.uncertainty_ns < out->uncertainty_ns)
            *out = next;
    }
    os_handle_close(server);
    return err;
}

/* ---- last lines: "FORMAT NODE_ID TIME_MS", a newline, and the text ---- */

static void lines_key(uint32_t node, char key[SHOAL_KEY_MAX + 1])
{
    snprintf(key, SHOAL_KEY_MAX + 1, LAST_LINES_PREFIX "%u", node);
}

/* Returns the key's revision. The lines of an earlier node with the same number do not count. */
static uint64_t read_lines(handle_t cluster, const struct cluster_node *node, struct control_lines *out)
{
    char key[SHOAL_KEY_MAX + 1], value[SHOAL_VALUE_MAX + 1], *at;
    uint64_t revision;
    uint32_t bytes;
    out->time_ms = out->bytes = 0;
    lines_key(node->node, key);
    if (cluster_get_local(cluster, os_deadline_ms(CALL_MS), key, &revision, value, SHOAL_VALUE_MAX, &bytes))
        return SHOAL_ABSENT;
    value[bytes] = 0;
    if (strtoul(value, &at, 10) != NODE_RECORD_FORMAT || strtoull(at, &at, 16) != node->node_id[0])
        return revision;
    const uint64_t time_ms = strtoull(at, &at, 10);
    if (*at++ == '\n' && (size_t)(value + bytes - at) <= sizeof out->text) {
        out->time_ms = time_ms;
        out->bytes = (uint32_t)(value + bytes - at);
        memcpy(out->text, at, out->bytes);
    }
    return revision;
}

void control_lines_stored(handle_t cluster, const struct cluster_node *node, struct control_lines *out)
{
    (void)read_lines(cluster, node, out);
}

err_t control_lines_store(handle_t cluster, const struct cluster_node *node, const struct control_lines *lines)
{
    char key[SHOAL_KEY_MAX + 1], value[SHOAL_VALUE_MAX];
    struct control_lines stored;
    const uint64_t revision = read_lines(cluster, node, &stored);
    const bool from_the_future = stored.time_ms > os_clock(CLOCK_ID_REALTIME_NS) / 1000000; /* the date was set back */
    if (stored.time_ms >= lines->time_ms && !from_the_future)
        return E_OK;
    const size_t head = (size_t)snprintf(value, sizeof value, "%u %llx %llu\n", NODE_RECORD_FORMAT,
                                         (unsigned long long)node->node_id[0], (unsigned long long)lines->time_ms);
    memcpy(value + head, lines->text, lines->bytes);
    lines_key(node->node, key);
    return shoal_put(cluster, os_deadline_ms(CALL_MS), key, value, head + lines->bytes, revision, NULL);
}

struct search {
    struct control_nodes nodes;
    const struct cluster_node *lost;
    pthread_mutex_t lock; /* of `newest` */
    struct control_lines *newest;
};

static err_t take_if_newer(struct control *c, uint32_t index, void *context)
{
    struct search *s = context;
    const struct cluster_node *holder = &s->nodes.rows[index];
    struct control_lines held;
    handle_t server;
    if (holder == s->lost || holder->state != CLUSTER_NODE_UP ||
        cluster_node_service(c->cluster, os_deadline_ms(ANSWER_MS), holder->node, NODE_OFFER, &server))
        return E_OK;
    const err_t err = node_last_lines(server, os_deadline_ms(ANSWER_MS), s->lost->node, s->lost->node_id[0],
                                      &held.time_ms, held.text, sizeof held.text, &held.bytes);
    os_handle_close(server);
    pthread_mutex_lock(&s->lock);
    if (!err && held.time_ms > s->newest->time_ms)
        *s->newest = held;
    pthread_mutex_unlock(&s->lock);
    return E_OK;
}

err_t control_lines_newest(struct control *c, uint32_t node, struct control_lines *out)
{
    struct search s = {.lock = PTHREAD_MUTEX_INITIALIZER, .newest = out};
    out->time_ms = 0;
    (void)control_nodes_read(c->cluster, c->deadline, &s.nodes);
    s.lost = control_nodes_find(&s.nodes, node);
    if (s.lost) {
        control_lines_stored(c->cluster, s.lost, out);
        (void)control_ask_each(c, s.nodes.count, take_if_newer, &s);
    }
    free(s.nodes.rows);
    if (out->time_ms)
        return E_OK;
    return control_fail(c, E_NOT_FOUND, "no lines of node %u were kept", node);
}

/* ---- names ---- */

err_t control_node_rename(struct control *c, uint32_t node, const char *name)
{
    static const char characters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/";
    char text[CONTROL_TEXT_BYTES], *end;
    if (!name[0] || name[0] == '-' || name[strspn(name, characters)] || strlen(name) > CLUSTER_RENAME_NAME_MAX)
        return control_fail(c, E_INVALID,
                            "a name has 1 to 31 letters, digits and characters of '._-/', and no - first");
    if (!name[strspn(name, "0123456789")] || strcmp(name, "all") == 0)
        return control_fail(c, E_INVALID, "%s cannot be a name: commands read it as %s", name,
                            name[0] == 'a' ? "every node" : "a node number");
    if (strncmp(name, "node", 4) == 0 && name[4] >= '0' && name[4] <= '9' && strtoul(name + 4, &end, 10) != node &&
        !*end)
        return control_fail(c, E_INVALID, "%s stands for node %s, so it cannot be the name of node %u", name, name + 4,
                            node);
    err_t err = cluster_rename(c->cluster, deadline_in(c, CALL_MS), node, name);
    if (err == E_EXISTS)
        return control_fail(c, E_CONFLICT, "another node is named %s", name);
    if (err == E_NOT_SUPPORTED)
        return control_fail(c, E_CONFLICT, "renaming needs format level 4; run `upgrade finalize`");
    if (err == E_NOT_FOUND)
        return control_fail(c, err, "%u: there is no such node; `nodes` lists them", node);
    if (err)
        return control_fail(c, err, "%u: %s", node, control_error_text(c->cluster, err, text));
    return E_OK;
}
