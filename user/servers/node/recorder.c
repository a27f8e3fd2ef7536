/* Events wait in a queue until this node can commit them. The thread also runs the other periodic reviews. */
#include "server.h"
#include "severity.h"

#include <base/compare.h>
#include <stdarg.h>

#define QUEUE_MAX       256u
#define PERIOD_MS       2000u
#define FIRST_WINDOW_NS (NS_PER_S / 1000)
#define NODE_WINDOW_NS  (NS_PER_S / 50)
#define BIT_WAKE        1u

struct pending {
    struct pending *next;
    uint64_t at_ns; /* monotonic: the clock may be corrected before it is stored */
    uint32_t node;
    handle_t reply; /* of the command that waits for it, or none */
    bool is_logged;
    char kind[NODE_REPORT_KIND_MAX + 1];
    char line[CONTROL_EVENT_BYTES]; /* empty until the first attempt */
    char actor[NODE_RECORD_ACTOR_MAX + 1], text[NODE_RECORD_TEXT_MAX + 1];
};

static struct {
    struct os_mutex lock, flushing; /* only the holder of the second takes events out */
    struct pending *first;
    uint32_t count, dropped;
    handle_t wake;
    uint64_t window_ns, retry_ns; /* see store() */
} queue;

void recorder_init(void)
{
    if (os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &queue.wake))
        os_panic("node: no memory");
}

/* With a request, its caller is answered after the next attempt to store the event. */
static bool enqueue(const char *kind, uint32_t node, const char *actor, const char *text, struct request *r)
{
    os_mutex_lock(&queue.lock);
    struct pending **end = &queue.first, *p = queue.count < QUEUE_MAX ? malloc(sizeof *p) : NULL;
    while (*end)
        end = &(*end)->next;
    if (p) {
        *p = (struct pending){.at_ns = shoal_now_ns(), .node = node, .reply = r ? request_keep(r) : 0};
        strlcpy(p->kind, kind, sizeof p->kind);
        strlcpy(p->actor, actor, sizeof p->actor);
        strlcpy(p->text, text, sizeof p->text);
        *end = p;
    }
    ++*(p ? &queue.count : &queue.dropped);
    os_mutex_unlock(&queue.lock);
    os_signal(queue.wake, BIT_WAKE);
    return p;
}

void event_add(const char *kind, uint32_t node, const char *format, ...)
{
    char text[NODE_RECORD_TEXT_MAX + 1];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    enqueue(kind, node, "", text, NULL);
}

err_t recorder_handle_record(struct request *r, const struct node_record_in *in, struct node_record_out *out)
{
    if (!is_admin(in->authority))
        return E_NO_RIGHT;
    const uint32_t node = in->node <= CLUSTER_NODES_MAX ? in->node : THIS_NODE;
    return enqueue("admin", node, in->actor, in->text, r) ? REPLY_LATER : E_FULL;
}

err_t recorder_handle_report(struct request *r, const struct node_report_in *in, struct node_report_out *out)
{
    if (r->badge != BADGE_SERVER)
        return E_NO_RIGHT;
    const uint32_t node = in->node <= CLUSTER_NODES_MAX ? in->node : THIS_NODE;
    return enqueue(in->kind, node, "", in->text, NULL) ? E_OK : E_FULL;
}

static void release_caller(struct pending *p)
{
    if (p->reply)
        node_record_reply(p->reply, E_OK, &(struct node_record_out){});
    p->reply = HANDLE_NONE;
}

static void release_callers(void)
{
    os_mutex_lock(&queue.lock);
    for (struct pending *p = queue.first; p; p = p->next)
        release_caller(p);
    os_mutex_unlock(&queue.lock);
}

/* The kernel log outlasts this server, and reaches other nodes and the syslog server without a quorum. */
static void log_uncommitted(void)
{
    os_mutex_lock(&queue.lock);
    for (struct pending *p = queue.first; p; p = p->next) {
        if (!p->is_logged)
            os_log_at(severity_of_event(p->kind), "node: uncommitted event: kind=%s actor=%s %s", p->kind,
                      p->actor[0] ? p->actor : "-", p->text);
        p->is_logged = true;
    }
    os_mutex_unlock(&queue.lock);
}

static void encode(struct pending *p, uint32_t own_node)
{
    char message[CONTROL_EVENT_BYTES];
    struct cluster_node row;
    const uint32_t node = p->node == THIS_NODE ? own_node : p->node;
    const struct control_event event = {.time_ms =
                                            (os_clock(CLOCK_ID_REALTIME_NS) - (shoal_now_ns() - p->at_ns)) / 1000000,
                                        .kind = p->kind,
                                        .node = node,
                                        .actor = p->actor,
                                        .text = p->text,
                                        .node_id = member_read(node, &row) ? (uint32_t)row.node_id[0] : 0};
    control_event_encode(&event, p->line);
    snprintf(message, sizeof message, "kind=%s node=%u actor=%s %s", event.kind, event.node,
             event.actor[0] ? event.actor : "-", event.text);
    if (!syslog_send("event", severity_of_event(event.kind), event.time_ms, message))
        syslog_skip();
}

/* All nodes append to one key. After a conflict a node waits for a random part of a window, which doubles up to
 * NODE_WINDOW_NS for each node. So all together try about 100 times a second, however many have an event. */
static bool store(struct pending *p, const struct cluster_status *status)
{
    if (!p->line[0])
        encode(p, status->node);
    for (const uint64_t deadline = os_deadline_ms(ANSWER_MS); queue.retry_ns < deadline;) {
        const uint64_t now = shoal_now_ns();
        if (now < queue.retry_ns)
            usleep((useconds_t)((queue.retry_ns - now) / 1000));
        const err_t err = control_event_append(shoal_cluster(), p->line);
        if (err != E_CONFLICT) {
            queue.window_ns /= 4;
            return !err;
        }
        queue.window_ns = FIRST_WINDOW_NS + smaller(2 * queue.window_ns, status->nodes_up * NODE_WINDOW_NS);
        queue.retry_ns = shoal_now_ns() + queue.window_ns * arc4random_uniform(1024) / 1024;
    }
    return false;
}

static struct pending *take_out_first(void)
{
    os_mutex_lock(&queue.lock);
    struct pending *done = queue.first, *next = queue.first = done->next;
    const uint32_t dropped = next ? 0 : queue.dropped;
    queue.count--;
    queue.dropped -= dropped;
    os_mutex_unlock(&queue.lock);
    release_caller(done);
    free(done);
    if (dropped)
        event_add("events", THIS_NODE, "%u events were dropped while this node could not commit", dropped);
    return next;
}

/* Events of a node that has just booted wait a few seconds for the right time. */
bool events_flush(void)
{
    struct cluster_status status;
    os_mutex_lock(&queue.flushing);
    struct pending *p = queue.first;
    const bool timed = clock_is_set() || (p && shoal_now_ns() - p->at_ns > 10 * NS_PER_S);
    if (p && timed && !shoal_cluster_status(shoal_cluster(), DEADLINE_NEVER, &status) && can_commit(&status))
        while (p && store(p, &status))
            p = take_out_first();
    if (p && timed)
        log_uncommitted();
    if (p)
        release_callers();
    os_mutex_unlock(&queue.flushing);
    return !p;
}

void recorder_thread(void)
{
    struct cluster_status status = status_read();
    bool labelled = false;
    if (has_restarted())
        observe_restart(&status);
    for (uint64_t due = 0, bits;; (void)os_wait(queue.wake, BIT_WAKE, due, &bits)) {
        events_flush();
        if (shoal_now_ns() < due)
            continue;
        due = os_deadline_ms(PERIOD_MS);
        status = status_read();
        log_review_holders(&status);
        syslog_send_count();
        if (!can_commit(&status))
            continue;
        kept_lines_review();
        if (status.role == ROLE_LEADER)
            observe_members(&status);
        observe_store(&status);
        labelled = labelled || labels_apply(&status);
    }
}
