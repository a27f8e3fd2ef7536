/* Traced threads. A *tracee* is a thread, and its *tracer* is a process. The tracee's host stops itself by calling
 * tracing.stop, and this server keeps that call until the tracer resumes it. The tracer learns of stops and ends as a
 * parent does: by SIGCHLD and process.collect.
 *
 * 1. Nothing but a kept call holds a tracee, and a host whose call fails ends the trace. So the end of this server
 *    frees every tracee. A tracer's SIGSTOP is kept here as a request for the same reason.
 * 2. The host is summoned whenever there is news for it, and then calls tracing.check.
 * 3. A request stays until a stop answers it.
 * 4. Every request of a tracer checks its rights again. If they no longer suffice, the trace ends.
 * 5. The end of a first thread is reported when its process has ended, and after the ends of the other threads. */
#include "debuggers.h"

#include <base/assert.h>
#include <base/try.h>
#include <os/syscall.h>

#define TRACEES_MAX         8192u
#define TRACEES_OF_USER_MAX (TRACEES_MAX / 2)

enum tracee_state {
    TRACEE_NEW, /* its host has not checked yet */
    TRACEE_RUNNING,
    TRACEE_STOPPED,
    TRACEE_LISTENING, /* it waits in tracing.check */
    TRACEE_LEFT,      /* a first thread that has ended before its process */
    TRACEE_ENDED
};

struct tracee {
    struct child *tracer;  /* NULL: the entry is free */
    struct child *process; /* NULL once it is TRACEE_ENDED */
    uint32_t id, group;    /* as the tracer knows them; the group only after the end */
    enum tracee_state state;
    uint32_t settings, mode, requests;
    uint32_t cause, code; /* for process.collect */
    bool is_unreported, has_news;
    handle_t reply;
    struct process_span record;
};

static struct tracee tracees[TRACEES_MAX], *end = tracees;

static struct tracee *tracee_from(struct tracee *t)
{
    while (t < end && !t->tracer)
        t++;
    return t < end ? t : NULL;
}
#define for_each_tracee(t) for (struct tracee *t = tracee_from(tracees); t; t = tracee_from(t + 1))

/* A process that has moved has two pids, and either names its first thread. */
static bool is_first(uint32_t id)
{
    return id < LATER_THREAD_IDS;
}

static struct tracee *tracee_in(const struct child *c, uint32_t id)
{
    for_each_tracee(t)
    {
        if (c && t->process == c && (is_first(id) ? is_first(t->id) : t->id == id))
            return t;
    }
    return NULL;
}

/* The first thread of a new process may not have its id yet. */
static struct sys_result host_control(const struct child *c, uint32_t id, enum host_action action, uint32_t number,
                                      uint64_t detail)
{
    const enum control_op op = (enum control_op)OP_PROCESS_HOST;
    const struct sys_result r = os_control(c->process, op, is_first(id) ? 0 : id, action, number, detail);
    if (r.err == E_NOT_FOUND && is_first(id))
        return os_control(c->process, op, c->pid, action, number, detail);
    return r;
}

static struct tracing_check_out take_news(struct tracee *t)
{
    t->state = TRACEE_RUNNING;
    t->has_news = false;
    return (struct tracing_check_out){.settings = t->settings, .mode = t->mode, .requests = t->requests};
}

static void summon(struct tracee *t, uint32_t requests)
{
    t->requests |= requests;
    t->has_news = true;
    if (t->state != TRACEE_LISTENING) {
        (void)host_control(t->process, t->id, HOST_SUMMON, 0, 0);
        return;
    }
    const struct tracing_check_out news = take_news(t);
    tracing_check_reply(t->reply, E_OK, &news);
    t->reply = HANDLE_NONE;
}

static void resume(struct tracee *t, uint32_t mode, uint32_t signal)
{
    ASSERT(t->state == TRACEE_STOPPED);
    tracing_stop_reply(t->reply, E_OK,
                       &(struct tracing_stop_out){.settings = t->settings, .mode = mode, .signal = signal});
    t->reply = HANDLE_NONE;
    t->state = TRACEE_RUNNING;
    t->mode = mode;
    t->is_unreported = false;
}

static void drop_reply(struct tracee *t)
{
    if (t->reply)
        os_handle_close(t->reply);
    t->reply = HANDLE_NONE;
    t->is_unreported = false;
}

static void forget(struct tracee *t)
{
    drop_reply(t);
    *t = (struct tracee){0};
    while (end > tracees && !end[-1].tracer)
        end--;
}

/* A signal that the tracer has not seen is delivered, because the host's call fails. */
static void release(struct tracee *t)
{
    t->settings |= TRACE_ABANDONED;
    if (t->state == TRACEE_STOPPED && !t->is_unreported)
        resume(t, TRACE_DETACH, 0);
    else if (t->state == TRACEE_RUNNING)
        summon(t, 0);
    forget(t);
}

/* ---- reports ---- */

/* The entry may be gone afterwards. */
static void tell_tracer(const struct tracee *t)
{
    if (t->tracer != t->process && (t->state == TRACEE_ENDED || !(t->tracer->child_options & CHILDREN_NO_STOP_SIGNAL)))
        child_signal(t->tracer, SIGNAL_CHLD, SIGNAL_DETAIL(t->id, t->cause << 8 | (t->code & 0xff)));
    parent_waiters_retry(t->tracer);
}

static void mark_ended(struct tracee *t, uint32_t cause, uint32_t code)
{
    drop_reply(t);
    t->state = TRACEE_ENDED;
    t->group = t->process->group;
    t->process = NULL;
    t->cause = cause;
    t->code = code;
    t->is_unreported = t->has_news = true;
}

static void tell_ends(void)
{
    for_each_tracee(t)
    {
        if (t->state != TRACEE_ENDED || !t->has_news)
            continue;
        t->has_news = false;
        tell_tracer(t);
    }
}

/* A process that traces its own threads waits for each by its id. */
static bool is_meant(const struct tracee *t, int64_t which)
{
    if (which > 0 || t->process == t->tracer)
        return t->id == which;
    if (which == -1)
        return true;
    const uint32_t group = t->process ? t->process->group : t->group;
    return group == (which ? -which : t->tracer->group);
}

err_t tracees_collect(const struct child *tracer, const struct process_wait_in *in, struct process_wait_out *out,
                      const struct child **process_out)
{
    struct tracee *found = NULL;
    err_t err = E_NO_CHILD;
    for_each_tracee(t)
    {
        if (t->tracer != tracer || !is_meant(t, in->which))
            continue;
        err = E_AGAIN;
        if (t->is_unreported && (!found || is_first(found->id)) &&
            (t->state == TRACEE_ENDED ? (in->options & WAIT_ENDED) != 0 : reply_wanted(t->reply)))
            found = t;
    }
    if (!found)
        return err;
    *out = (struct process_wait_out){.pid = found->id, .cause = found->cause, .code = found->code};
    *process_out = found->process;
    found->is_unreported = in->options & WAIT_KEEP;
    if (found->state == TRACEE_ENDED && !found->is_unreported)
        forget(found);
    return E_OK;
}

static bool is_traced_by_parent(const struct tracee *t)
{
    return is_first(t->id) && t->process->parent == t->tracer->pid && t->process->home == t->tracer->home;
}

bool tracees_stop_changed(const struct child *c)
{
    bool tells_parent = false;
    for_each_tracee(t)
    {
        if (t->process != c)
            continue;
        summon(t, 0);
        tells_parent |= is_traced_by_parent(t) && !host_control(c, t->id, HOST_FIND, 0, 0).err;
    }
    return tells_parent;
}

bool child_is_traced_by(const struct child *c, const struct child *tracer)
{
    for_each_tracee(t)
    {
        if (t->process == c && t->tracer == tracer)
            return true;
    }
    return false;
}

void tracees_process_ended(const struct child *c)
{
    breakpoints_process_ended(c);
    for_each_tracee(t)
    {
        if (t->tracer == c && t->process && (t->settings & TRACE_ENDS_WITH_TRACER))
            child_signal(t->process, SIGNAL_KILL, 0);
        if (t->tracer == c)
            release(t);
        else if (t->process == c && is_traced_by_parent(t) && !(t->tracer->child_options & CHILDREN_NO_ZOMBIES))
            forget(t);
        else if (t->process == c)
            mark_ended(t, c->cause, c->code);
    }
    tell_ends();
}

enum trace_part child_part_in_trace(const struct child *c)
{
    for_each_tracee(t)
    {
        if (t->process == c)
            return IS_TRACEE;
        if (t->tracer == c)
            return IS_TRACER;
    }
    return IS_UNINVOLVED;
}

/* ---- beginning a trace ---- */

static err_t add(struct child *tracer, struct child *c, uint32_t id, uint32_t settings, uint32_t requests)
{
    struct tracee *vacant = end;
    uint32_t of_user = 0;
    if (tracee_in(c, id))
        return E_NOT_PERMITTED;
    for (struct tracee *t = tracees; t < end; t++) {
        if (!t->tracer && vacant == end)
            vacant = t;
        if (t->tracer && t->tracer->user == tracer->user)
            of_user++;
    }
    if (vacant == tracees + TRACEES_MAX || of_user >= TRACEES_OF_USER_MAX || child_is_departing(c))
        return E_AGAIN;
    if (host_control(c, id, HOST_SUMMON, 0, 0).err)
        return E_NOT_FOUND;
    *vacant = (struct tracee){.tracer = tracer,
                              .process = c,
                              .id = is_first(id) ? child_pid_for(c, tracer) : id,
                              .settings = settings,
                              .mode = TRACE_RUN,
                              .requests = requests};
    if (vacant == end)
        end++;
    return E_OK;
}

static TRACING_HANDLER(attach)
{
    struct child *c;
    const err_t err = child_to_examine(r, in->thread, &c);
    const uint32_t requests = in->settings & TRACE_SEIZED ? 0 : TRACE_WANTS_STOP;
    if (err)
        return err;
    return add(examiner_calling(r), c, in->thread, in->settings, requests);
}

static TRACING_HANDLER(offer)
{
    struct child *c = examiner_calling(r), *parent = c ? child_by_pid(c, c->parent) : NULL;
    if (!parent || !child_program(parent).id || !child_has_rights_of(parent, c))
        return E_NOT_PERMITTED;
    return add(parent, c, in->thread, 0, 0);
}

static TRACING_HANDLER(follow)
{
    struct child *caller = examiner_calling(r), *c = caller, *parent = caller;
    if (caller && is_first(in->thread)) {
        c = child_by_pid(caller, in->thread);
        parent = c ? child_by_pid(c, c->parent) : NULL;
    }
    const struct tracee *creator = tracee_in(parent, in->creator);
    if (!c || !creator || (caller != c && caller != parent) || !child_has_rights_of(creator->tracer, c))
        return E_NOT_PERMITTED;
    if (c != parent && c->was_followed)
        return E_OK;
    const err_t err = add(creator->tracer, c, in->thread, creator->settings,
                          creator->settings & TRACE_SEIZED ? TRACE_WANTS_INTERRUPT : TRACE_WANTS_STOP);
    c->was_followed |= !err;
    return err;
}

/* ---- the tracee's calls ---- */

/* The thread that has called exec is now the first, and the others have ended. Returns the id that it had. */
static uint32_t finish_exec(struct child *c)
{
    struct tracee *survivor = tracee_in(c, c->exec_thread);
    const uint32_t former = survivor && survivor->state != TRACEE_NEW ? survivor->id : 0;
    c->exec_thread = 0;
    for_each_tracee(t)
    {
        if (t == survivor)
            t->id = child_pid_for(c, t->tracer);
        else if (t->process == c && is_first(t->id))
            forget(t);
        else if (t->process == c)
            mark_ended(t, EXIT_EXITED, 0);
    }
    tell_ends();
    return former;
}

static TRACING_HANDLER(check)
{
    struct child *c = examiner_calling(r);
    const uint32_t former = c && in->occasion == CHECK_AFTER_EXEC ? finish_exec(c) : 0;
    struct tracee *t = tracee_in(c, in->thread);
    if (!t)
        return E_NOT_FOUND;
    drop_reply(t);
    if (in->occasion == CHECK_BEFORE_EXEC)
        t->process->exec_thread = t->id;
    if (in->occasion == CHECK_AWAIT_NEWS && !t->has_news && t->state != TRACEE_NEW) {
        t->state = TRACEE_LISTENING;
        t->reply = request_keep(r);
        return REPLY_LATER;
    }
    *out = take_news(t);
    out->former = former;
    return E_OK;
}

/* The stop of a new tracee was meant for an earlier tracer. */
static TRACING_HANDLER(stop)
{
    struct tracee *t = tracee_in(examiner_calling(r), in->thread);
    if (!t || t->state != TRACEE_RUNNING)
        return E_NOT_FOUND;
    if (in->record_bytes > TRACING_RECORD_RECORD_MAX || in->code > UINT16_MAX)
        return E_INVALID;
    t->state = TRACEE_STOPPED;
    t->reply = request_keep(r);
    t->record = (struct process_span){in->record, in->record_bytes};
    t->requests &= ~in->answered;
    t->cause = CHANGE_STOPPED;
    t->code = in->code | CODE_TRACED;
    t->is_unreported = true;
    tell_tracer(t);
    return REPLY_LATER;
}

static TRACING_HANDLER(leave)
{
    struct tracee *t = tracee_in(examiner_calling(r), in->thread);
    if (!t)
        return E_NOT_FOUND;
    if (is_first(t->id) && t->tracer != t->process) {
        drop_reply(t);
        t->state = TRACEE_LEFT;
        child_signal(t->tracer, SIGNAL_CHLD, 0); /* it may be waiting for this thread to stop */
    } else {
        mark_ended(t, EXIT_EXITED, in->status & 0xff);
        tell_ends();
    }
    return E_OK;
}

/* ---- the tracer's calls ---- */

static err_t find_own(const struct request *r, uint32_t id, bool stopped, struct tracee **tracee_out)
{
    struct child *tracer = examiner_calling(r);
    for_each_tracee(t)
    {
        if (t->tracer != tracer || t->id != id || !t->process ||
            (stopped && (t->state != TRACEE_STOPPED || !reply_wanted(t->reply))))
            continue;
        *tracee_out = t;
        if (child_has_rights_of(tracer, t->process))
            return E_OK;
        release(t);
        parent_waiters_retry(tracer);
        return E_NOT_PERMITTED;
    }
    return E_NOT_FOUND;
}

static TRACING_HANDLER(record)
{
    static uint8_t record[TRACING_RECORD_RECORD_MAX];
    struct tracee *t;
    const err_t err = find_own(r, in->thread, true, &t);
    if (err)
        return err;
    *out = (struct tracing_record_out){.record = record, .record_length = (uint32_t)t->record.bytes};
    return child_read(t->process, t->record.address, record, t->record.bytes) ? E_OK : E_NOT_FOUND;
}

static TRACING_HANDLER(amend)
{
    struct tracee *t;
    TRY(find_own(r, in->thread, true, &t));
    if (in->record_length > t->record.bytes)
        return E_INVALID;
    return child_write(t->process, t->record.address, in->record, in->record_length, false) ? E_OK : E_NOT_FOUND;
}

static TRACING_HANDLER(configure)
{
    struct tracee *t;
    const err_t err = find_own(r, in->thread, true, &t);
    if (!err)
        t->settings = (t->settings & TRACE_SEIZED) | (in->settings & ~TRACE_SEIZED);
    return err;
}

static TRACING_HANDLER(resume)
{
    struct tracee *t;
    TRY(find_own(r, in->thread, true, &t));
    if (in->signal >= SIGNAL_COUNT || in->mode > TRACE_LISTEN)
        return E_IO;
    if (in->mode == TRACE_DETACH && (t->requests & TRACE_WANTS_STOP))
        child_signal(t->process, SIGNAL_STOP, 0);
    resume(t, in->mode, in->signal);
    if (in->mode == TRACE_DETACH) {
        forget(t);
        parent_waiters_retry(examiner_calling(r));
    }
    return E_OK;
}

static TRACING_HANDLER(interrupt)
{
    struct tracee *t;
    TRY(find_own(r, in->thread, false, &t));
    if (!(t->settings & TRACE_SEIZED))
        return E_IO;
    summon(t, TRACE_WANTS_INTERRUPT);
    return E_OK;
}

static TRACING_HANDLER(release)
{
    const struct child *c = examiner_calling(r);
    for_each_tracee(t)
    {
        if (t->tracer == c && t->process == c)
            release(t);
    }
    return E_OK;
}

/* ---- anybody's calls ---- */

static TRACING_HANDLER(thread)
{
    static char name[HOST_NAME_BYTES];
    const struct child *c = child_of_thread(r, in->pid), *viewer = child_calling(r);
    if (!c || (is_first(in->thread) && child_shown(r, in->thread) != c))
        return E_NOT_FOUND;
    const struct tracee *t = tracee_in(c, in->thread);
    const struct sys_result host = host_control(c, in->thread, HOST_FIND, 0, 0);
    *out = (struct tracing_thread_out){.process = child_pid_for(c, viewer), .name = name};
    if (!host.err && child_read(c, host.value, name, sizeof name))
        out->name_length = sizeof name;
    if (!t)
        return host.err ? E_NOT_FOUND : E_OK;
    out->tracer = child_pid_for(t->tracer, viewer);
    out->is_stopped = t->reply && reply_wanted(t->reply);
    out->has_ended = t->state == TRACEE_LEFT;
    return E_OK;
}

void tracees_continued(const struct child *c)
{
    for_each_tracee(t)
    {
        if (t->process == c && t->state != TRACEE_NEW)
            t->requests &= ~(uint32_t)TRACE_WANTS_STOP;
    }
}

static TRACING_HANDLER(signal)
{
    const struct child *c = child_shown(r, in->pid);
    if (in->number >= SIGNAL_COUNT || in->number == SIGNAL_CANCEL)
        return E_INVALID;
    if (!c)
        return E_NOT_FOUND;
    if (!caller_may_send(r, c, in->number))
        return E_NOT_PERMITTED;
    if (!in->number)
        return E_OK;
    if (child_is_departing(c))
        return E_AGAIN;
    struct tracee *t = tracee_in(c, in->thread);
    if (in->number == SIGNAL_STOP && t && t->tracer == examiner_calling(r)) {
        summon(t, TRACE_WANTS_STOP);
        return E_OK;
    }
    if (in->number == SIGNAL_CONT)
        tracees_continued(c);
    return host_control(c, in->thread, HOST_SIGNAL, in->number, in->detail).err;
}

const struct tracing_server tracing_handlers = {
    .open = serve_tracing_open,
    .read = serve_tracing_read,
    .write = serve_tracing_write,
    .attach = serve_tracing_attach,
    .offer = serve_tracing_offer,
    .follow = serve_tracing_follow,
    .check = serve_tracing_check,
    .stop = serve_tracing_stop,
    .leave = serve_tracing_leave,
    .record = serve_tracing_record,
    .amend = serve_tracing_amend,
    .configure = serve_tracing_configure,
    .resume = serve_tracing_resume,
    .interrupt = serve_tracing_interrupt,
    .release = serve_tracing_release,
    .thread = serve_tracing_thread,
    .signal = serve_tracing_signal,
};
