/* When a majority is lost for good: beginning a new epoch of the cluster from the best log that is left, and giving up
 * a log of the old one. Both only by hand.
 *
 * Recovering: every entry of this log is taken for committed, since any may have been acknowledged. The tables that
 * come of it, under a new cluster id and the next epoch, and with no node live, become a snapshot; with it the log is
 * adopted in one write. This node is then the only voter. Logs of the old epoch are of another cluster, and refused as
 * such. A node of the old epoch that hears the new one stops, even if it has a quorum.
 *
 * Wiping: the log on the disk is replaced by one that belongs to nothing, and then the machine is to be restarted. What
 * ran here under the old cluster has no part in the next: its programs, locks, sessions and jobs end with the boot. */
#include "../node_state.h"

#define CLOSING_BYTES 640u /* of an answer, for one more member and the verdict */

/* ---- other clusters, and other epochs of this one ---- */

enum kin node_kin(const struct node *n, const uint64_t cluster_id[2])
{
    if (with_epoch(cluster_id[1], 0) != with_epoch(n->cluster_id[1], 0))
        return KIN_STRANGER;
    if (epoch_of(cluster_id) == epoch_of(n->cluster_id))
        return KIN_BESIDE;
    return epoch_of(cluster_id) > epoch_of(n->cluster_id) ? KIN_LATER : KIN_EARLIER;
}

void node_recover_saw(struct node *n, const uint64_t cluster_id[2])
{
    uint32_t epoch = epoch_of(cluster_id);
    if (n->stage == STAGE_STARTED && node_kin(n, cluster_id) != KIN_STRANGER && epoch > n->recovery.epoch_seen)
        n->recovery.epoch_seen = epoch;
}

bool node_recover_knows_later(const struct node *n)
{
    return n->stage == STAGE_STARTED && n->recovery.epoch_seen > n->epoch;
}

/* The later epoch goes onto the superblock, so that the node stops again after a reboot without hearing it. */
void node_recover_run(struct node *n)
{
    struct node_recovery *r = &n->recovery;
    if (n->raft_running && node_recover_knows_later(n)) {
        r->superseded = true;
        n->lease.until_ns = 0;
        node_fail_as(n, TROUBLE_NONE, "the cluster was recovered without it and has a later epoch: see `raft wipe`");
    }
    if (r->superseded && !r->wipe && n->durable && r->epoch_stored < r->epoch_seen && node_log_room(n)) {
        r->epoch_stored = r->epoch_seen;
        node_log_keep_epoch(n);
    }
}

bool node_superseded(const struct node *n)
{
    return n->recovery.superseded;
}

static bool lately(const struct node *n, const struct refused *r)
{
    return r->at_ns && r->reason != LINK_SAME_NODE && r->reason != LINK_TWIN && n->now_ns - r->at_ns < REFUSED_NS;
}

const struct refused *node_refused(const struct node *n, const uint64_t node_id[2])
{
    for (uint32_t i = 0; i < REFUSED_MAX; i++) {
        const struct refused *r = &n->links.refused[i];
        if (lately(n, r) && (!node_id || same_id(r->node_id, node_id)))
            return r;
    }
    return NULL;
}

static bool hears_later_epoch(const struct node *n)
{
    for (uint32_t i = 0; i < REFUSED_MAX; i++) {
        bool proven = n->links.refused[i].reason == LINK_OTHER_CLUSTER; /* not by the word of who has an old key */
        if (proven && lately(n, &n->links.refused[i]) && node_kin(n, n->links.refused[i].cluster_id) == KIN_LATER)
            return true;
    }
    return false;
}

const char *node_refused_note(const struct node *n, const struct refused *r)
{
    static const char *const words[] = {[KIN_STRANGER] = "refused: in another cluster with this name and key",
                                        [KIN_EARLIER] = "refused: older epoch; run `raft wipe` there",
                                        [KIN_LATER] = "refused: later epoch; run `raft wipe` here",
                                        [KIN_BESIDE] = "refused: recovered separately; `raft wipe` one side"};
    if (r->reason == LINK_FALSE_LOG)
        return "refused: it has the wrong log key";
    return r->reason == LINK_OLD_KEY ? "refused: its key was dropped; `key enter` there"
                                     : words[node_kin(n, r->cluster_id)];
}

/* ---- what is seen ---- */

/* Who was never heard may come yet, as long as it was not listened for. */
static uint64_t silence_of(const struct node *n, uint64_t raft_node)
{
    struct link_peer_view view;
    uint64_t heard_ns = n->links.network_ns;
    if (link_peer(n->link, link_slot_of(n->link, raft_node), &view))
        heard_ns = larger(heard_ns, view.heard_ns);
    return n->now_ns - heard_ns;
}

static void own_end(const struct node *n, struct recover_member *m)
{
    const struct raft_brief s = raft_brief(n->raft);
    m->durable = n->durable;
    m->harmed = s.repairing != 0;
    m->last_index = s.last;
    if (!raft_term_at(n->raft, s.last, &m->last_term))
        m->last_term = 0;
}

/* Its disk is being read, its release is refused, or its newest word is old: nothing is known of its log yet. Who reads
 * for longer than any disk takes is not waited for. */
static bool unsure_of(const struct node *n, const struct other *o)
{
    bool starting = !o->hello.ready && o->hello.trouble == TROUBLE_NONE && n->now_ns - o->ready_ns < READING_NS;
    return !o->heard || o->hello.is_refused || starting || n->now_ns - o->hello_ns > 5 * HELLO_NS * node_link_rounds(n);
}

static void hear(const struct node *n, const struct other *o, struct recover_member *m)
{
    enum trouble trouble = o->hello.trouble;
    bool gone = trouble == TROUBLE_OLDER || trouble == TROUBLE_MOVED || trouble == TROUBLE_FAILED;
    m->unsure = unsure_of(n, o);
    m->leader = o->heard && o->hello.led && same_id(o->hello.cluster_id, n->cluster_id);
    m->heard = !m->unsure && o->hello.log_id[0] == m->id.log && o->hello.stage == STAGE_STARTED && !gone;
    m->harmed = trouble == TROUBLE_REPAIR;
    m->amiss = trouble == TROUBLE_DIFFERS || (!m->unsure && !o->hello.ready);
    m->durable = o->hello.durable;
    if (!m->heard)
        return;
    m->last_term = o->hello.last_term;
    m->last_index = o->hello.last_index;
}

static struct raft_id own_id(const struct node *n)
{
    return raft_id_of(n->config.node_id, n->log_id);
}

static void look_at(struct node *n, const struct raft_member *member, struct recover_member *m)
{
    const struct other *o = node_other_by_raft(n, member->id.node);
    *m = (struct recover_member){.id = member->id, .silent_ns = UINT64_MAX};
    m->voter = (member->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0;
    m->self = raft_id_equal(member->id, own_id(n));
    if (m->self)
        own_end(n, m);
    else if (o)
        hear(n, o, m);
    else
        m->silent_ns = silence_of(n, member->id.node);
}

/* Logs of this cluster that came into it, or got their votes, without this node's knowing. */
static void look_at_others(struct node *n, struct recover_view *v)
{
    for (uint32_t i = 0; i < n->others_end; i++) {
        const struct other *o = &n->others[i];
        struct raft_id id = raft_id_of(o->node_id, o->hello.log_id);
        if (!o->session || !o->heard || o->hello.stage != STAGE_STARTED ||
            !same_id(o->hello.cluster_id, n->cluster_id) || raft_conf_member(v->conf, id))
            continue;
        struct recover_member *m = &v->members[v->count++];
        *m = (struct recover_member){.id = id, .silent_ns = UINT64_MAX};
        hear(n, o, m);
    }
}

static void look(struct node *n)
{
    struct raft_status s = {.role = RAFT_FOLLOWER};
    struct recover_view *v = &n->recovery.view;
    enum trouble trouble = node_trouble(n);
    memset(v, 0, offsetof(struct recover_view, members));
    v->started = (n->raft_running || n->recovery.superseded) && n->stage == STAGE_STARTED;
    v->network = node_listens(n);
    v->newer = hears_later_epoch(n);
    v->epoch_left = larger(n->epoch, n->recovery.epoch_seen) < EPOCH_MAX;
    if (!v->started)
        return;
    v->epoch_left &=
        (tables_next_fence(n->tables) >> 56) + larger(n->epoch, n->recovery.epoch_seen) - n->epoch < EPOCH_MAX;
    raft_status(n->raft, &s);
    v->leader = n->raft_running && s.leader.log != 0;
    v->leads = n->raft_running && s.role == RAFT_LEADER;
    v->healthy = (trouble == TROUBLE_NONE || trouble == TROUBLE_FULL || trouble == TROUBLE_REPAIR || !n->durable) &&
                 !n->snapshot.installing && n->log.phase == LOG_PHASE_READY;
    v->conf = raft_conf_now(n->raft);
    v->count = v->conf->count;
    for (uint32_t i = 0; i < v->count; i++)
        look_at(n, &v->conf->members[i], &v->members[i]);
    look_at_others(n, v);
    if (!raft_conf_member(v->conf, own_id(n))) {
        struct recover_member *m = &v->members[v->count++];
        *m = (struct recover_member){.id = own_id(n), .self = true, .silent_ns = UINT64_MAX};
        own_end(n, m);
    }
}

/* ---- in words ---- */

static void put_node(struct node *n, struct text *t, struct raft_id id)
{
    uint32_t number = node_number_of(n, id.node);
    text_put(t, number ? "node " : "a node without a number");
    if (number)
        text_format(t, "%u", number);
    text_format(t, " (log %016lx)", id.log);
}

static void put_log_end(struct text *t, const struct recover_member *m)
{
    text_format(t, "its log ends at entry %lu of term %lu", m->last_index, m->last_term);
    text_put(t, m->durable ? "" : ", in memory only");
    text_put(t, m->harmed ? ", and is DAMAGED: it lost entries" : "");
    text_put(t, m->amiss ? ", and cannot be used now: see `nodes`" : "");
}

static void put_member(struct node *n, struct text *t, const struct recover_member *m)
{
    text_put(t, "  ");
    put_node(n, t, m->id);
    text_put(t, m->voter                                         ? "  voter    "
                : raft_conf_member(n->recovery.view.conf, m->id) ? "  learner  "
                                                                 : "  outside  ");
    if (m->self || m->heard) {
        text_put(t, m->self ? "this node; " : "up; ");
        put_log_end(t, m);
    } else if (m->unsure) {
        text_put(t, "up; its log is not known yet");
    } else if (m->silent_ns == UINT64_MAX) {
        text_put(t, "LOST: the node is up without this log");
    } else {
        text_format(t, "LOST: unreachable for %llu s", m->silent_ns / SECOND_NS);
    }
    text_put(t, "\n");
}

/* One answer holds about 35 members, so the voters and this node come first. */
static void put_members(struct node *n, struct text *t)
{
    const struct recover_view *v = &n->recovery.view;
    uint32_t left_out = 0;
    for (const struct recover_member *m = v->members; m < v->members + v->count; m++) {
        if (m->voter || m->self)
            put_member(n, t, m);
    }
    for (const struct recover_member *m = v->members; m < v->members + v->count; m++) {
        if (m->voter || m->self)
            continue;
        if (t->used + CLOSING_BYTES < t->room)
            put_member(n, t, m);
        else
            left_out++;
    }
    if (left_out)
        text_format(t, "  and %u more without a vote\n", left_out);
}

static const char *verdict_words(enum recover_verdict verdict)
{
    switch (verdict) {
    case RECOVER_YES:
        return "";
    case RECOVER_NOT_STARTED:
        return "this node is in no cluster, so it has no log to recover from";
    case RECOVER_NOT_HEALTHY:
        return "this node's log cannot be used, or is being written: see `status`";
    case RECOVER_NO_NETWORK:
        return "this node has no network: it cannot check for other nodes";
    case RECOVER_NO_EPOCH:
        return "the epoch numbers are exhausted";
    case RECOVER_NEWER:
        return "the cluster was already recovered: `raft wipe` joins its later epoch";
    case RECOVER_LEADER:
        return "the cluster has a leader; if the voters have just failed, retry in 10 s";
    case RECOVER_MAJORITY:
        return "a majority of the voters is up and will elect a leader";
    case RECOVER_SOON:
        return "retry in 10 s; a node was just up, or is starting";
    case RECOVER_BETTER:
        return "another node has the newest log: run `raft recover` there";
    }
    return "";
}

static void put_harm(struct node *n, struct text *t)
{
    if (!node_repairing(n))
        return;
    text_format(t,
                "This log is DAMAGED: its disk lost acknowledged entries up to at least %lu. Recovery loses them "
                "permanently.\n",
                node_repairing(n));
}

static void put_risk(struct node *n, struct text *t)
{
    const struct raft_brief s = raft_brief(n->raft);
    text_format(t, "All entries of this log are kept: applied up to %lu, the last is %lu", s.applied, s.last);
    text_put(t, n->durable ? ".\n" : ". The recovered log is in memory only.\n");
}

/* Such a log may be the best there is, or make a majority. */
static bool moved_log_waits(const struct node *n)
{
    for (uint32_t i = 0; i < n->others_end; i++) {
        const struct other *o = &n->others[i];
        if (o->session && (o->hello.trouble == TROUBLE_MOVED || unsure_of(n, o)))
            return true;
    }
    return false;
}

static err_t say_recover(struct node *n, struct text *t)
{
    const struct recover_view *v = &n->recovery.view;
    uint32_t which = 0;
    enum recover_verdict verdict = recover_judge(v, &which);
    text_format(t, "cluster %s, epoch %u\n", n->config.cluster_name, n->epoch);
    put_members(n, t);
    if (verdict == RECOVER_YES && moved_log_waits(n)) {
        text_put(t, "Refused: a node is reading its log, or has a moved disk: `raft moved` there first\n");
        return E_CONFLICT;
    }
    if (verdict == RECOVER_YES) {
        text_put(t, "No other reachable node has a newer log.\n");
        put_harm(n, t);
        put_risk(n, t);
        return E_OK;
    }
    text_format(t, "Refused: %s", verdict_words(verdict));
    if (verdict == RECOVER_BETTER || verdict == RECOVER_SOON) {
        text_put(t, ": ");
        put_node(n, t, v->members[which].id);
    }
    text_put(t, "\n");
    return E_CONFLICT;
}

/* ---- ids and links ---- */

static void draw_anew(struct node *n, const char *purpose, uint64_t id[2])
{
    char words[48];
    base_format(words, sizeof(words), "%s%u", purpose, ++n->recovery.drawn);
    node_draw_id(n, words, id);
}

/* Another first half: whatever else began from the same epoch has another id. */
static void draw_epoch(struct node *n)
{
    uint64_t lineage = n->cluster_id[1];
    memcpy(n->recovery.former_cluster_id, n->cluster_id, sizeof(n->cluster_id));
    n->recovery.former_epoch = n->epoch;
    n->epoch = (uint32_t)larger(n->epoch, n->recovery.epoch_seen) + 1;
    draw_anew(n, "recovered cluster ", n->cluster_id);
    n->cluster_id[1] = with_epoch(lineage, n->epoch);
}

/* Sessions stand on the identity of before: they begin anew. */
static void leave_links(struct node *n)
{
    node_identity_changed(n);
    memset(n->links.refused, 0, sizeof(n->links.refused));
    for (uint32_t i = 0; i < n->others_end; i++) {
        if (n->others[i].session)
            link_drop(n->link, i, n->others[i].session);
    }
}

/* ---- recovering ---- */

static bool apply_rest(struct node *n)
{
    struct raft_entry e;
    struct tables_result result;
    const struct raft_brief s = raft_brief(n->raft);
    for (uint64_t i = tables_applied_index(n->tables) + 1; i <= s.last; i++) {
        bool there = raft_entry_at(n->raft, i, &e), data = there && e.type == RAFT_ENTRY_DATA;
        if (!there || tables_apply(n->tables, i, e.term, data ? e.data : NULL, data ? e.length : 0, &result) != E_OK)
            return false;
    }
    return true;
}

/* Whatever of the old log still waits to be written has no part in the new one. */
static void drop_writes(struct node *n)
{
    node_log_close(n);
    node_snapshot_cancel_capture(n);
    node_pieces_clear(n, &n->snapshot.incoming);
    n->snapshot.saving = n->snapshot.saving_begun = n->snapshot.installing = n->snapshot.install_due =
        n->snapshot.install_refused = n->snapshot.snapshot_wanted = false;
    n->space.snapshot_too_big = n->space.full = n->space.full_said = false;
    n->snapshot.saving_offset = n->space.snapshot_retry_ns = 0;
}

/* The recovery has an index of its own, behind the last entry. */
static const struct raft_snapshot *new_label(struct node *n, const struct raft_status *s)
{
    struct raft_snapshot *label = memset(&n->consensus.received_label, 0, sizeof(*label));
    label->index = s->last + 1;
    label->conf.members[label->conf.count++] = (struct raft_member){.id = own_id(n), .flags = RAFT_VOTER};
    bool known = raft_term_at(n->raft, s->last, &label->term);
    ASSERT(known);
    return label;
}

static void begin_recovery(struct node *n)
{
    struct raft_status s;
    raft_status(n->raft, &s);
    const struct raft_snapshot *label = new_label(n, &s);
    bool applied = apply_rest(n);
    if (n->recovery.superseded) /* the later epoch is lost too; the new one will be later still */
        n->problem = NULL;
    n->recovery.superseded = false;
    n->recovery.adopting = true;
    draw_epoch(n);
    drop_writes(n);
    bool recovered = applied && tables_recover(n->tables, n->cluster_id, n->epoch, n->config.node_id) == E_OK;
    n->log.hard_state = (struct raft_hard_state){.term = s.term + 1, .commit = label->index};
    n->conf.count = 0;
    n->alone = true;
    node_raft_stop(n);
    n->hooks.replaced(n->hooks.context);
    node_tables_replaced(n);
    if (!recovered || !node_snapshot_take(n, label)) {
        node_recover_failed(n, "out of memory recovering the tables");
        return;
    }
    n->snapshot.saving = true;
    n->hello_changed = true;
    node_say_warning(n, "cluster: manual recovery: ", "a new epoch begins with this log");
    if (!n->durable)
        node_recover_adopted(n);
}

/* The disk is what it was, and says so after a restart. */
void node_recover_failed(struct node *n, const char *why)
{
    drop_writes(n);
    n->recovery.adopting = false;
    memcpy(n->cluster_id, n->recovery.former_cluster_id, sizeof(n->cluster_id));
    n->epoch = n->recovery.former_epoch;
    node_fail(n, why);
}

void node_recover_adopted(struct node *n)
{
    n->recovery.adopting = n->snapshot.saving = false;
    node_pieces_clear(n, &n->snapshot.saved);
    n->snapshot.saved = n->snapshot.incoming;
    n->snapshot.saved_label = n->snapshot.incoming_label;
    memset(&n->snapshot.incoming, 0, sizeof(n->snapshot.incoming));
    n->log.log_floor = n->log.disk_last = n->snapshot.saved_label.index;
    n->log.checksum_index = 0;
    node_raft_prepare(n, &n->snapshot.saved_label);
    node_raft_start(n, 0);
    leave_links(n);
    node_say(n, "cluster: recovered: ", "this node is the only voter of the new epoch");
}

/* ---- wiping ---- */

/* Why this log is needed, or there is none; NULL: it may be given up. */
static const char *not_to_be_wiped(const struct node *n)
{
    const struct recover_view *v = &n->recovery.view;
    if (n->log.log_known && n->log.phase != LOG_PHASE_READY)
        return "the log disk is being read, or the log server is down; see `status`";
    bool left =
        !no_id(n->recovery.left_cluster_id); /* the epoch that it was given up for may be gone, and this one there */
    bool none = n->stage == STAGE_BLANK && n->log.log_state != LOG_DAMAGED && n->trouble != TROUBLE_MOVED && !left;
    if (n->recovery.adopting || n->genesis.recording || n->recovery.wipe || !n->log.log_known || none)
        return "this node has no log that can be wiped now";
    if (!v->started || v->newer || n->recovery.superseded || node_lost_its_number(n))
        return NULL;
    if (v->leader)
        return "this log is in use and the cluster has a leader";
    return v->conf->count && recover_majority(v) ? "a majority of the voters is up and will elect a leader" : NULL;
}

static const uint64_t *own_or_moved(const struct node *n)
{
    return n->trouble == TROUBLE_MOVED ? n->moved.log_id : n->log_id;
}

static err_t say_wipe(struct node *n, struct text *t)
{
    const char *why = not_to_be_wiped(n);
    if (why) {
        text_format(t, "Refused: %s\n", why);
        return E_CONFLICT;
    }
    text_format(t, "This node discards its log (%016lx).\n", own_or_moved(n)[0]);
    return E_OK;
}

/* What the superblock says of a log that belongs to nothing. */
static void forget_log(struct node *n)
{
    memset(n->recovery.left_cluster_id, 0, sizeof(n->recovery.left_cluster_id));
    /* What is left of the old epoch may be heard first, and may have had a leader a moment ago. */
    if (n->recovery.view.newer || n->recovery.superseded)
        memcpy(n->recovery.left_cluster_id, n->cluster_id, sizeof(n->cluster_id));
    n->stage = STAGE_BLANK;
    n->log.hard_state = (struct raft_hard_state){.term = 0};
    n->conf.count = 0;
    n->alone = false;
    n->epoch = 1;
    draw_anew(n, "log after a wipe ", n->log_id);
    node_log_key_draw(n);
    node_log_key_seal(n);
}

/* From here on it takes no part. */
static void wipe(struct node *n)
{
    n->problem = NULL;
    node_fail_as(n, TROUBLE_NONE, "it is wiping its log and will reboot");
    drop_writes(n);
    forget_log(n);
    n->recovery.wipe = WIPE_WRITING;
    if (n->durable || n->log.log_state == LOG_DAMAGED)
        node_log_give_up(n);
    else
        node_wiped(n, true);
}

void node_wiped(struct node *n, bool durable)
{
    n->recovery.wipe = durable ? WIPE_DURABLE : WIPE_FAILED;
    n->problem = durable ? "this machine to restart: its log is wiped"
                         : "a manual reboot: the log disk did not confirm the wipe, so the log may still exist";
    node_say_event(n, LOG_EVENT_NONE, durable ? LOG_SEVERITY_INFO : LOG_SEVERITY_ERROR,
                   "cluster: wiping the log: ", durable ? "done" : "the disk write failed");
}

enum wipe_state node_wipe_state(const struct node *n)
{
    return n->recovery.wipe;
}

err_t node_recover(struct node *n, enum recover_act act, char *to, size_t room, size_t *bytes_out)
{
    struct text t = text_begin(to, room);
    bool recovery = act == RECOVER_LOOK || act == RECOVER_DO;
    if (act == MOVED_LOOK || act == MOVED_DO) {
        err_t err = node_moved(n, act == MOVED_DO, &t);
        *bytes_out = t.used;
        return err;
    }
    look(n);
    err_t err = recovery ? say_recover(n, &t) : say_wipe(n, &t);
    if (!err && act == RECOVER_DO)
        begin_recovery(n);
    if (!err && act == WIPE_DO)
        wipe(n);
    *bytes_out = t.used;
    return err;
}
