/* Follows the kernel log. Each line goes to the syslog server, and the end of the log to the next two nodes that are
 * up. They hold it in memory, which needs neither a quorum nor a disk. */
#include "server.h"

#define HOLDERS    2u
#define PAUSE_US   200000 /* between two rounds while the log grows */
#define RETRY_MS   2000u
#define LINE_BYTES 600u
#define BIT_WAKE   1u

static struct {
    handle_t wake;
    struct os_mutex lock; /* of the holders */
    struct holder {
        uint32_t node;
        uint64_t boot;
    } holders[HOLDERS];
    uint64_t own_id, own_boot;
} own;

static uint32_t read_log(uint32_t op, uint64_t position, char *to, size_t bytes, uint64_t *next_out)
{
    struct sys_result r =
        os_control(os_startup_handle(STARTUP_SYSTEM), op, position, (uint64_t)to, bytes, (uint64_t)next_out);
    return r.err ? 0 : (uint32_t)r.value;
}

uint64_t log_end(void)
{
    uint64_t end = 0;
    read_log(OP_SYSTEM_LOG_READ, UINT64_MAX, &(char){0}, 1, &end);
    return end;
}

void log_init(void)
{
    if (os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &own.wake) ||
        os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_LOG_WATCH, own.wake, BIT_WAKE, 0, 0).err)
        os_panic("node: cannot follow the log");
}

/* ---- to other nodes ---- */

void log_review_holders(const struct cluster_status *status)
{
    struct holder next[HOLDERS];
    uint32_t count = 0;
    memset(next, 0, sizeof next);
    struct members m = {.position = status->node + 1};
    while (status->node && count < HOLDERS) {
        const struct cluster_node *n = members_next_around(&m, status->node);
        if (!n)
            break;
        if (n->state == CLUSTER_NODE_UP) {
            next[count].node = n->node;
            next[count++].boot = n->boot_id[0];
        }
    }
    os_mutex_lock(&own.lock);
    const bool changed = memcmp(own.holders, next, sizeof next) != 0;
    memcpy(own.holders, next, sizeof next);
    own.own_id = status->node_id[0];
    own.own_boot = status->boot_id[0];
    os_mutex_unlock(&own.lock);
    if (changed)
        os_signal(own.wake, BIT_WAKE);
}

/* From the start of a line. */
static void read_end(struct control_lines *out)
{
    uint64_t next;
    const uint64_t end = log_end(), from = end > sizeof out->text ? end - sizeof out->text : 0;
    const uint32_t bytes = read_log(OP_SYSTEM_LOG_READ, from, out->text, sizeof out->text, &next);
    const char *cut = from ? memchr(out->text, '\n', bytes) : NULL, *start = cut ? cut + 1 : out->text;
    out->time_ms = os_clock(CLOCK_ID_REALTIME_NS) / 1000000;
    out->bytes = (uint32_t)(out->text + bytes - start);
    memmove(out->text, start, out->bytes);
}

void log_store_end(const struct cluster_status *status)
{
    struct control_lines lines;
    struct cluster_node self;
    read_end(&lines);
    if (can_commit(status) && member_read(status->node, &self))
        (void)control_lines_store(shoal_cluster(), &self, &lines);
}

static void send_end(void)
{
    struct control_lines lines;
    read_end(&lines);
    for (uint32_t i = 0; i < HOLDERS; i++) {
        handle_t server;
        os_mutex_lock(&own.lock);
        const uint32_t node = own.holders[i].node;
        os_mutex_unlock(&own.lock);
        if (!node || cluster_node_service(shoal_cluster(), os_deadline_ms(500), node, NODE_SERVERS_OFFER, &server))
            continue;
        (void)node_keep_lines(server, os_deadline_ms(500), own.own_id, own.own_boot, lines.text, lines.bytes);
        os_handle_close(server);
    }
}

/* ---- line by line ---- */

struct line {
    char stored[LINE_BYTES];
    const char *text; /* without the time stamp */
    uint64_t at_ns;   /* monotonic */
    enum log_event event;
    enum log_severity severity;
};

static void read_stamp(struct line *line)
{
    char *at;
    const uint64_t seconds = strtoull(line->stored + (line->stored[0] != 0), &at, 10);
    line->text = line->stored;
    line->at_ns = shoal_now_ns();
    if (line->stored[0] != '[' || *at != '.')
        return;
    line->at_ns = seconds * NS_PER_S + strtoull(at + 1, &at, 10) * 1000;
    line->text = strncmp(at, "] ", 2) == 0 ? at + 2 : at;
}

/* Takes the line at *position. False: there is none yet. The kernel writes whole lines, each shorter than LINE_BYTES.
 */
static bool read_line(uint64_t *position, struct line *line)
{
    uint64_t next;
    const uint32_t bytes = read_log(OP_SYSTEM_LOG_READ_EVENTS, *position, line->stored, LINE_BYTES, &next);
    uint32_t length = 0;
    while (length < bytes && !log_is_severity((uint8_t)line->stored[length]))
        length++;
    if (length == bytes)
        return false;
    *position = next - bytes + length + 1;
    line->severity = (enum log_severity)line->stored[length];
    line->stored[length] = 0;
    line->event = LOG_EVENT_NONE;
    if (log_is_event((uint8_t)line->stored[0])) {
        line->event = (enum log_event)line->stored[0];
        line->stored[0] = '[';
    }
    read_stamp(line);
    return true;
}

bool log_has_event(uint64_t from, enum log_event event)
{
    struct line line;
    while (read_line(&from, &line))
        if (line.event == event)
            return true;
    return false;
}

/* False: the rest has to wait. */
static bool forward(uint64_t *position)
{
    struct line line;
    for (uint64_t next = *position; read_line(&next, &line); *position = next) {
        const uint64_t time_ms = (os_clock(CLOCK_ID_REALTIME_NS) - (shoal_now_ns() - line.at_ns)) / 1000000;
        if (line.text[0] && !syslog_send("log", line.severity, time_ms, line.text))
            return false;
    }
    return true;
}

void log_thread(void)
{
    struct line line;
    uint64_t observed = has_restarted() ? log_end() : 0, forwarded = observed, bits;
    for (bool woken = true;;) {
        while (read_line(&observed, &line))
            observe_log_line(line.event, line.text);
        if (woken)
            send_end();
        const bool done = !os_setting("syslog") || forward(&forwarded);
        usleep(PAUSE_US);
        woken = !os_wait(own.wake, BIT_WAKE, done ? DEADLINE_NEVER : os_deadline_ms(RETRY_MS), &bits);
    }
}
