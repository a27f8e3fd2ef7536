#include "cluster.h"

#include <control/cluster.h>
#include <os/nodes.h>
#include <stdarg.h>

struct mock mock;

static struct key {
    char name[64], value[SHOAL_VALUE_MAX];
    uint32_t bytes;
} keys[NODE_SET_WORDS];

void mock_start(uint32_t count)
{
    memset(&mock, 0, sizeof mock);
    for (uint32_t node = 1; node <= count; node++) {
        mock.nodes[node].row = (struct cluster_node){node, CLUSTER_NODE_UP, .node_id = {5000 + node}, .boot_id = {1}};
        mock.nodes[node].image = 1;
        sprintf(mock.nodes[node].row.name, "node%u", node);
    }
}

uint32_t mock_nodes_called(void)
{
    uint32_t count = 0;
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++) {
        if (mock.nodes[node].calls != 0)
            count++;
        mock.nodes[node].calls = 0;
    }
    return count;
}

/* ---- this node ---- */

handle_t shoal_cluster(void)
{
    return 1;
}
uint64_t shoal_now_ns(void)
{
    return mock.now_ns;
}
uint64_t os_clock(enum clock_id clock)
{
    return mock.now_ns;
}
uint64_t os_deadline_ms(uint64_t ms)
{
    return mock.now_ns + ms * 1000000;
}
err_t os_handle_close(handle_t h)
{
    return E_OK;
}
void os_mutex_lock(struct os_mutex *m) {}
void os_mutex_unlock(struct os_mutex *m) {}
void shutdown_renew(void) {}
bool shutdown_has_begun(void)
{
    return true;
}
bool events_flush(void)
{
    return !mock.cannot_commit;
}

int usleep(useconds_t us)
{
    mock.now_ns += us * 1000ull;
    return 0;
}

void event_add(const char *kind, uint32_t node, const char *format, ...)
{
    va_list arguments;
    CHECK(mock.event_count < sizeof mock.events / sizeof *mock.events); /* the size of the recorder's queue */
    struct mock_event *event = &mock.events[mock.event_count++];
    event->node = node;
    va_start(arguments, format);
    vsnprintf(event->text, sizeof event->text, format, arguments);
    va_end(arguments);
}

/* ---- the tables ---- */

err_t os_nodes_page(handle_t cluster, uint64_t deadline, uint32_t position, uint32_t *next_out, void *rows_out,
                    uint32_t rows_room, uint32_t *rows_length_out)
{
    struct cluster_node *rows = rows_out;
    uint32_t count = 0;
    for (; position <= CLUSTER_NODES_MAX && count < rows_room / sizeof *rows; position++)
        if (mock.nodes[position].row.node)
            rows[count++] = mock.nodes[position].row;
    *next_out = position;
    *rows_length_out = count * (uint32_t)sizeof *rows;
    mock.pages++;
    return E_OK;
}

err_t control_versions_read(handle_t cluster, struct control_versions *out)
{
    out->level = 8;
    return E_OK;
}

const struct cluster_version *control_versions_find(const struct control_versions *v, uint32_t node)
{
    static struct cluster_version row;
    row = (struct cluster_version){.node = node, .image = mock.nodes[node].image, .joined = 1};
    return &row;
}

const char *control_version_text(const struct cluster_version *row, char text[CONTROL_VERSION_BYTES])
{
    return "0.8";
}

static struct key *key_of(const char *name)
{
    struct key *key = keys;
    for (; key->bytes && strcmp(key->name, name) != 0; key++)
        CHECK(key + 1 < keys + NODE_SET_WORDS);
    return key;
}

err_t cluster_get_local(handle_t service, uint64_t deadline, const char *name, uint64_t *revision_out, void *value_out,
                        uint32_t value_room, uint32_t *value_length_out)
{
    const struct key *key = key_of(name);
    memcpy(value_out, key->value, *value_length_out = key->bytes);
    return key->bytes ? E_OK : E_NOT_FOUND;
}

err_t shoal_put(handle_t cluster, uint64_t deadline, const char *name, const void *value, size_t bytes,
                uint64_t if_revision, uint64_t *revision_out)
{
    struct key *key = key_of(name);
    CHECK(bytes == 1304); /* as every release writes it */
    strcpy(key->name, name);
    memcpy(key->value, value, key->bytes = (uint32_t)bytes);
    mock.puts++;
    return E_OK;
}

err_t control_lines_store(handle_t cluster, const struct cluster_node *node, const struct control_lines *lines)
{
    memcpy(mock.nodes[node->node].stored_lines, lines->text, lines->bytes);
    mock.puts++;
    return E_OK;
}

/* ---- other nodes ---- */

static err_t call(uint32_t node)
{
    mock.nodes[node].calls++;
    return mock.nodes[node].is_silent ? E_TIMED_OUT : E_OK;
}

err_t control_clock_read(handle_t cluster, uint32_t node, uint32_t tries, struct control_clock *out)
{
    *out = mock.nodes[node].clock;
    return call(node);
}

err_t control_shutdown_read(handle_t cluster, uint32_t node, struct control_shutdown *out)
{
    const struct mock_node *n = &mock.nodes[node];
    *out = (struct control_shutdown){!n->is_staying, !n->is_staying && mock.now_ns >= n->stops_at_ns};
    return call(node);
}

err_t cluster_node_service(handle_t service, uint64_t deadline, uint32_t node, const char *name, handle_t *out)
{
    *out = node;
    return E_OK;
}

err_t node_all_stopped(handle_t node, uint64_t deadline, bool *stopped_out, bool *leaving_out)
{
    const struct mock_node *n = &mock.nodes[node];
    *leaving_out = !n->is_staying;
    *stopped_out = !n->is_staying && mock.now_ns >= n->all_stopped_at_ns;
    if (n->is_of_earlier_release)
        return E_BAD_SYSCALL;
    return call(node);
}
