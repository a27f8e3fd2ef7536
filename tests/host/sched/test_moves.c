/* Seeded runs of movable tasks, in which any commit fails, any answer is lost, and nodes die at any step. A model task
 * counts steps of work, and a checkpoint holds that count. No task runs twice at once. None is lost or repeats a step,
 * unless its node died while it ran: then it continues from its last checkpoint. Every task finishes.
 *
 * Two of three seeds have direct moves. Either side gives up at any step that permits it, and reports arrive again long
 * after they were answered. Only the death of the node that has the allocation may cost work.
 *
 * Some steps reach outside, and a node that goes back behind one learns of it. */
#include "world.h"

#define JOBS     3u
#define RANKS    2u
#define WORK     40u
#define HELD_MAX 32u
#define ECHOES   8u
#define URGENT   6u /* jobs that preempt */

static const char *const kinds[JOBS + 1] = {"", "movable=true;restart=on-failure;retries=1000", "checkpoint=1s",
                                            "checkpoint=1s;cpu=0.5"};

/* From RUNNING to FROZEN, no other copy may run. */
enum phase { RESTORING, RESTORED, EXPECTED, RECEIVED, SENT, RUNNING, SENDING, SAVED, FROZEN, ENDED };

struct held {
    struct task_row row;
    enum phase phase;
    uint32_t work, saves;
    uint64_t checkpoint;
    uint64_t journal, recorded_journal;
    struct task_row peer; /* the other side of a direct move */
    bool has_stayed;      /* so it goes through /data */
};

static struct {
    struct {
        struct held tasks[HELD_MAX];
        uint32_t count;
        uint64_t position;
    } nodes[NODES + 1];
    struct {
        uint32_t work;       /* the last step that was done */
        uint32_t saved_work; /* of the last checkpoint that the scheduler has confirmed */
        uint32_t reached;    /* the last step that has reached outside */
        bool was_lost, finished;
        bool may_have_resumed; /* MOVE_RESUMED was sent, and not answered */
    } ranks[JOBS + 1][RANKS];
    uint32_t checkpoints[1u << 16], checkpoint_count;
    struct direct_report echoes[ECHOES];
    uint64_t random, last_fence;
    uint32_t commit_odds; /* against a failing commit, which voids all arrivals */
    bool faults;
} model;
static uint32_t resumptions, returns_behind_a_reach, arrivals, late_stays, refused_arrivals;

static uint32_t draw(uint32_t bound)
{
    model.random = model.random * 6364136223846793005ull + 1442695040888963407ull;
    return (uint32_t)(model.random >> 33) % bound;
}

/* E_TIMED_OUT: the node does not learn the outcome, and asks again. */
static err_t report(uint32_t node, const struct held *h, enum move_event event, struct move_row *row)
{
    const err_t err = sched_move_step(s, node, h->row.fence, h->row.job, h->row.allocation, event, h->checkpoint,
                                      event == MOVE_REFUSED ? "a reason" : "", row);
    return !plan() || (model.faults && draw(5) == 0) ? E_TIMED_OUT : err;
}

static void end(struct held *h, uint8_t cause, uint8_t code)
{
    h->phase = ENDED;
    h->row.cause = cause;
    h->row.code = code;
}

static void begin_to_run(struct held *h)
{
    __auto_type rank = &model.ranks[h->row.job][h->row.rank];
    for (uint32_t n = 1; n <= NODES; n++)
        for (const struct held *o = model.nodes[n].tasks; o < model.nodes[n].tasks + model.nodes[n].count; o++)
            CHECK(o->row.job != h->row.job || o->row.rank != h->row.rank || o->phase < RUNNING || o->phase == ENDED);
    CHECK(h->work == rank->work || (rank->was_lost && h->work >= rank->saved_work));
    CHECK(h->row.job != 1 || !h->work || h->work == rank->work); /* it has no journal */
    rank->work = h->work;
    rank->was_lost = rank->may_have_resumed = false;
    if (rank->reached >= h->work)
        rank->reached = h->work;
    h->journal = ++model.checkpoint_count;
    h->phase = RUNNING;
}

static void save(struct held *h, enum phase phase)
{
    h->journal = h->checkpoint = ++model.checkpoint_count;
    model.checkpoints[h->checkpoint] = h->work;
    h->phase = phase;
}

static void lose(const struct held *h)
{
    model.ranks[h->row.job][h->row.rank].was_lost = true;
    if (h->row.job == 1)
        model.ranks[1][h->row.rank].saved_work = 0;
}

/* ---- direct moves ---- */

static err_t report_direct(const struct held *h, enum direct_event event, struct direct_answer *answer)
{
    const struct direct_report r = {h->row.fence, h->row.job, h->row.node, h->row.allocation, event, 0, {0}};
    model.echoes[draw(ECHOES)] = r;
    if (model.faults && draw(8) == 0)
        return E_TIMED_OUT;
    const err_t err = sched_direct_step(s, &r, answer);
    return !plan() || (model.faults && draw(5) == 0) ? E_TIMED_OUT : err;
}

static void echo(void)
{
    const struct direct_report *r = &model.echoes[draw(ECHOES)];
    if (r->node)
        (void)sched_direct_step(s, r, &(struct direct_answer){0});
    plan();
}

static struct held *peer_of(const struct held *h)
{
    struct held *tasks = model.nodes[h->peer.node].tasks;
    for (struct held *o = tasks; o < tasks + model.nodes[h->peer.node].count; o++)
        if (o->row.job == h->peer.job && o->row.allocation == h->peer.allocation)
            return o;
    return NULL;
}

static void begin_to_send(struct held *h)
{
    struct direct_answer answer;
    if (report_direct(h, DIRECT_BEGIN, &answer))
        return;
    const uint32_t n = answer.arrival.node;
    h->has_stayed = !n;
    if (!n)
        return;
    CHECK(n != h->row.node && ++model.nodes[n].count <= HELD_MAX);
    model.nodes[n].tasks[model.nodes[n].count - 1] =
        (struct held){.row = answer.arrival, .phase = EXPECTED, .peer = h->row};
    h->peer = answer.arrival;
    h->phase = SENDING;
}

static void send(struct held *h)
{
    struct held *peer = peer_of(h);
    if (draw(2) && h->work + 1 < WORK) {
        model.ranks[h->row.job][h->row.rank].work = ++h->work;
        return;
    }
    h->phase = SENT;
    if (peer && peer->phase == EXPECTED && !(model.faults && draw(6) == 0)) {
        peer->work = h->work;
        peer->phase = RECEIVED;
    }
}

static void stay(struct held *h)
{
    struct direct_answer answer;
    const struct held *peer = peer_of(h);
    const bool is_awaited = peer && peer->phase == RECEIVED;
    if (is_awaited && !(model.faults && draw(3) == 0))
        return;
    const err_t err = report_direct(h, DIRECT_STAY, &answer);
    if (is_awaited && err == E_CONFLICT)
        late_stays++;
    h->has_stayed = true;
    if (err == E_CONFLICT)
        end(h, TASK_MOVED, 0);
    else if (!err)
        begin_to_run(h);
}

static void receive(struct held *h)
{
    struct direct_answer answer;
    if (h->phase == EXPECTED) {
        const struct held *peer = peer_of(h);
        if (!peer || peer->phase != SENDING || (model.faults && draw(6) == 0))
            end(h, TASK_MOVED, 0);
        return;
    }
    const err_t err = report_direct(h, DIRECT_ARRIVE, &answer);
    if (!err)
        arrivals++;
    if (err == E_CONFLICT)
        refused_arrivals++;
    if (err == E_CONFLICT)
        end(h, TASK_MOVED, 0);
    else if (!err)
        begin_to_run(h);
}

/* A node has reservations for its allocations and arrivals, and no more than it can take. */
static void check_reservations(void)
{
    uint32_t tasks[NODES + 1] = {0};
    for (uint32_t n = 1; n <= NODES; n++) {
        for (const struct sched_task *task = s->on_node[n - 1]; task; task = task->next_on_node) {
            tasks[n]++;
            tasks[task->move ? task->move->arrival.node : 0]++;
        }
    }
    for (uint32_t n = 1; n <= NODES; n++)
        CHECK(s->nodes[n - 1].tasks == tasks[n] && s->nodes[n - 1].millicores_reserved <= s->nodes[n - 1].millicores);
}

/* ---- the nodes ---- */

static bool ask_reach(uint32_t node, const struct held *h, uint64_t journal, uint32_t kinds, uint32_t *since)
{
    const err_t err = sched_reach(s, node, h->row.fence, h->row.job, h->row.allocation, journal, kinds, since);
    return plan() && !err && (!model.faults || draw(5));
}

/* False: the task is held. */
static bool may_work(uint32_t node, struct held *h)
{
    uint32_t since;
    if (h->row.job == 1 || draw(4))
        return true;
    if (h->recorded_journal != h->journal && !ask_reach(node, h, h->journal, 1u << REACH_STATE, &since))
        return false;
    h->recorded_journal = h->journal;
    model.ranks[h->row.job][h->row.rank].reached = h->work + 1;
    return true;
}

/* False: ask again. */
static bool check_reach(uint32_t node, const struct held *h, uint64_t checkpoint)
{
    uint32_t since;
    if (model.ranks[h->row.job][h->row.rank].reached <= model.checkpoints[checkpoint])
        return true;
    if (!ask_reach(node, h, checkpoint, 0, &since))
        return false;
    CHECK(since || model.ranks[h->row.job][h->row.rank].may_have_resumed);
    if (since != 0)
        returns_behind_a_reach++;
    return true;
}

static void run(uint32_t node, struct held *h)
{
    struct move_row row;
    if (!h->row.stop && !(h->row.flags & TASK_LEAVING) && h->row.job != 1 && draw(4) == 0) {
        save(h, SAVED);
    } else if (!h->row.stop && h->row.flags & TASK_LEAVING && !h->has_stayed) {
        begin_to_send(h);
    } else if (h->row.stop || h->row.flags & TASK_LEAVING) {
        h->has_stayed = false;
        if (!model.faults || draw(4)) {
            save(h, FROZEN);
        } else if (report(node, h, MOVE_REFUSED, &row) == E_OK && h->row.stop) {
            lose(h);
            end(h, TASK_NOT_SAVED, 0);
        }
    } else if (may_work(node, h)) {
        model.ranks[h->row.job][h->row.rank].work = ++h->work;
        if (model.ranks[h->row.job][h->row.rank].work >= WORK) {
            model.ranks[h->row.job][h->row.rank].finished = true;
            end(h, EXIT_EXITED, 0);
        }
    }
}

static void restore(uint32_t node, struct held *h)
{
    struct move_row row;
    model.ranks[h->row.job][h->row.rank].may_have_resumed |= h->phase == RESTORED;
    const err_t err = report(node, h, h->phase == RESTORING ? MOVE_QUERY : MOVE_RESUMED, &row);
    if (err == E_CONFLICT) {
        end(h, TASK_MOVED, 0);
    } else if (!err && h->phase == RESTORED) {
        resumptions++;
        begin_to_run(h);
    } else if (!err && model.faults && draw(6) == 0) {
        end(h, TASK_NOT_RESTORED, 0);
    } else if (!err && check_reach(node, h, row.checkpoint)) {
        h->work = model.checkpoints[h->checkpoint = row.checkpoint];
        h->phase = RESTORED;
    }
}

static void advance(uint32_t node, struct held *h)
{
    struct move_row row;
    if (h->phase <= RESTORED) {
        restore(node, h);
    } else if (h->phase == EXPECTED || h->phase == RECEIVED) {
        receive(h);
    } else if (h->phase == SENDING) {
        send(h);
    } else if (h->phase == SENT) {
        stay(h);
    } else if (h->phase == RUNNING) {
        run(node, h);
    } else if (h->phase != ENDED) {
        const err_t err = report(node, h, h->phase == SAVED ? MOVE_SAVED : MOVE_LEFT, &row);
        if (!err)
            model.ranks[h->row.job][h->row.rank].saved_work = h->work;
        if (!err && h->phase == FROZEN)
            end(h, TASK_MOVED, 0);
        else if (err != E_TIMED_OUT)
            h->phase = RUNNING;
    }
}

static void accept(uint32_t node, struct task_row row)
{
    struct held *h = model.nodes[node].tasks;
    for (; h < model.nodes[node].tasks + model.nodes[node].count; h++) {
        if (h->row.job == row.job && h->row.allocation == row.allocation) {
            h->row.stop = row.stop;
            h->row.flags = row.flags;
            return;
        }
    }
    CHECK(++model.nodes[node].count <= HELD_MAX);
    *h = (struct held){.row = row};
    if (row.job > JOBS)
        end(h, EXIT_EXITED, 0);
    else if (!(row.flags & TASK_RESUMING))
        begin_to_run(h);
}

static void synchronize(uint32_t n)
{
    struct held *held = model.nodes[n].tasks;
    struct task_row rows[HELD_MAX];
    for (struct held *h = held; h < held + model.nodes[n].count; h++)
        sched_news(s, n, h->row.fence,
                   &(struct task_news){.report = {h->row.job, 1, h->row.allocation, h->row.code,
                                                  h->phase == ENDED ? h->row.cause : 0, 0}});
    if (!plan() || (model.faults && draw(6) == 0)) {
        model.nodes[n].position = 0;
        return;
    }
    for (uint32_t i = model.nodes[n].count; i--;)
        if (held[i].phase == ENDED)
            held[i] = held[--model.nodes[n].count];
    const uint32_t count = sched_changes(s, n, world.fences[n], &model.nodes[n].position, rows, HELD_MAX);
    for (uint32_t i = 0; i < count; i++)
        accept(n, rows[i]);
}

static bool is_only_a_copy(const struct held *h)
{
    const struct sched_task *task = s->on_node[h->row.node - 1];
    while (task && (task->row.job != h->row.job || task->row.allocation != h->row.allocation))
        task = task->next_on_node;
    return !task && h->phase >= EXPECTED && h->phase <= SENT;
}

/* Until MOVE_RESUMED is answered the node cannot tell whether the task counts as running, and neither can the model. */
static void cut_power(uint32_t n)
{
    for (const struct held *h = model.nodes[n].tasks; h < model.nodes[n].tasks + model.nodes[n].count; h++)
        if (h->row.job <= JOBS && h->phase != RESTORING && !is_only_a_copy(h) &&
            (h->phase != ENDED || h->row.cause == EXIT_EXITED || h->row.cause == TASK_NOT_SAVED))
            lose(h);
    model.nodes[n].count = 0;
    world.fences[n] = draw(2) ? ++model.last_fence : 0;
    plan();
}

static void interfere(uint32_t n)
{
    struct sched_job *j = sched_find(s, 1 + draw(JOBS));
    const uint32_t what = draw(8);
    if (what == 0)
        world.drained[n] = !world.drained[n];
    else if (what == 1 && s->last_id < JOBS + URGENT)
        submit("priority=5;cpu=1;count=3;restart=on-failure;retries=1000");
    else if (what < 5 && j)
        sched_suspend(s, j, what == 2, false, world.refusal);
    else if (j)
        sched_move(s, j, draw(RANKS), n, false, world.refusal);
    plan();
}

static void step(void)
{
    const uint32_t n = 1 + draw(NODES);
    s->now_ms += draw(500);
    if (draw(8) == 0)
        archive();
    if (model.faults && draw(model.commit_odds) == 0) {
        world.fail_at = world.commits + 1 + draw(3);
        world.applied = draw(2);
    }
    if (!world.fences[n] || (model.faults && draw(40) == 0))
        cut_power(n);
    else if (model.faults && draw(6) == 0)
        interfere(n);
    else if (model.faults && draw(24) == 0)
        echo();
    else if (model.nodes[n].count && draw(3))
        advance(n, &model.nodes[n].tasks[draw(model.nodes[n].count)]);
    else
        synchronize(n);
    check_reservations();
}

static void play(uint64_t seed)
{
    char options[128];
    world_with_history();
    memset(&model, 0, sizeof model);
    model.random = seed;
    model.commit_odds = seed % 2 ? 8 : 100;
    model.last_fence = NODES;
    for (uint32_t id = 1; id <= JOBS; id++) {
        snprintf(options, sizeof options, "name=job%u;count=%u;%s", id, RANKS, kinds[id]);
        CHECK(submit(options) == id);
    }
    model.faults = true;
    for (uint32_t i = 0; i < 600; i++)
        step();
    model.faults = world.fail_at = 0;
    memset(world.drained, 0, sizeof world.drained);
    for (uint32_t id = 1; id <= JOBS; id++)
        if (sched_find(s, id))
            sched_suspend(s, sched_find(s, id), false, false, world.refusal);
    for (uint32_t i = 0; i < 20000 && s->queue_count; i++)
        step();
    CHECK(!s->queue_count);
    for (uint32_t i = 0; i < JOBS * RANKS; i++)
        CHECK(model.ranks[1 + i / RANKS][i % RANKS].finished);
}

int main(int argc, char **argv)
{
    const uint64_t seeds = argc > 1 ? strtoull(argv[1], NULL, 10) : 200;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        printf("seed %" PRIu64 "\n", seed);
        play(seed);
    }
    printf("%u resumptions, %u arrivals, %u refused, %u late stays\n", resumptions, arrivals, refused_arrivals,
           late_stays);
    CHECK(resumptions > 5 * seeds && returns_behind_a_reach > seeds / 10 && arrivals > seeds / 5 &&
          refused_arrivals > seeds / 20 && late_stays);
    return 0;
}
