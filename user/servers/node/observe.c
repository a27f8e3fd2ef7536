/* Turns what changes into events. The leader compares the members with what was last recorded of them, so an election
 * hides no change. Each node reports its own crashes, its data partition, and faults of its log disk that have ended:
 * the leader may never have seen those. */
#include "repeats.h"
#include "server.h"

#include <base/shares.h>
#include <control/cluster.h>
#include <control/storage.h>
#include <jobs/registration.h>
#include <os/account.h>

#define OBSERVED_KEY NODE_KEY_PREFIX "observed"
#define REPEAT_NS    (600 * SECOND_NS) /* between events for crashing servers, lest they displace all others */
#define STORE_NS     (10 * SECOND_NS)
#define RESTARTED    "the node server restarted; any events that it had not committed are missing, but may be in `log`"

/* The value of OBSERVED_KEY. Ids are cut to 32 bits. */
struct observed {
    uint32_t format, level, epoch, leader;
    uint64_t term;
    struct member {
        uint32_t id, boot, image, log; /* log: the last one that was on a disk */
        uint8_t state, voter, log_failing, name_refused;
    } members[NODES_MAX];
};
_Static_assert(sizeof(struct observed) == 24 + 20 * NODES_MAX, "a stored format");

static void compare_presence(const struct cluster_node *n, const struct member *was, const struct member *is)
{
    const uint8_t *ip = (const uint8_t *)&n->ipv4;
    if (is->state == MEMBER_REMOVED && was->state != MEMBER_REMOVED)
        event_add("removal", n->node, "%s was removed", n->name);
    else if (was->id != is->id)
        event_add("join", n->node, "%s joined from %u.%u.%u.%u%s", n->name, ip[0], ip[1], ip[2], ip[3],
                  was->id ? " and took the number of a removed node" : "");
    else if (was->boot != is->boot)
        event_add("join", n->node, "%s has booted and joined again", n->name);
    else if (is->state == MEMBER_UP && was->state != MEMBER_UP)
        event_add("join", n->node, "%s can be reached again", n->name);
    else if (is->state != MEMBER_UP && was->state == MEMBER_UP)
        event_add("loss", n->node, "%s is down or cut off", n->name);
}

static void compare_member(const struct cluster_node *n, const struct cluster_version *version, struct member *record)
{
    char text[CONTROL_VERSION_BYTES];
    const bool up = n->state == MEMBER_UP, same = record->id == (uint32_t)n->node_id[0];
    const struct member was = same ? *record : (struct member){.id = record->id, .voter = (uint8_t)n->voter};
    const struct member is = {.id = (uint32_t)n->node_id[0],
                              .boot = (uint32_t)n->boot_id[0],
                              .image = version && version->image ? version->image : was.image,
                              .log = n->durable ? (uint32_t)n->log_id[0] : was.log,
                              .state = (uint8_t)n->state,
                              .voter = (uint8_t)n->voter,
                              .log_failing = up ? (uint8_t)n->log_failing : was.log_failing,
                              .name_refused = strstr(n->note, "duplicate name") != NULL};
    if (!same || !up || version->joined || is.boot != was.boot || was.state == MEMBER_UP || n->log_failing)
        compare_presence(n, &was, &is);
    else
        return; /* it is heard, but the tables do not say yet whether it has rebooted */
    if (is.name_refused && !was.name_refused)
        event_add("join", n->node, "%s: %s", n->name, n->note);
    if (was.log && is.log != was.log && is.boot != was.boot)
        event_add("disk", n->node, "%s has a new log: its disk was replaced, or `raft wipe` ran there", n->name);
    if (was.image && is.image != was.image)
        event_add("upgrade", n->node, "%s now runs %s", n->name, control_version_text(version, text));
    if (is.voter != was.voter && is.state != MEMBER_REMOVED)
        event_add("vote", n->node, "%s %s", n->name, is.voter ? "is now a voter" : "no longer votes");
    if (is.log_failing != was.log_failing)
        event_add("disk", n->node, "%s: %s", n->name, is.log_failing ? n->note : "its log disk works again");
    *record = is;
}

static void compare_cluster(const struct view *view, uint32_t level, struct observed *o)
{
    const struct cluster_status *s = &view->status;
    const uint32_t epoch = s->cluster_id[1] & 0xff;
    if (o->epoch && epoch != o->epoch)
        event_add("recovery", s->node, "the cluster continues in epoch %u", epoch);
    if (o->term != s->term || o->leader != s->node)
        event_add("election", s->node, "%s leads in term %llu", view_node(view, s->node)->name,
                  (unsigned long long)s->term);
    if (o->level && level != o->level)
        event_add("upgrade", 0, "the format level is now %u", level);
    o->level = level;
    o->epoch = epoch;
    o->leader = s->node;
    o->term = s->term;
}

/* The events are stored before the record. If the leader is lost between the two, its successor repeats them. */
void observe_members(const struct view *view)
{
    static struct observed told;
    static uint64_t told_term;
    struct observed stored = {0};
    static struct control_versions versions;
    uint32_t bytes;
    err_t err = cluster_get_local(shoal_cluster(), DEADLINE_NEVER, OBSERVED_KEY, NULL, &stored, sizeof stored, &bytes);
    if (err || bytes != sizeof stored || stored.format != NODE_RECORD_FORMAT)
        stored = (struct observed){.format = NODE_RECORD_FORMAT};
    if (control_versions_read(shoal_cluster(), &versions) || !view_node(view, view->status.node))
        return;
    if (told_term != view->status.term)
        told = stored;
    told_term = view->status.term;
    compare_cluster(view, versions.level, &told);
    for (const struct cluster_node *n = view->nodes; n < view->nodes + view->count; n++) {
        const struct cluster_version *version = control_versions_find(&versions, n->node);
        if (version)
            compare_member(n, version, &told.members[n->node - 1]);
    }
    if (memcmp(&told, &stored, sizeof told) != 0 && events_flush())
        (void)shoal_put(shoal_cluster(), os_deadline_ms(ANSWER_MS), OBSERVED_KEY, &told, sizeof told,
                        SHOAL_ANY_REVISION, NULL);
}

/* ---- this node ---- */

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

void observe_restart(const struct view *view)
{
    struct control c;
    struct last_restart last = {.node = view->status.node};
    control_open(&c, shoal_cluster(), os_deadline_ms(ANSWER_MS));
    (void)control_events_each(&c, &(struct control_event_cursor){0}, find_restart, &last);
    control_close(&c);
    if (os_clock(CLOCK_ID_REALTIME_NS) - last.time_ms * 1000000 >= REPEAT_NS)
        event_add("events", THIS_NODE, RESTARTED);
}

static _Atomic bool store_suspect; /* asking costs frames, so it waits until the file server or a disk has complained */

void observe_store(const struct view *view)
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
            failed |= s->node == view->status.node && s->state == FS_STORE_FAILED;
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
