/* Steps, and interactive allocations. Inside an allocation, `run` and `on` start their programs within it. */
#include <signal.h>
#include <time.h>

#include "jobs.h"

#define START_MS   60000u /* for an allocation that is just starting */
#define AT_ONCE_MS 2000u
#define RECHECK_MS 10000u
#define HELD_S     30

static struct control_allocation current;

const struct control_allocation *allocation_current(void)
{
    const char *id = getenv(ALLOCATION_VARIABLE);
    if (!id || !id[0])
        return NULL;
    if (!current.count && control_allocation_await(control(), sched_job_id(id), os_deadline_ms(START_MS), &current)) {
        fail("cannot use the allocation in $" ALLOCATION_VARIABLE ": %s", control()->error);
        exit(STATUS_NO_NODE);
    }
    return &current;
}

void allocation_enter(uint32_t node)
{
    const struct task_row *rank = allocation_current() ? control_allocation_rank(&current, node) : NULL;
    start_options.task = rank ? rank->process_id : 0;
}

/* ---- acquiring one ---- */

static const int interrupting[] = {SIGHUP, SIGINT, SIGTERM};
#define INTERRUPTING (sizeof interrupting / sizeof *interrupting)

static volatile sig_atomic_t interrupted_by;

static void note_signal(int number)
{
    interrupted_by = number;
}

static bool make_interactive(struct sched_draft *draft, const char *program)
{
    static const char *const unattended[] = {"restart", "retries", "rerun-lost", "cron",     "file",       "input",
                                             "output",  "error",   "append",     "env-file", "inherit-env"};
    char caller[24];
    for (size_t i = 0; i < sizeof unattended / sizeof *unattended; i++)
        if (sched_draft_has(draft, unattended[i]))
            return sched_draft_fail(draft, "--%s needs `run --job`", unattended[i]);
    snprintf(caller, sizeof caller, "%llu", (unsigned long long)os_startup()->process_id);
    return sched_draft_add(draft, SCHED_CALLER, caller) && sched_draft_add(draft, SCHED_ARG, program);
}

static err_t await_start(uint64_t job, void (*waits)(uint64_t job))
{
    err_t err = control_allocation_await(control(), job, os_deadline_ms(AT_ONCE_MS), &current);
    if (err == E_TIMED_OUT)
        waits(job);
    while ((err == E_TIMED_OUT || err == E_INTERRUPTED) && !interrupted_by)
        err = control_allocation_await(control(), job, os_deadline_ms(RECHECK_MS), &current);
    if (err || interrupted_by) {
        char error[sizeof control()->error];
        strlcpy(error, control()->error, sizeof error);
        if (!control_job_stop(control(), &(struct job_row){.id = job}) && interrupted_by)
            fail("job %llu was cancelled: %s", (unsigned long long)job, strsignal(interrupted_by));
        control_fail(control(), err, "%s", error);
    }
    return err;
}

/* The job takes this process's exit status, so the process must not end before the first rank waits for it. */
static err_t submit_and_await(const struct sched_draft *draft, void (*waits)(uint64_t job))
{
    struct control_submission *s;
    sigset_t held, before;
    uint64_t job;
    sigemptyset(&held);
    sigaddset(&held, SIGNAL_HELD);
    sigprocmask(SIG_BLOCK, &held, &before);
    err_t err = control_submission_make(control(), draft, ".", &s);
    if (!err)
        err = control_submit(control(), s, &job);
    control_submission_free(s);
    if (!err)
        err = await_start(job, waits);
    if (!err && !interrupted_by)
        (void)sigtimedwait(&held, NULL, &(struct timespec){.tv_sec = HELD_S});
    sigprocmask(SIG_SETMASK, &before, NULL);
    return err;
}

err_t allocation_acquire(struct sched_draft *draft, const char *program, void (*waits)(uint64_t job))
{
    struct sigaction before[INTERRUPTING];
    char id[24];
    if (!make_interactive(draft, program))
        return control_fail(control(), E_INVALID, "%s", draft->error);
    for (size_t i = 0; i < INTERRUPTING; i++) {
        sigaction(interrupting[i], NULL, &before[i]);
        if (before[i].sa_handler != SIG_IGN)
            sigaction(interrupting[i], &(struct sigaction){.sa_handler = note_signal}, NULL);
    }
    const err_t err = submit_and_await(draft, waits);
    for (size_t i = 0; i < INTERRUPTING; i++)
        sigaction(interrupting[i], &before[i], NULL);
    if (interrupted_by)
        raise(interrupted_by);
    snprintf(id, sizeof id, "%llu", (unsigned long long)current.job);
    if (!err && setenv(ALLOCATION_VARIABLE, id, 1) != 0)
        return control_fail(control(), E_NO_MEMORY, "out of memory");
    return err;
}
