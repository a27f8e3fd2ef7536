/* Tells `nodes drain` and `nodes remove` whether /data can do without a node. They ask before they change anything, and
 * again until the answer is FS_DEPARTURE_READY, which means that the node may be switched off and wiped:
 *   - its store has left the roster, which it does only once the others have all replicas; or
 *   - no store can take its place, and the others are a majority that is up, is not drained and has everything; or
 *   - its store is down or lost already, and /data has a quorum without it.
 * The answer changes nothing: the manager moves the data of drained nodes.
 *
 * The key .shoal/fs/keep/NODE marks a node that will return. It holds the node's boot id, and counts while the node is
 * drained or has not restarted. */
#include "heal/heal.h"

#include <base/format.h>

#define SAY(d, what, ...) (base_format((d)->words, sizeof(d)->words, __VA_ARGS__), (void)((d)->verdict = (what)))

struct inquiry {
    const struct roster *roster;
    struct array survey;
    uint32_t node;
    bool removes;
    bool absent[FS_MEMBERS_MAX]; /* by current member */
    bool repairing;
};

static bool is_up(const struct inquiry *q, const struct member *member)
{
    return survey_state(&q->survey, q->roster, member) == FS_STORE_UP;
}

/* A store that has forgotten something cannot stand in for the one that leaves. */
static bool is_reliable(const struct inquiry *q, const struct member *member)
{
    return is_up(q, member) && !(survey_of_member(&q->survey, member)->report.flags & REPORT_IN_DOUBT);
}

static bool has_quorum(const struct inquiry *q)
{
    bool missing[FS_MEMBERS_MAX] = {0}, abandoned[FS_MEMBERS_MAX] = {0};
    const struct members *current = &q->roster->current;
    for (uint32_t i = 0; i < current->count; i++) {
        abandoned[i] = current->at[i].abandoned;
        missing[i] = q->absent[i] && !abandoned[i];
    }
    uint32_t down = members_overlap(current, missing);
    return !down || 2 * down + members_overlap(current, abandoned) < members_replicas(current);
}

static void judge_absent(const struct inquiry *q, const struct member *member, struct departure *d)
{
    ASSERT(!member->abandoned && !is_up(q, member));
    const struct surveyed *row = survey_of_member(&q->survey, member);
    const struct members *current = &q->roster->current;
    bool mirrored =
        members_hosts(current) == 2 && members_overlap(current, q->absent) == 1; /* every write is on both */
    if (row->node.up && !row->report.row.node)
        SAY(d, FS_DEPARTURE_REFUSED, "its file server does not answer; see `fs status`");
    else if (!has_quorum(q) && !(mirrored && q->removes))
        SAY(d, FS_DEPARTURE_REFUSED, "/data has no quorum without its store; bring it back, or see `fs abandon`");
}

/* The store stays in the roster, so all depends on the others in it. */
static void judge_irreplaceable(const struct inquiry *q, const struct members *target, struct departure *d)
{
    ASSERT(members_on_node(target, q->node));
    uint32_t others = members_hosts(target) - 1;
    for (const struct member *other = target->at; other < target->at + target->count; other++) {
        bool drained = survey_of_member(&q->survey, other)->node.drained;
        if (other->node != q->node && (drained || !is_reliable(q, other))) {
            SAY(d, FS_DEPARTURE_REFUSED, "no other store can take its part of /data, and node %u %s", other->node,
                drained ? "is drained too" : "has no working store");
            return;
        }
    }
    if (!others)
        SAY(d, FS_DEPARTURE_REFUSED, "it has the only copy of /data; first add a node with a disk");
    else if (others == 1 && !q->removes)
        SAY(d, FS_DEPARTURE_REFUSED, "/data has two stores and needs both; first add a node with a disk");
    else if (q->repairing || roster_changing(q->roster) || !members_equal(&q->roster->current, target))
        SAY(d, FS_DEPARTURE_WAITING, "waiting until the other stores have all of /data");
    else
        SAY(d, FS_DEPARTURE_READY, "no other store can take its part of /data, which has %u replica%s without it",
            others, others == 1 ? "" : "s");
}

static void judge_present(struct inquiry *q, struct departure *d)
{
    struct roster *next = allocate(sizeof *next);
    EACH (struct surveyed, row, q->survey) {
        row->node.drained |= row->node.node == q->node;
    }
    uint64_t lacking = plan_target(q->roster, &q->survey, q->absent, next);
    if (!has_quorum(q))
        SAY(d, FS_DEPARTURE_REFUSED, "/data has no quorum, so its data cannot be copied; see `fs status`");
    else if (!members_on_node(&next->target, q->node))
        SAY(d, FS_DEPARTURE_MOVING, "copying its part of /data to the other stores; see `fs status`");
    else if (lacking)
        SAY(d, FS_DEPARTURE_REFUSED,
            "the other stores lack about %llu MiB for its part of /data; delete files or add a disk",
            (unsigned long long)(lacking >> 20) + 1);
    else
        judge_irreplaceable(q, &next->target, d);
    release(next);
}

/* The node's first store that is up, or else one that still counts. */
static const struct member *best_member(const struct inquiry *q, const struct members *members,
                                        const struct member *best)
{
    for (const struct member *member = members->at; member < members->at + members->count; member++)
        if (member->node == q->node && (!best || best->abandoned || (!is_up(q, best) && is_up(q, member))))
            best = member;
    return best;
}

static void judge(struct inquiry *q, struct departure *d)
{
    const struct member *member = best_member(q, &q->roster->current, best_member(q, &q->roster->target, NULL));
    for (uint32_t i = 0; i < q->roster->current.count; i++)
        q->absent[i] = !is_reliable(q, &q->roster->current.at[i]);
    if (member && is_up(q, member))
        judge_present(q, d);
    else if (member && !member->abandoned)
        judge_absent(q, member, d);
}

static err_t inquire(struct fs *fs, uint32_t node, bool removes, struct departure *d)
{
    struct inquiry q = {.node = node, .removes = removes};
    struct fs_status status;
    struct array rows = {0};
    err_t err = inspect_status(fs, &status, &rows);
    if (!err) /* a client's spare store may take the place of one that is still in the target */
    {
        if (members_on_node(&fs->roster->target, node))
            err = survey_take_all(fs, &q.survey, NULL);
        else
            err = survey_take(fs, &q.survey);
    }
    q.roster = fs->roster;
    q.repairing = status.health == FS_REPAIRING || status.epoch != q.roster->epoch;
    EACH (const struct fs_store_row, row, rows) { /* a worse health hides a repair */
        q.repairing |= row->state != FS_STORE_SPARE && row->state != FS_STORE_FOREIGN &&
                       (row->activity == FS_REPAIR || row->incomplete);
    }
    if (!err)
        judge(&q, d);
    array_free(&rows);
    array_free(&q.survey);
    return err;
}

static err_t keep_data(struct fs *fs, uint32_t node)
{
    struct array nodes = {0};
    err_t err = host_nodes(fs, &nodes);
    if (!err && !nodes.bytes) /* this node has yet to apply the log */
        err = E_AGAIN;
    EACH (const struct node_state, state, nodes) {
        if (!err && state->node == node)
            err = host_keep_put(fs, node, state->boot);
    }
    array_free(&nodes);
    return err;
}

err_t departure_ask(struct fs *fs, uint32_t node, enum fs_depart how, struct departure *d)
{
    uint64_t boot;
    *d = (struct departure){.verdict = FS_DEPARTURE_READY};
    if (how == FS_DEPART_KEEP_DATA)
        return keep_data(fs, node);
    err_t err = roster_refresh(fs);
    if (err != E_NOT_FOUND) {
        TRY(err);
        TRY(inquire(fs, node, how == FS_DEPART_REMOVE, d));
    }
    if (d->verdict == FS_DEPARTURE_REFUSED)
        return E_OK;
    err = host_keep_get(fs, node, &boot);
    if (err == E_NOT_FOUND)
        return E_OK;
    if (err)
        return err;
    return host_keep_delete(fs, node);
}

static err_t check_disk_can_leave(const struct roster *roster, const struct array *survey, struct surveyed *row)
{
    const bool overdue[FS_MEMBERS_MAX] = {0};
    struct roster *next = allocate(sizeof *next);
    row->report.flags |= REPORT_DRAINED;
    const err_t reason = plan_target(roster, survey, overdue, next) ? E_FULL : E_BUSY;
    const bool stays = members_find(&next->target, row->report.store);
    release(next);
    return stays ? reason : E_OK;
}

static err_t drain_disk(struct fs *fs, const struct array *survey, struct surveyed *row, bool undo)
{
    struct call call;
    struct event answered = {0};
    TRY(row->report.flags & REPORT_MOUNTED ? E_OK : E_IO);
    TRY(undo ? E_OK : check_disk_can_leave(fs->roster, survey, row));
    const struct rpc_header header = {.op = RPC_DRAIN, .store = row->report.store, .object = !undo};
    rpc_start(fs, &call, &answered, row->node.node, header, NULL);
    const err_t err = rpc_wait(&call, host_now() + PATIENCE);
    rpc_end(fs, &call);
    manager_tell(fs);
    return err ? E_IO : E_OK;
}

err_t departure_drain_disk(struct fs *fs, uint32_t node, const char *disk, bool undo)
{
    struct array survey = {0};
    TRY(volume_open(fs));
    err_t err = survey_take_all(fs, &survey, NULL) || departure_find_kept(fs, &survey) ? E_IO : E_NOT_FOUND;
    EACH (struct surveyed, row, survey) {
        const bool is_named =
            row->has_siblings ? disk[0] && !strcmp(row->disk, disk) : undo && row->report.flags & REPORT_DRAINED;
        if (err == E_NOT_FOUND && row->node.node == node && is_named)
            err = drain_disk(fs, &survey, row, undo);
    }
    array_free(&survey);
    return err;
}

/* A mark lasts while the node is drained, or until it has restarted. It brings back no store that is leaving. */
err_t departure_find_kept(struct fs *fs, struct array *survey)
{
    EACH (struct surveyed, row, *survey) {
        uint64_t boot;
        bool would_stay = row->report.row.node && !row->node.drained;
        if (would_stay || row->node.removed || !members_on_node(&fs->roster->target, row->node.node))
            continue;
        err_t err = host_keep_get(fs, row->node.node, &boot);
        TRY(err == E_NOT_FOUND ? E_OK : err);
        row->keeps_data = !err && (row->node.drained || row->node.boot == boot);
        row->node.drained &= !row->keeps_data;
    }
    return E_OK;
}
