/* Events are lines in a ring of cluster keys, so they outlast every node and need no /data.
 *
 *   page   "FORMAT NUMBER\n", then lines. It is in the key EVENT_PAGE_PREFIX (NUMBER modulo PAGES).
 *   line   "FORMAT\tTIME_MS\tKIND\tNODE NODE_ID\tACTOR\tTEXT\n"
 *
 * A writer reads its node's copy and writes at that revision. A page is closed when the longest line no longer fits,
 * and only then is the next one begun, so no page but the newest ever grows. */
#include "../private.h"

#include <abi/node.h>
#include <control/events.h>
#include <control/nodes.h>
#include <idl/node.h>
#include <shoal/keys.h>

#define PAGES     64u
#define REPORT_MS 3000u
#define FRESH_MS  1000u

struct page {
    uint64_t number, revision; /* number 0: the key is absent, or of a later format */
    uint32_t start, bytes;     /* start: of the first line */
    char key[sizeof EVENT_PAGE_PREFIX + 2], text[SHOAL_VALUE_MAX + 1];
};

static err_t page_read(handle_t cluster, uint64_t number, struct page *p)
{
    char *at;
    snprintf(p->key, sizeof p->key, EVENT_PAGE_PREFIX "%02u", (unsigned)(number % PAGES));
    p->number = p->start = 0;
    err_t err =
        cluster_get_local(cluster, os_deadline_ms(CALL_MS), p->key, &p->revision, p->text, SHOAL_VALUE_MAX, &p->bytes);
    if (err)
        p->revision = p->bytes = 0;
    p->text[p->bytes] = 0;
    if (strtoul(p->text, &at, 10) == NODE_RECORD_FORMAT) {
        const uint64_t found = strtoull(at, &at, 10);
        p->number = *at == '\n' && found % PAGES == number % PAGES ? found : 0;
        p->start = (uint32_t)(at + 1 - p->text);
    }
    return err == E_NOT_FOUND ? E_OK : err;
}

static bool is_closed(const struct page *p)
{
    return p->bytes + CONTROL_EVENT_BYTES > SHOAL_VALUE_MAX;
}

/* 0: there is no page. `p` is scratch space. */
static err_t find_newest(handle_t cluster, struct page *p, uint64_t *number_out)
{
    err_t err = E_OK;
    *number_out = 0;
    for (uint32_t slot = 0; !err && slot < PAGES; slot++) {
        err = page_read(cluster, slot, p);
        if (p->number > *number_out)
            *number_out = p->number;
    }
    return err;
}

/* ---- writing ---- */

static char *put_field(char *to, const char *text, size_t limit, char end)
{
    size_t length = strnlen(text, limit);
    while (length && (text[length] & 0xc0) == 0x80) /* no character is cut */
        length--;
    for (size_t i = 0; i < length; i++)
        *to++ = (unsigned char)text[i] < ' ' || text[i] == 0x7f ? ' ' : text[i];
    *to++ = end;
    return to;
}

void control_event_encode(const struct control_event *event, char line[CONTROL_EVENT_BYTES])
{
    char *at = line + sprintf(line, "%u\t%llu\t%.15s\t%u %x\t", NODE_RECORD_FORMAT, (unsigned long long)event->time_ms,
                              event->kind, event->node, event->node_id);
    at = put_field(at, event->actor, NODE_RECORD_ACTOR_MAX, '\t');
    *put_field(at, event->text, NODE_RECORD_TEXT_MAX, '\n') = 0;
}

err_t control_event_append(handle_t cluster, const char *line)
{
    struct page p;
    uint64_t number;
    err_t err = find_newest(cluster, &p, &number);
    for (uint64_t i = number > 1 ? number - 1 : number; !err && i <= number; i++) {
        err = page_read(cluster, i, &p);
        if (strstr(p.text, line))
            return E_OK;
    }
    if (!err && (!number || is_closed(&p))) {
        err = page_read(cluster, ++number, &p);
        if (p.number == number)
            return E_CONFLICT;
        p.bytes = (uint32_t)sprintf(p.text, "%u %llu\n", NODE_RECORD_FORMAT, (unsigned long long)number);
    }
    if (err)
        return err;
    strcpy(p.text + p.bytes, line);
    return shoal_put(cluster, os_deadline_ms(CALL_MS), p.key, p.text, p.bytes + strlen(line), p.revision, NULL);
}

void control_event_report(handle_t cluster, const char *actor, uint32_t node, const char *text)
{
    char who[NODE_RECORD_ACTOR_MAX + 1], what[NODE_RECORD_TEXT_MAX + 1];
    handle_t server;
    if (!actor)
        actor = getenv(ACTOR_VARIABLE);
    put_field(who, actor ? actor : ACTOR_CONSOLE, NODE_RECORD_ACTOR_MAX, 0);
    put_field(what, text, NODE_RECORD_TEXT_MAX, 0);
    if (!cluster || cluster_node_service(cluster, os_deadline_ms(REPORT_MS), 0, NODE_OFFER, &server))
        return;
    (void)node_record(server, os_deadline_ms(REPORT_MS), node, who, what, cluster);
    os_handle_close(server);
}

void control_event_command_text(int argc, char *const *argv, char text[CONTROL_ACTION_BYTES])
{
    const char *slash = strrchr(argv[0], '/');
    strlcpy(text, slash ? slash + 1 : argv[0], CONTROL_ACTION_BYTES);
    for (int i = 1; i < argc; i++) {
        strlcat(text, " ", CONTROL_ACTION_BYTES);
        strlcat(text, argv[i], CONTROL_ACTION_BYTES);
    }
}

void control_event_report_command(uint32_t node, int argc, char *const *argv)
{
    char text[CONTROL_ACTION_BYTES];
    control_event_command_text(argc, argv, text);
    control_event_report(shoal_cluster(), NULL, node, text);
}

/* ---- reading ---- */

static bool decode(char *line, struct control_event *event)
{
    char *fields[6], *id;
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        fields[i] = strsep(&line, "\t");
    if (!fields[5] || strtoul(fields[0], NULL, 10) != NODE_RECORD_FORMAT)
        return false;
    const uint32_t node = (uint32_t)strtoul(fields[3], &id, 10);
    *event = (struct control_event){.time_ms = strtoull(fields[1], NULL, 10),
                                    .kind = fields[2],
                                    .node = node,
                                    .actor = fields[4],
                                    .text = fields[5],
                                    .node_id = (uint32_t)strtoul(id, NULL, 16)};
    return true;
}

/* The list can be older than the event, so a row that disagrees is read again. */
static bool is_former(const struct control *c, const struct control_event *event, struct control_nodes *nodes)
{
    if (!event->node_id)
        return false;
    if (!nodes->count)
        (void)control_nodes_read(c->cluster, os_deadline_ms(CALL_MS), nodes);
    struct cluster_node *n = control_nodes_find(nodes, event->node);
    if (n && (uint32_t)n->node_id[0] != event->node_id)
        (void)control_node_read(c->cluster, os_deadline_ms(CALL_MS), event->node, n);
    return n && (uint32_t)n->node_id[0] != event->node_id;
}

static void visit_page(struct control *c, struct page *p, uint32_t offset, struct control_nodes *nodes,
                       control_event_visit *visit, void *context)
{
    struct control_event event;
    char *line = p->text + (offset > p->start && offset <= p->bytes ? offset : p->start);
    for (char *end;; line = end + 1) {
        end = strchr(line, '\n');
        if (!end)
            break;
        *end = 0;
        if (!decode(line, &event)) {
            control_warn(c, "an event has a format that this release cannot read");
            continue;
        }
        event.former = is_former(c, &event, nodes);
        visit(&event, context);
    }
}

/* A linearizable read makes this node's copy current. Without a quorum, that copy is the best there is. */
static err_t find_oldest(struct control *c, struct page *p, uint64_t *number_out)
{
    struct cluster_status status;
    if (!shoal_cluster_status(c->cluster, c->deadline, &status) && status.quorum)
        (void)shoal_get(c->cluster, deadline_in(c, FRESH_MS), EVENT_PAGE_PREFIX, p->text, sizeof p->text, NULL, NULL);
    err_t err = find_newest(c->cluster, p, number_out);
    *number_out = *number_out > PAGES ? *number_out - PAGES + 1 : 1;
    return err;
}

err_t control_events_each(struct control *c, struct control_event_cursor *cursor, control_event_visit *visit,
                          void *context)
{
    char text[CONTROL_TEXT_BYTES];
    struct page p;
    struct control_nodes nodes = {0};
    uint64_t newest = 0;
    err_t err = E_OK;
    if (!cursor->page) {
        err = find_oldest(c, &p, &cursor->page);
        cursor->earlier_expired = cursor->page > 1;
    }
    while (!err) {
        err = page_read(c->cluster, cursor->page, &p);
        if (err)
            break;
        if (p.number > cursor->page)
            control_warn(c, "some events were overwritten before they were read");
        if (p.number == cursor->page) {
            visit_page(c, &p, cursor->offset, &nodes, visit, context);
            cursor->offset = p.bytes;
            if (!is_closed(&p))
                break;
        } else if (newest <= cursor->page) {
            err = find_newest(c->cluster, &p, &newest);
            if (err || newest <= cursor->page) {
                break;
            }
        }
        cursor->page++;
        cursor->offset = 0;
    }
    free(nodes.rows);
    if (err)
        return control_fail(c, err, "%s", control_error_text(c->cluster, err, text));
    return E_OK;
}

void control_event_json(const struct control_event *event, void *json)
{
    json_object(json, NULL);
    json_uint(json, "time_ms", event->time_ms);
    json_string(json, "kind", event->kind);
    if (event->node && !event->former)
        json_uint(json, "node", event->node);
    else
        json_null(json, "node");
    if (event->former)
        json_uint(json, "former_node", event->node);
    json_string(json, "actor", event->actor[0] ? event->actor : NULL);
    json_string(json, "text", event->text);
    if (event->earlier_expired)
        json_bool(json, "earlier_expired", true);
    json_end(json);
}
