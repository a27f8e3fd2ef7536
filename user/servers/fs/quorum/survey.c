/* Asks nodes for the state of their stores. The first answer tells whether a node has several. Each of those is then
 * asked by itself, so that a stalled disk hides no other. */
#include "quorum/survey.h"
#include "store/drives.h"

struct question {
    struct call call;
    size_t row;
    uint32_t drive;
};

static void keep_newest(struct roster **newest, struct slice encoded)
{
    struct roster *roster = roster_decode(encoded);
    if (roster && (!*newest || roster->epoch > (*newest)->epoch)) {
        release(*newest);
        *newest = roster;
    } else {
        release(roster);
    }
}

static void take_report(struct fs *fs, const struct call *call, enum report_trailer kind, struct surveyed *row,
                        struct roster **newest_roster)
{
    const struct slice reply = buffer_slice(call->reply), trailer = slice_from(reply, sizeof row->report);
    if (call->err || !slice_get(reply, &row->report, sizeof row->report))
        return;
    row->report.row.domain[sizeof row->report.row.domain - 1] = 0;
    if (kind == TRAILER_DISK) {
        const size_t name_bytes = strnlen(trailer.at, trailer.bytes);
        memcpy(row->disk, trailer.at, row->has_siblings ? smaller(name_bytes, sizeof row->disk - 1) : 0);
        (void)slice_get(slice_from(trailer, name_bytes + 1), &row->lent_bytes, sizeof row->lent_bytes);
        return;
    }
    roster_learn(fs, trailer, false);
    if (newest_roster)
        keep_newest(newest_roster, trailer);
}

static uint32_t drives_of(const struct report *report)
{
    return 1 + (report->flags >> REPORT_MORE_DRIVES_SHIFT) % DRIVES_MAX;
}

static void ask_drives(struct fs *fs, struct array *questions, struct surveyed *rows, struct roster **newest_roster)
{
    struct event answered = {0};
    const enum report_trailer kind = newest_roster ? TRAILER_ROSTER : TRAILER_DISK;
    const uint64_t deadline = host_now() + RPC_PATIENCE;
    EACH (struct question, q, *questions) {
        const struct rpc_header header = {.op = RPC_REPORT, .epoch = kind, .object = q->drive};
        rpc_start(fs, &q->call, &answered, rows[q->row].node.node, header, NULL);
    }
    EACH (struct question, q, *questions) {
        rpc_wait(&q->call, deadline);
        take_report(fs, &q->call, kind, &rows[q->row], newest_roster);
        rpc_end(fs, &q->call);
    }
}

/* Of a node's several disks one may just be missing. Only a new store then tells that it will not return.
 * One that waits to be erased counts as new, since it waits for all members. */
static void mark_replacements(const struct roster *roster, struct array *survey)
{
    const bool shares_nodes = roster_shares_nodes(roster);
    EACH (struct surveyed, row, *survey) {
        const struct report *report = &row->report;
        const bool is_blank = !report->volume || report->flags & REPORT_CORRUPT;
        const bool is_new = !members_find(&roster->current, report->store) &&
                            (is_blank || members_find(&roster->target, report->store));
        row->is_replacement = report->store && (is_new || (!shares_nodes && !row->has_siblings));
    }
}

/* A large cluster's survey has only the `wanted` nodes, unless that is NULL. */
static err_t take(struct fs *fs, const struct node_set *wanted, struct array *survey, struct roster **newest_roster)
{
    struct array nodes = {0}, calls = {0}, questions = {0};
    struct node_set asked;
    struct buffer *own_roster = fs->roster ? roster_encode(fs->roster) : NULL;
    err_t err = fs_find_nodes_up(fs, &asked);
    const bool is_partial = wanted && fs_is_in_large_cluster(fs);
    if (is_partial)
        node_set_intersect(&asked, wanted);
    rpc_wait_nodes(fs, (struct rpc_header){.op = RPC_REPORT}, own_roster, &asked, RPC_PATIENCE, &calls);
    buffer_drop(own_roster);
    if (!err)
        err = host_nodes(fs, &nodes);
    EACH (const struct node_state, node, nodes) {
        struct surveyed row = {.node = *node};
        if (is_partial && !node_set_has(wanted, node->node))
            continue;
        EACH (const struct call, call, calls) {
            if (call->node == node->node)
                take_report(fs, call, TRAILER_ROSTER, &row, newest_roster);
        }
        const uint32_t count = drives_of(&row.report);
        row.has_siblings = count > 1;
        for (uint32_t drive = 0; drive < count; drive++, row.report = (struct report){0}) {
            const struct question q = {.row = survey->bytes / sizeof row, .drive = drive};
            if (row.has_siblings || row.report.flags & REPORT_LENDS)
                array_add(&questions, SLICE_OF(q));
            array_add(survey, SLICE_OF(row));
        }
    }
    rpc_end_each(fs, &calls);
    ask_drives(fs, &questions, survey->at, newest_roster);
    if (fs->roster)
        mark_replacements(fs->roster, survey);
    array_free(&questions);
    array_free(&nodes);
    return err ? E_IO : E_OK;
}

static bool has_member(const struct array *survey, const struct roster *roster)
{
    EACH (const struct surveyed, row, *survey) {
        if (roster_has_store(roster, row->report.store))
            return true;
    }
    return false;
}

/* The answers may bring a newer roster with other nodes. If no member answers, all may have been replaced. */
err_t survey_take_also(struct fs *fs, struct node_set wanted, struct array *survey)
{
    struct node_set hosts = roster_hosts(fs->roster);
    node_set_add(&wanted, fs->node);
    do {
        survey->bytes = 0;
        node_set_unite(&wanted, &hosts);
        TRY(take(fs, &wanted, survey, NULL));
        if (!fs_is_in_large_cluster(fs))
            break;
        if (!has_member(survey, fs->roster))
            (void)roster_refresh(fs);
        hosts = roster_hosts(fs->roster);
    } while (!node_set_includes(&wanted, &hosts));
    return E_OK;
}

err_t survey_take(struct fs *fs, struct array *survey)
{
    if (fs->roster)
        return survey_take_also(fs, (struct node_set){0}, survey);
    return survey_take_all(fs, survey, NULL);
}

err_t survey_take_all(struct fs *fs, struct array *survey, struct roster **newest_roster)
{
    return take(fs, NULL, survey, newest_roster);
}

/* How much a row tells about the member. A disk can move to another node. */
static uint32_t relevance(const struct surveyed *row, const struct member *member)
{
    enum { NONE, SIBLING, REPLACEMENT, UNREADABLE, SILENT, MOVED, SAME };
    if (row->report.store == member->store)
        return row->node.node == member->node ? SAME : MOVED;
    if (row->node.node != member->node)
        return NONE;
    if (!row->report.store)
        return row->report.row.node ? UNREADABLE : SILENT;
    return row->is_replacement ? REPLACEMENT : SIBLING;
}

const struct surveyed *survey_of_member(const struct array *survey, const struct member *member)
{
    static const struct surveyed unknown;
    const struct surveyed *best = &unknown;
    uint32_t most = 0;
    EACH (const struct surveyed, row, *survey) {
        if (relevance(row, member) > most) {
            most = relevance(row, member);
            best = row;
        }
    }
    return best;
}

struct free_space survey_space(const struct surveyed *row)
{
    return (struct free_space){row->report.row.total_bytes, row->report.row.free_bytes, .lent_bytes = row->lent_bytes};
}

enum fs_store_state survey_state(const struct array *survey, const struct roster *roster, const struct member *member)
{
    const struct surveyed *row = survey_of_member(survey, member);
    uint32_t flags = row->report.flags;
    if (member->abandoned || row->node.removed)
        return FS_STORE_LOST;
    if (!row->report.row.node || (flags & REPORT_IN_MEMORY && !roster->in_memory))
        return FS_STORE_DOWN;
    if (row->report.store && row->report.store != member->store)
        return row->is_replacement ? FS_STORE_LOST : FS_STORE_DOWN;
    return flags & REPORT_MOUNTED && !(flags & REPORT_CORRUPT) ? FS_STORE_UP : FS_STORE_FAILED;
}
