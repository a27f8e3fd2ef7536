/* Turns changes of the members into events. The leader compares them with what was last recorded of them, so an
 * election hides no change. */
#include "server.h"

#include <control/cluster.h>
#include <control/nodes.h>

#define OBSERVED_KEY NODE_KEY_PREFIX "observed"
#define PARTS        NODE_SET_WORDS
#define SINGLY_MAX   8u

/* The record of 64 nodes. Part 0 is in OBSERVED_KEY, and only it uses the fields from `level` to `term`. Part n is in
 * OBSERVED_KEY "/n", once one of its nodes exists. Ids are cut to 32 bits. */
struct observed {
    uint32_t format, level, epoch, leader;
    uint64_t term;
    struct member {
        uint32_t id, boot, image, log; /* log: the last one that was on a disk */
        uint8_t state, voter, log_failing, name_refused;
    } members[NODES_MAX];
};
static_assert(sizeof(struct observed) == 24 + 20 * NODES_MAX, "a stored format");

/* These can happen to all nodes at once. In a cluster of more than 64, one review records each for SINGLY_MAX nodes,
 * and once for all the others, lest they displace all other events. */
enum change { JOINED, BOOTED, RETURNED, LOST, UPGRADED, CHANGES };

struct review {
    uint32_t singly_max, counts[CHANGES];
    struct node_set others[CHANGES];
};

static bool is_told_singly(struct review *r, enum change change, uint32_t node)
{
    if (r->counts[change]++ < r->singly_max)
        return true;
    node_set_add(&r->others[change], node);
    return false;
}

static void tell_of_others(const struct review *r)
{
    static const struct {
        const char *kind, *text;
    } words[CHANGES] = {[JOINED] = {"join", "also joined"},
                        [BOOTED] = {"join", "also booted and joined again"},
                        [RETURNED] = {"join", "also reachable again"},
                        [LOST] = {"loss", "also down or cut off"},
                        [UPGRADED] = {"upgrade", "also running another image"}};
    char nodes[CONTROL_TEXT_BYTES];
    for (enum change c = 0; c < CHANGES; c++)
        if (!node_set_is_empty(&r->others[c]))
            event_add(words[c].kind, 0, "%s: %s", words[c].text, control_nodes_text(&r->others[c], nodes));
}

static void compare_presence(struct review *r, const struct cluster_node *n, const struct member *was,
                             const struct member *is)
{
    const uint8_t *ip = (const uint8_t *)&n->ipv4;
    if (is->state == CLUSTER_NODE_REMOVED && was->state != CLUSTER_NODE_REMOVED) {
        event_add("removal", n->node, "%s was removed", n->name);
    } else if (was->id != is->id) {
        if (is_told_singly(r, JOINED, n->node))
            event_add("join", n->node, "%s joined from %u.%u.%u.%u%s", n->name, ip[0], ip[1], ip[2], ip[3],
                      was->id ? " and took the number of a removed node" : "");
    } else if (was->boot != is->boot) {
        if (is_told_singly(r, BOOTED, n->node))
            event_add("join", n->node, "%s has booted and joined again", n->name);
    } else if (is->state == CLUSTER_NODE_UP && was->state != CLUSTER_NODE_UP) {
        if (is_told_singly(r, RETURNED, n->node))
            event_add("join", n->node, "%s can be reached again", n->name);
    } else if (is->state != CLUSTER_NODE_UP && was->state == CLUSTER_NODE_UP && is_told_singly(r, LOST, n->node)) {
        event_add("loss", n->node, "%s is down or cut off", n->name);
    }
}

static void compare_member(struct review *r, const struct cluster_node *n, const struct cluster_version *version,
                           struct member *record)
{
    char text[CONTROL_VERSION_BYTES];
    const bool up = n->state == CLUSTER_NODE_UP, same = record->id == (uint32_t)n->node_id[0];
    const struct member was = same ? *record : (struct member){.id = record->id, .voter = (uint8_t)n->voter};
    const struct member is = {.id = (uint32_t)n->node_id[0],
                              .boot = (uint32_t)n->boot_id[0],
                              .image = version && version->image ? version->image : was.image,
                              .log = n->durable ? (uint32_t)n->log_id[0] : was.log,
                              .state = (uint8_t)n->state,
                              .voter = (uint8_t)n->voter,
                              .log_failing = up ? (uint8_t)n->log_failing : was.log_failing,
                              .name_refused = CLUSTER_NOTE_IS(n, CLUSTER_NOTE_NAME_REFUSED)};
    if (!same || !up || version->joined || is.boot != was.boot || was.state == CLUSTER_NODE_UP || n->log_failing)
        compare_presence(r, n, &was, &is);
    else
        return; /* it is heard, but the tables do not say yet whether it has rebooted */
    if (is.name_refused && !was.name_refused)
        event_add("join", n->node, "%s: %s", n->name, n->note);
    if (was.log && is.log != was.log && is.boot != was.boot)
        event_add("disk", n->node, "%s has a new log: its disk was replaced, or `raft wipe` ran there", n->name);
    if (was.image && is.image != was.image && is_told_singly(r, UPGRADED, n->node))
        event_add("upgrade", n->node, "%s now runs %s", n->name, control_version_text(version, text));
    if (is.voter != was.voter && is.state != CLUSTER_NODE_REMOVED)
        event_add("vote", n->node, "%s %s", n->name, is.voter ? "is now a voter" : "no longer votes");
    if (is.log_failing != was.log_failing)
        event_add("disk", n->node, "%s: %s", n->name, is.log_failing ? n->note : "its log disk works again");
    *record = is;
}

static void compare_cluster(const struct cluster_status *s, const char *name, uint32_t level, struct observed *o)
{
    const uint32_t epoch = s->cluster_id[1] & 0xff;
    if (o->epoch && epoch != o->epoch)
        event_add("recovery", s->node, "the cluster continues in epoch %u", epoch);
    if (o->term != s->term || o->leader != s->node)
        event_add("election", s->node, "%s leads in term %llu", name, (unsigned long long)s->term);
    if (o->level && level != o->level)
        event_add("upgrade", 0, "the format level is now %u", level);
    o->level = level;
    o->epoch = epoch;
    o->leader = s->node;
    o->term = s->term;
}

static void part_key(uint32_t part, char key[SHOAL_KEY_MAX + 1])
{
    if (part)
        snprintf(key, SHOAL_KEY_MAX + 1, OBSERVED_KEY "/%u", part);
    else
        strcpy(key, OBSERVED_KEY);
}

static void read_part(uint32_t part, struct observed *out)
{
    char key[SHOAL_KEY_MAX + 1];
    uint32_t bytes;
    part_key(part, key);
    const err_t err = cluster_get_local(shoal_cluster(), DEADLINE_NEVER, key, NULL, out, sizeof *out, &bytes);
    if (err || bytes != sizeof *out || out->format != NODE_RECORD_FORMAT)
        *out = (struct observed){.format = NODE_RECORD_FORMAT};
}

/* What this leader has made events of. It can be ahead of the keys. */
static struct {
    uint64_t terms[PARTS];
    struct observed parts[PARTS];
} told;

static struct observed *told_part(uint32_t part, uint64_t term)
{
    if (told.terms[part] != term)
        read_part(part, &told.parts[part]);
    told.terms[part] = term;
    return &told.parts[part];
}

/* The events are stored before the record. If the leader is lost between the two, its successor repeats them. */
static bool store_part(uint32_t part)
{
    char key[SHOAL_KEY_MAX + 1];
    struct observed stored;
    read_part(part, &stored);
    part_key(part, key);
    return memcmp(&told.parts[part], &stored, sizeof stored) == 0 ||
           (events_flush() && !shoal_put(shoal_cluster(), os_deadline_ms(ANSWER_MS), key, &told.parts[part],
                                         sizeof stored, SHOAL_ANY_REVISION, NULL));
}

void observe_members(const struct cluster_status *status)
{
    static struct control_versions versions;
    struct review review = {.singly_max = control_nodes_are_many(status->nodes_known) ? SINGLY_MAX : NODES_MAX};
    struct members m = {0};
    struct cluster_node self;
    if (control_versions_read(shoal_cluster(), &versions) || !member_read(status->node, &self))
        return;
    compare_cluster(status, self.name, versions.level, told_part(0, status->term));
    for (const struct cluster_node *n = members_next(&m); n; n = members_next(&m)) {
        const struct cluster_version *version = control_versions_find(&versions, n->node);
        const uint32_t index = n->node - 1;
        if (version)
            compare_member(&review, n, version,
                           &told_part(index / NODES_MAX, status->term)->members[index % NODES_MAX]);
    }
    tell_of_others(&review);
    for (uint32_t part = 0; part < PARTS; part++)
        if (told.terms[part] == status->term && !store_part(part))
            return;
}
