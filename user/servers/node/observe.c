/* Turns what happens on this node into events: its crashes, its data partition, and faults of its log disk that have
 * ended. The leader may never have seen those. */
#include "repeats.h"
#include "server.h"

#include <base/shares.h>
#include <control/storage.h>
#include <os/account.h>

#define REPEAT_NS (600 * NS_PER_S) /* between events for crashing servers, lest they displace all others */
#define STORE_NS  (10 * NS_PER_S)
#define RESTARTED "the node server restarted; any events that it had not committed are missing, but may be in `log`"

struct last_restart {
    uint32_t node;
    uint64_t time_ms;
};

static void find_restart(const struct control_event *event, void *context)
{
    struct last_restart *last = context;
    if (event->node == last->node && strcmp(event->text, RESTARTED) == 0)
        last->time_ms = event->time_ms;
}

void observe_restart(const struct cluster_status *status)
{
    struct control c;
    struct last_restart last = {.node = status->node};
    control_open(&c, shoal_cluster(), os_deadline_ms(ANSWER_MS));
    (void)control_events_each(&c, &(struct control_event_cursor){0}, find_restart, &last);
    control_close(&c);
    if (os_clock(CLOCK_ID_REALTIME_NS) - last.time_ms * 1000000 >= REPEAT_NS)
        event_add("events", THIS_NODE, RESTARTED);
}

static _Atomic bool store_suspect; /* asking costs frames, so it waits until the file server or a disk has complained */

void observe_store(const struct cluster_status *status)
{
    static bool was_failed;
    static uint64_t due_ns;
    struct control c;
    if ((!store_suspect && !was_failed) || shoal_now_ns() < due_ns)
        return;
    struct control_storage *storage = malloc(sizeof *storage);
    due_ns = shoal_now_ns() + STORE_NS;
    control_open(&c, shoal_cluster(), os_deadline_ms(ANSWER_MS));
    store_suspect = false;
    if (storage && !control_storage_read(&c, storage)) {
        bool failed = false;
        for (const struct fs_store_row *s = storage->stores; s < storage->stores + storage->status.store_count; s++)
            failed |= s->node == status->node && s->state == FS_STORE_FAILED;
        if (failed != was_failed)
            event_add("disk", THIS_NODE, "the data partition %s", failed ? "has failed" : "works again");
        was_failed = failed;
    } else {
        store_suspect = true;
    }
    control_close(&c);
    free(storage);
}

/* `text` has SHARE_LOG_FORMAT. */
static void observe_refusal(const char *text)
{
    char name[ACCOUNT_NAME_MAX + 1], *rest;
    const uint32_t user = (uint32_t)strtoul(text + strcspn(text, "0123456789"), &rest, 10);
    const char *resource = rest + strspn(rest, ": ");
    if (user == OWNER_ADMIN)
        event_add("share", THIS_NODE, "even the reserve of %s is used up", resource);
    else if (user == OWNER_USER_ROLE)
        event_add("share", THIS_NODE, "the user role has used up its share of %s", resource);
    else if (os_account_name(shoal_cluster(), user, name) == E_OK)
        event_add("share", THIS_NODE, "account %s has used up its share of %s", name, resource);
    else
        event_add("share", THIS_NODE, "user %u has used up its share of %s", user, resource);
}

static bool is_news(const char *text)
{
    static struct repeats repeats;
    return repeat_is_due(&repeats, text, shoal_now_ns() / NS_PER_S);
}

/* Skips what begins a line of the log but would not fit an event: labels such as "net: bond: ", and a panic's frame. */
static const char *without_labels(const char *line)
{
    for (;;) {
        line += strspn(line, "|* ");
        const size_t word_bytes = strcspn(line, " ");
        if (word_bytes == 0 || line[word_bytes - 1] != ':')
            return line;
        line += word_bytes;
    }
}

static void observe_crash(const char *text)
{
    static uint64_t quiet_until_ns;
    if (shoal_now_ns() < quiet_until_ns)
        return;
    quiet_until_ns = shoal_now_ns() + REPEAT_NS;
    event_add("crash", THIS_NODE, "%s", text);
}

static void observe_log_disk(bool fails)
{
    static uint64_t failing_since_ns;
    if (!fails && failing_since_ns)
        event_add("disk", THIS_NODE, "the node refused requests for %.1f s because of its log disk",
                  (double)(shoal_now_ns() - failing_since_ns) / NS_PER_S);
    failing_since_ns = fails ? shoal_now_ns() : 0;
}

void observe_log_line(enum log_event event, const char *line)
{
    const char *text = without_labels(line);
    switch (event) {
    case LOG_EVENT_PANIC:
        event_add("crash", THIS_NODE, "the previous boot ended in a %s", text);
        break;
    case LOG_EVENT_WATCHDOG_RESET:
        event_add("crash", THIS_NODE, "%s", text);
        break;
    case LOG_EVENT_SERVER_CRASHED:
        observe_crash(text);
        break;
    case LOG_EVENT_SERVER_SPINS:
        if (is_news(line))
            event_add("crash", THIS_NODE, "the server %s", text);
        break;
    case LOG_EVENT_POWER_BUTTON:
        event_add("power", THIS_NODE, "%s", text);
        break;
    case LOG_EVENT_LOG_DISK_FAILS:
    case LOG_EVENT_LOG_DISK_WORKS:
        observe_log_disk(event == LOG_EVENT_LOG_DISK_FAILS);
        break;
    case LOG_EVENT_DISK_HEALTH:
        event_add("disk", THIS_NODE, "%s", text);
        disk_health_refresh();
        break;
    case LOG_EVENT_BOND_LINK:
        event_add("bond", THIS_NODE, "%s", text);
        break;
    case LOG_EVENT_SHARE_REFUSED:
        if (is_news(line))
            observe_refusal(text);
        break;
    case LOG_EVENT_TASKS_BLOCKED:
        if (is_news(line))
            event_add("tasks", THIS_NODE, "%s", text);
        break;
    case LOG_EVENT_SNAPSHOT:
        event_add("snapshot", 0, "%s", text);
        break;
    case LOG_EVENT_DATA_SPACE:
        event_add("disk", 0, "%s", text);
        break;
    case LOG_EVENT_STORE_SUSPECT:
        store_suspect = true;
        break;
    case LOG_EVENT_WRITES_LOST: /* a shutdown looks for it */
    case LOG_EVENT_NONE:
        break;
    }
}
