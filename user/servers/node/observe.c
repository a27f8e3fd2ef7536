/* Turns what happens on this node into events: its crashes, its data partition, and faults of its log disk that have
 * ended. The leader may never have seen those. */
#include "repeats.h"
#include "server.h"

#include <base/log_prefixes.h>
#include <base/shares.h>
#include <control/storage.h>
#include <jobs/registration.h>
#include <os/account.h>

#define REPEAT_NS (600 * SECOND_NS) /* between events for crashing servers, lest they displace all others */
#define STORE_NS  (10 * SECOND_NS)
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

static bool begins(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* `text` follows SHARE_LOG_PREFIX. */
static void observe_refusal(const char *text)
{
    char name[ACCOUNT_NAME_MAX + 1], *rest;
    const uint32_t user = (uint32_t)strtoul(text, &rest, 10);
    if (!begins(rest, ": "))
        return;
    const char *resource = rest + strlen(": ");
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
    return repeat_is_due(&repeats, text, shoal_now_ns() / SECOND_NS);
}

void observe_log_line(const char *text)
{
    static uint64_t quiet_until_ns, failing_since_ns;
    const bool crashed = strstr(text, " ended: fault") || strstr(text, " ended: out of memory");
    if (begins(text, "| *** panic")) {
        event_add("crash", THIS_NODE, "the previous boot ended in a %s", text + strlen("| *** "));
    } else if (begins(text, "watchdog0: the previous boot ended")) {
        event_add("crash", THIS_NODE, "%s", text + strlen("watchdog0: "));
    } else if (begins(text, "supervisor: ") && crashed && shoal_now_ns() >= quiet_until_ns) {
        quiet_until_ns = shoal_now_ns() + REPEAT_NS;
        event_add("crash", THIS_NODE, "%s", text + strlen("supervisor: "));
    } else if (begins(text, SPINNING_LOG_PREFIX) && is_news(text)) {
        event_add("crash", THIS_NODE, "the server %s", text + strlen(SPINNING_LOG_PREFIX));
    } else if (begins(text, "power: the power button was pressed")) {
        event_add("power", THIS_NODE, "the power button was pressed");
    } else if (begins(text, "cluster: the log disk fails")) {
        failing_since_ns = shoal_now_ns();
    } else if (begins(text, "cluster: the log disk works again") && failing_since_ns) {
        event_add("disk", THIS_NODE, "the node refused requests for %.1f s because of its log disk",
                  (double)(shoal_now_ns() - failing_since_ns) / SECOND_NS);
        failing_since_ns = 0;
    } else if (begins(text, "disks: warning: ")) {
        event_add("disk", THIS_NODE, "%s", text + strlen("disks: warning: "));
        disk_health_refresh();
    } else if (begins(text, BOND_LOG_PREFIX)) {
        event_add("bond", THIS_NODE, "%s", text + strlen(BOND_LOG_PREFIX));
    } else if (begins(text, SHARE_LOG_PREFIX) && is_news(text)) {
        observe_refusal(text + strlen(SHARE_LOG_PREFIX));
    } else if (begins(text, OBSTACLE_LOG_PREFIX) && is_news(text)) {
        event_add("tasks", THIS_NODE, "%s", text + strlen("jobs: "));
    } else if (begins(text, "fs: snapshot: ")) {
        event_add("snapshot", 0, "%s", text + strlen("fs: snapshot: "));
    } else if (begins(text, "fs: disk: ")) {
        event_add("disk", 0, "%s", text + strlen("fs: disk: "));
    } else if (begins(text, "fs: ") && (strstr(text, "partition") || strstr(text, "disk") || strstr(text, "store"))) {
        store_suspect = true;
    }
}
