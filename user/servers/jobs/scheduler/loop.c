/* The scheduler's thread: election, the event loop, timers, and clients that wait for a job. */
#include <abi/node.h>
#include <base/assert.h>
#include <idl/node.h>
#include <os/shares.h>

#include "scheduler.h"

#define REGISTER_WAIT_MS 5000u /* for all nodes to register, so that the first job spreads */
#define MEMBERS_MS       1000u /* draining has no event, so members are read this often while jobs are unfinished */
#define EVENT_MS         1000u
#define WAITERS_MAX      1024u

struct sched *sched;

static _Atomic handle_t endpoint; /* set once the state is loaded */
static uint32_t finishes_told, waiter_count;
static uint64_t members_due_ms;
static bool is_changing;
static struct waiter {
    handle_t reply;
    uint64_t job;
} waiters[WAITERS_MAX];

err_t waiter_add(struct request *r, uint64_t job)
{
    if (waiter_count == WAITERS_MAX)
        return E_FULL;
    waiters[waiter_count++] = (struct waiter){request_keep(r), job};
    return REPLY_LATER;
}

static void waiters_check(bool some_cancelled)
{
    for (uint32_t i = waiter_count; i--;) {
        const struct sched_job *job = sched_find(sched, waiters[i].job);
        if (job && !job->finished && (!some_cancelled || reply_wanted(waiters[i].reply)))
            continue;
        scheduler_wait_reply(waiters[i].reply, E_OK, &(struct scheduler_wait_out){0});
        waiters[i] = waiters[--waiter_count];
    }
}

/* The labels of a removed node, and its place in partitions, must be gone before its number is given anew. */
static bool labelled_node_is_absent(void)
{
    const struct node_set listed = sched_listed_nodes(sched);
    EACH_INDEX_OF (i, &sched->known)
        if ((sched->nodes[i].labels[0] || node_set_has(&listed, i + 1)) && !sched->fences[i])
            return true;
    return !node_set_includes(&sched->known, &listed);
}

static void set_timer(void)
{
    uint64_t due_ms = sweep_run(); /* first, so that it knows of the dates that the history is about to get */
    due_ms = smaller(smaller(due_ms, history_run()), news_due_ms());
    if ((sched->queue_count || sched->has_windows || labelled_node_is_absent()) && members_due_ms < due_ms)
        due_ms = members_due_ms;
    if (sched->due_ms < due_ms)
        due_ms = sched->due_ms;
    os_control(job_server.scheduler_events, OP_NOTIFICATION_TIMER, due_ms * 1000000,
               due_ms == UINT64_MAX ? 0 : SCHEDULER_TIMER, 0, 0);
}

static void read_clocks(void)
{
    sched->now_ms = now_ns() / 1000000;
    sched->now_s = os_clock(CLOCK_ID_REALTIME_NS) / 1000000000;
}

void timer_review(void)
{
    read_clocks();
    set_timer();
}

bool change_is_open(void)
{
    return is_changing;
}

void change_begin(void)
{
    ASSERT(!is_changing);
    is_changing = true;
    read_clocks();
    mail_recount();
    if (sched->now_ms >= members_due_ms) {
        tables_read_members();
        sched_forget_removed(sched);
        members_due_ms = sched->now_ms + MEMBERS_MS;
    }
}

/* Blocks until it is back at the committed state. If space ran out, it drops the older half of the finished jobs. */
static void recover(err_t cause)
{
    os_log_error("jobs: the scheduler could not commit: %s", os_error_text(cause));
    for (;;) {
        tables_load();
        if (cause == E_FULL || cause == E_NO_MEMORY)
            sched_collect(sched, (sched->job_count - sched->queue_count) / 2);
        else
            sched_wake_nodes(sched); /* they report the starts that were not stored */
        if (sched_commit(sched) == E_OK)
            break;
        pause_ms(MEMBERS_MS);
    }
    (void)tables_read_registrations();
    sched->due_ms = members_due_ms = os_deadline_ms(MEMBERS_MS) / 1000000;
}

err_t change_end(void)
{
    ASSERT(is_changing);
    err_t err = sched_plan(sched);
    if (err)
        recover(err);
    is_changing = false;
    if (err || sched->finishes != finishes_told)
        waiters_check(false);
    finishes_told = sched->finishes;
    barriers_answer(err != E_OK, false);
    set_timer();
    return err;
}

static void on_notified(struct server *s, uint64_t events)
{
    if (events & NOTIFY_REPLY_CANCELLED) {
        waiters_check(true);
        barriers_answer(false, true);
    }
    if (!(events & (SCHEDULER_REGISTRATIONS | SCHEDULER_TIMER | SCHEDULER_HISTORY)))
        return;
    change_begin();
    if (events & SCHEDULER_REGISTRATIONS)
        (void)tables_read_registrations();
    if (events & SCHEDULER_HISTORY)
        history_written();
    sweep_expire();
    news_end_change(); /* after a failure, the timer tries again */
    history_answer_retry();
}

static void on_closed(struct server *s, uint64_t badge)
{
    if (!(badge & BADGE_UPLOADS))
        return;
    upload_end();
    read_clocks();
    sweep_request(); /* the upload may have led to no job */
    set_timer();
}

err_t scheduler_accept(uint32_t classes, bool uploads, handle_t *connection_out)
{
    if (!endpoint)
        return E_AGAIN;
    err_t err = os_handle_mint(endpoint, classes | (uploads ? upload_begin() : 0), CALL_RIGHTS, connection_out);
    if (err && uploads)
        upload_end();
    return err;
}

/* This node's server only queues the event. */
static void report_checkpoints(uint32_t node, const char *text)
{
    handle_t server;
    if (cluster_node_service(job_server.cluster, os_deadline_ms(EVENT_MS), 0, NODE_SERVERS_OFFER, &server))
        return;
    (void)node_report(server, os_deadline_ms(EVENT_MS), node, "checkpoint", text);
    os_handle_close(server);
}

static void take_over(uint64_t *fence)
{
    sched = calloc(1, sizeof *sched);
    if (!sched)
        server_restart("out of memory");
    sched->host = (struct sched_host){.context = fence,
                                      .allocate = malloc,
                                      .release = free,
                                      .commit = tables_commit,
                                      .checkpoint_event = report_checkpoints,
                                      .is_removed = account_is_removed,
                                      .has_member = group_has_member,
                                      .share_refused = os_share_refused};
    history_start();
    mail_start();
    change_begin();
    tables_load();
    for (uint64_t limit = os_deadline_ms(REGISTER_WAIT_MS); !tables_read_registrations() && now_ns() < limit;)
        pause_ms(10);
    (void)change_end();
    os_log("jobs: this node is the scheduler; %u unfinished jobs", sched->queue_count);
}

void scheduler_thread(void)
{
    static const struct service services[] = {SCHEDULER_SERVED_BY(&scheduler_handlers),
                                              MOVES_SERVED_BY(&moves_handlers)};
    static uint64_t fence;
    struct server server = {.services = services, .service_count = 2, .notified = on_notified, .closed = on_closed};
    (void)election_win(SCHEDULER_ELECTION, "", 0, &fence); /* held until the process ends */
    take_over(&fence);
    err_t err = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server.endpoint);
    if (!err)
        err = os_server_bind(&server, job_server.scheduler_events);
    if (!err) {
        endpoint = server.endpoint;
        err = os_serve(&server);
    }
    server_restart(os_error_text(err));
}
