/* Creates the roster on first use and keeps it in step with the cluster. Every server watches the node table. The
 * lowest-numbered one that answers proposes changes; Raft's compare-and-swap makes it harmless if two do.
 *
 * In a large cluster only the nodes of the roster and the lowest-numbered one do that, and only a change of a node of
 * the roster starts a sweep. If a client leaves a write short of a replica, the stores' own catch-up finds it
 * (sweep.c). A client learns a new roster when a store rejects its epoch or fails to answer. */
#include "heal/outsiders.h"
#include "store/upkeep.h"

#include <base/format.h>

#define TICK             (2 * NS_PER_S)
#define REVIEW_INTERVAL  (30 * NS_PER_S)
#define REFRESH_INTERVAL (10 * NS_PER_S)   /* of the roster, on a client whose requests fail */
#define ABSENCE_LIMIT    (60 * NS_PER_S)   /* after which a store's data is copied elsewhere */
#define REBOOT_LIMIT     (1800 * NS_PER_S) /* the same for a node that keeps its data */
#define PARTNER_LIMIT    (8 * NS_PER_S)    /* for one of two mirrored disks that fails in use; writes wait meanwhile */

struct absence {
    uint64_t store, since;
    bool announced;
};

struct manager {
    struct fs *fs;
    uint64_t nodes_digest, review_at, refresh_at;
    uint32_t tidied_epoch;      /* in which the marks of former stores were last removed */
    uint32_t lowest_node;       /* of those that are up */
    bool has_reported_shortage; /* since all members were last up */
    bool has_reported_refusal, has_reported_bottleneck;
    bool pair_was_up; /* both mirrored disks were, and one has been ever since */
    struct absence absences[FS_MEMBERS_MAX];
    struct outsiders outsiders;
};

static err_t publish_first(struct fs *fs, const struct roster *first)
{
    ASSERT(first->volume && first->current.count && !roster_changing(first));
    TRY(host_space_shares_enable(fs));
    return roster_publish(fs, first);
}

err_t volume_create(struct fs *fs, bool hurry)
{
    struct array survey = {0};
    struct roster *found = NULL, *blank = allocate(sizeof *blank), *first = allocate(sizeof *first);
    const bool overdue[FS_MEMBERS_MAX] = {0};
    blank->mirrors_disks = true;
    err_t err = survey_take_all(fs, &survey, &found);
    EACH (const struct surveyed, row, survey) {
        if (!hurry && row->node.up && !(row->report.flags & REPORT_MOUNTED))
            err = E_AGAIN;
    }
    blank->volume = host_random() | 1;
    blank->in_memory = true;
    if (!err && found) { /* the disks have outlived the cluster's tables */
        err = roster_publish(fs, found);
    } else {
        if (!err && !plan_next_roster(blank, &survey, overdue, first))
            err = E_IO;
        if (!err)
            err = publish_first(fs, first);
    }
    release(found);
    release(blank);
    release(first);
    array_free(&survey);
    return err;
}

/* Abandons those of the node's stores that are not up. */
static err_t publish_abandoned(struct fs *fs, const struct array *survey, uint32_t node)
{
    const bool overdue[FS_MEMBERS_MAX] = {0};
    bool is_stuck = false, is_absent = false;
    if (!members_on_node(&fs->roster->current, node))
        return E_NOT_FOUND;
    struct roster *marked = memcpy(allocate(sizeof *marked), fs->roster, sizeof *marked);
    for (struct member *member = marked->current.at; member < marked->current.at + marked->current.count; member++) {
        if (member->node != node)
            continue;
        if (survey_state(survey, fs->roster, member) == FS_STORE_UP)
            is_stuck |= (survey_of_member(survey, member)->report.flags & REPORT_STUCK) != 0;
        else
            is_absent = member->abandoned = true;
    }
    if (!is_absent || (is_stuck && members_equal(&marked->current, &fs->roster->current))) {
        release(marked);
        if (!is_stuck)
            return E_BUSY;
        return sweep_on_node(fs, node, SWEEP_GIVE_UP);
    }
    struct roster *next = allocate(sizeof *next);
    plan_next_roster(marked, survey, overdue, next);
    next->current = marked->current;
    next->in_memory = marked->in_memory;
    err_t err = E_IO;
    if (next->target.count)
        err = roster_publish(fs, next);
    release(marked);
    release(next);
    return err;
}

err_t volume_abandon(struct fs *fs, uint32_t node)
{
    struct retry retry = retry_for(PATIENCE);
    err_t err;
    TRY(volume_open(fs));
    do {
        struct array survey = {0};
        err = survey_take(fs, &survey);
        if (!err)
            err = publish_abandoned(fs, &survey, node);
        array_free(&survey);
    } while (err == E_CONFLICT && retry_again(&retry));
    return err;
}

/* Two disks that return together may not mount together. Their time starts when the first one is up. */
static void track_pair(struct manager *m, const struct array *survey)
{
    const struct roster *roster = m->fs->roster;
    const bool is_pair = mirroring_is_pair(roster);
    uint32_t up = 0;
    for (uint32_t i = 0; is_pair && i < roster->current.count; i++)
        if (survey_state(survey, roster, &roster->current.at[i]) == FS_STORE_UP)
            up++;
    m->pair_was_up = up == 2 || (up == 1 && m->pair_was_up);
    if (is_pair && !up)
        memset(m->absences, 0, sizeof m->absences);
}

/* Returns whether all members are up. */
static bool track_absences(struct manager *m, const struct array *survey, bool *overdue)
{
    const struct roster *roster = m->fs->roster;
    bool all_up = true;
    track_pair(m, survey);
    for (uint32_t i = 0; i < roster->current.count; i++) {
        const struct member *member = &roster->current.at[i];
        bool up = survey_state(survey, roster, member) == FS_STORE_UP;
        if (up || m->absences[i].store != member->store)
            m->absences[i] = (struct absence){.store = up ? 0 : member->store, .since = host_now()};
        m->absences[i].announced |= survey_of_member(survey, member)->keeps_data;
        uint64_t limit = m->absences[i].announced ? REBOOT_LIMIT : ABSENCE_LIMIT;
        if (m->pair_was_up)
            limit = PARTNER_LIMIT;
        overdue[i] =
            host_now() - m->absences[i].since >= limit || (!up && !members_find(&roster->target, member->store));
        all_up &= up;
    }
    return all_up;
}

static void propose(struct fs *fs, const struct array *survey, const bool *overdue)
{
    struct roster *next = allocate(sizeof *next);
    if (plan_next_roster(fs->roster, survey, overdue, next)) {
        ASSERT(next->volume == fs->roster->volume && next->epoch == fs->roster->epoch + 1 && next->target.count);
        if (roster_publish(fs, next) == E_OK)
            host_log(fs, "epoch %u: data %s %u stores", next->epoch, roster_changing(next) ? "is moving to" : "is on",
                     next->target.count);
        fs->manager->review = true;
    }
    release(next);
}

static void report_shortage(struct manager *m, const struct array *survey, const bool *overdue)
{
    bool has_scratch = false;
    const uint64_t lacking = m->has_reported_shortage ? 0 : plan_repair_lacking(m->fs->roster, survey, overdue);
    if (!lacking)
        return;
    EACH (const struct surveyed, row, *survey) {
        has_scratch |= row->lent_bytes > 0;
    }
    host_log_event(m->fs, LOG_EVENT_DATA_SPACE, LOG_SEVERITY_WARNING,
                   "disk: the repair of /data lacks about %llu MiB; delete files%s or add a disk",
                   (unsigned long long)(lacking >> 20) + 1, has_scratch ? ", stop tasks with scratch files" : "");
    m->has_reported_shortage = true;
}

static void report_refusal(struct manager *m, const struct array *survey)
{
    bool refuses = false;
    EACH (const struct surveyed, row, *survey) {
        refuses |= !(row->report.flags & REPORT_DRAINED) && mirroring_refuses(m->fs->roster, survey, row);
    }
    if (refuses && !m->has_reported_refusal)
        host_log_event(m->fs, LOG_EVENT_DATA_SPACE, LOG_SEVERITY_WARNING,
                       "disk: a disk stays spare because it is too small for a copy of /data; see `fs mirror`");
    m->has_reported_refusal = refuses;
}

static void report_bottleneck(struct manager *m, const struct array *survey)
{
    const uint64_t bytes = mirroring_bottleneck(m->fs->roster, survey);
    if (bytes && !m->has_reported_bottleneck)
        host_log_event(m->fs, LOG_EVENT_DATA_SPACE, LOG_SEVERITY_WARNING,
                       "disk: the smallest disk limits /data to %llu MiB; see `fs drain` and `fs mirror`",
                       (unsigned long long)(bytes >> 20));
    m->has_reported_bottleneck = bytes > 0;
}

static bool is_surveyed(const struct array *survey, uint64_t store)
{
    EACH (const struct surveyed, row, *survey) {
        if (row->report.store == store)
            return true;
    }
    return false;
}

/* A store that has left the roster has no votes that a mark could protect. If it returns, it writes a new one. The
 * roster is read after the marks, so it has each member among their stores. */
static err_t remove_former_marks(struct fs *fs, const struct array *survey)
{
    struct array marks = {0};
    err_t err = host_marks_list(fs, &marks);
    if (!err)
        err = roster_refresh(fs);
    EACH (const struct listed_mark, mark, marks) {
        if (!err && !roster_has_store(fs->roster, mark->store) && !is_surveyed(survey, mark->store))
            err = host_mark_delete(fs, *mark);
    }
    array_free(&marks);
    return err;
}

static void review(struct manager *m)
{
    struct fs *fs = m->fs;
    struct array survey = {0};
    bool overdue[FS_MEMBERS_MAX] = {0};
    uint32_t epoch = fs->roster->epoch;
    fs->manager->review = false;
    bool valid = !survey_take_also(fs, outsiders_choose(&m->outsiders), &survey) && !departure_find_kept(fs, &survey) &&
                 fs->roster->epoch == epoch;
    if (valid && fs_is_in_large_cluster(fs))
        outsiders_note_survey(&m->outsiders, fs->roster, &survey);
    bool all_up = valid && track_absences(m, &survey, overdue), leads = valid, starting = false;
    EACH (const struct surveyed, row, survey) {
        leads &= !row->report.row.node || row->node.node >= fs->node;
        /* A store that is mounting, or waits to be erased, tells nobody when it can join. */
        starting |= row->node.up && !(row->report.flags & REPORT_DRAINED) &&
                    (!(row->report.flags & REPORT_MOUNTED) || row->report.flags & REPORT_CORRUPT);
    }
    m->has_reported_shortage &= !all_up;
    if (leads) {
        report_shortage(m, &survey, overdue);
        report_refusal(m, &survey);
        report_bottleneck(m, &survey);
        if (fs->roster->epoch == epoch)
            propose(fs, &survey, overdue);
    }
    if (leads && all_up && !fs->manager->review && m->tidied_epoch != epoch && !remove_former_marks(fs, &survey))
        m->tidied_epoch = epoch;
    array_free(&survey);
    if (all_up && fs->rpc->missed_write) {
        fs->rpc->missed_write = false;
        sweep_catch_up_everywhere(fs);
    }
    bool settled = all_up && !starting && !roster_changing(fs->roster);
    m->review_at = host_now() + (settled ? REVIEW_INTERVAL : TICK / 2) * (leads ? 1 : 10);
}

static bool nodes_changed(struct manager *m)
{
    struct array nodes = {0};
    uint64_t previous = m->nodes_digest;
    m->nodes_digest = 0;
    m->lowest_node = m->fs->node;
    host_nodes(m->fs, &nodes);
    const bool is_large = fs_is_in_large_cluster(m->fs);
    const struct node_set hosts = roster_hosts(m->fs->roster);
    EACH (const struct node_state, node, nodes) {
        if (node->up && node->node < m->lowest_node)
            m->lowest_node = node->node;
        if (!is_large || node_set_has(&hosts, node->node))
            m->nodes_digest = node_digest(node, m->nodes_digest);
    }
    if (is_large)
        outsiders_note_nodes(&m->outsiders, m->fs, &nodes);
    array_free(&nodes);
    return m->nodes_digest != previous;
}

/* Leaves the review to the lowest-numbered node, so that not every node surveys every other. */
static bool delegate(struct manager *m)
{
    struct fs *fs = m->fs;
    struct call call;
    struct event answered = {0};
    if (m->lowest_node == fs->node)
        return false;
    bool missed = fs->rpc->missed_write;
    struct buffer *roster = roster_encode(fs->roster);
    fs->manager->review = fs->rpc->missed_write = false;
    rpc_start(fs, &call, &answered, m->lowest_node, (struct rpc_header){.op = missed ? RPC_SWEEP : RPC_ROSTER}, roster);
    bool taken = rpc_wait(&call, host_now() + RPC_PATIENCE) == E_OK;
    rpc_end(fs, &call);
    buffer_drop(roster);
    fs->rpc->missed_write |= missed && !taken;
    m->review_at = host_now() + REVIEW_INTERVAL;
    if (taken) /* this node stops observing, so what it saw of absent stores no longer counts */
        memset(m->absences, 0, sizeof m->absences);
    return taken;
}

void manager_request_review(struct fs *fs)
{
    fs->manager->review = true;
}

void manager_tell(struct fs *fs)
{
    fs->manager->has_news = fs->rpc->missed_write = true;
}

void manager_hear(struct fs *fs, uint32_t node)
{
    if (!fs_is_client(fs, node)) {
        fs->rpc->missed_write = true;
        return;
    }
    node_set_add(&fs->manager->callers, node);
    fs->manager->review = true;
}

static void tick_as_client(struct manager *m)
{
    struct fs *fs = m->fs;
    const bool has_news = fs->manager->has_news;
    fs->manager->has_news = false;
    memset(m->absences, 0, sizeof m->absences);
    if (fs->rpc->missed_write && host_now() >= m->refresh_at) {
        (void)roster_refresh(fs);
        m->refresh_at = host_now() + REFRESH_INTERVAL;
    }
    fs->rpc->missed_write = has_news;
    if (has_news && !delegate(m))
        fs->manager->has_news = true;
}

void manager_task(struct fs *fs, void *unused)
{
    struct manager m = {.fs = fs};
    for (;;) {
        pause_for(TICK);
        const bool has_changed = nodes_changed(&m);
        if (m.lowest_node != fs->node && fs_is_client(fs, fs->node)) {
            tick_as_client(&m);
            continue;
        }
        if (has_changed) /* a node that died or returned may have left writes short of a replica */
            fs->manager->review = fs->rpc->missed_write = true;
        if (m.lowest_node == fs->node && fs_is_in_large_cluster(fs))
            fs->manager->review |= outsiders_are_awaited(&m.outsiders, fs->roster);
        if ((fs->manager->review || fs->rpc->missed_write || host_now() >= m.review_at) && !delegate(&m))
            review(&m);
    }
}
