/* The steps of saving a task:
 *
 *   1. A trial capture, without contents, finds what would refuse the checkpoint.
 *   2. While the task runs, an early copy stores its pages and files.
 *   3. The final capture reads everything but the private pages that have not changed since.
 *   4. The rest is written, while the task runs unless it is to leave.
 *
 * A direct move repeats steps 1 and 2 while that leaves less for step 3, and sends what the others write. It
 * throttles a task that changes its memory faster than that is sent (rounds.h).
 *
 * The members of a job take these steps together, and their final captures are one *cut*:
 *
 *   - BARRIER_COPIED precedes step 3, so that no member is frozen while another still copies.
 *   - BARRIER_FROZEN lies within step 3. What a member has sent is read before it, and what it has received after it,
 *     so each unread byte is in at least one image. A member that would have to run again now abandons the cut.
 *   - BARRIER_CAPTURED ends step 3, and commits the journal that all members get before they run again.
 *   - BARRIER_WRITTEN follows step 4. Member 0 then writes the manifest, and BARRIER_SAVED commits it.
 *
 * A capture freezes the tree, and takes each thread out of its wait so that it will repeat its system call. That is
 * invisible to the task, so it can be thawed at any step.
 *
 * Invariants:
 *   - The final capture, the task's clock, its output and the start of its next journal all belong to one freeze.
 *   - A task that is to leave stays frozen from then on. In particular it gets no slice, whose stop would end by
 * itself.
 *   - Only a direct move throttles the task.
 *
 * The kernel thaws a throttled task unless the mover keeps renewing its slices, so a mover that blocks or dies cannot
 * leave it throttled. */
#include <abi/file_ids.h>
#include <abi/roles.h>
#include <base/assert.h>
#include <errno.h>
#include <idl/capture.h>
#include <idl/control.h>
#include <idl/directory.h>
#include <idl/file.h>
#include <idl/names.h>
#include <idl/process.h>
#include <idl/scratch.h>
#include <idl/socket.h>
#include <idl/special.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "barriers.h"
#include "direct.h"
#include "rounds.h"
#include "streams.h"

#define TRYING_MS        5000u /* for a moment at which the task can be saved */
#define OBSTACLE_MS      1000u /* for an obstacle to go, such as a lock. A task that has to leave gets TRYING_MS */
#define CALL_MS          5000u /* for a call that a file server works on */
#define FOREIGN_CALL_MS  250u  /* for any other */
#define WORK_MS          20u
#define REST_MS          5u
#define SLICE_TRIES_MS   20u
#define PROCESS_OVERHEAD (128u << 10)

struct capture capture;

static struct process {
    handle_t handle;
    uint64_t serial, budget;
} *processes;
static size_t process_count;
static handle_t budget; /* of the whole task */
static jmp_buf next_try;
static uint64_t tries_end, obstacles_end, frozen_at; /* the ends are 0 outside a capture */
static uint32_t tries;
static bool is_frozen; /* for a capture, until somebody thaws it */
static bool is_in_cut; /* other members rely on this freeze */
static const struct throttle *throttle;
static uint64_t rested_at;

static void freeze(bool frozen)
{
    must(control_freeze(mover.control, DEADLINE_NEVER, frozen), "freeze the task");
    is_frozen = frozen;
    if (frozen)
        frozen_at = now_ns();
}

static uint64_t task_cpu_ns(void)
{
    return os_control(budget, OP_BUDGET_CPU, 0, 0, 0, 0).value;
}

/* The kernel ends both the slice and the stop after it, so a mover that blocks or dies leaves the task running. A slice
 * that other programs have taken is repeated, or the task would see two stops as one. */
static void give_slice(void)
{
    ASSERT(mover.stream && !capture.final);
    const uint64_t enough_ns = task_cpu_ns() + throttle->run_ns / 2, tries_until = os_deadline_ms(SLICE_TRIES_MS);
    do {
        const uint64_t end = now_ns() + throttle->run_ns;
        must(os_control(budget, OP_BUDGET_FREEZE, end, end + STOP_MAX_NS, 0, 0).err, "slow the task down");
        usleep((useconds_t)(throttle->run_ns / 1000));
    } while (task_cpu_ns() < enough_ns && now_ns() < tries_until);
    is_frozen = false;
    rested_at = now_ns();
}

/* The mover sleeps meanwhile, because the kernel prefers a new session, such as the mover's, to a task for seconds. */
void let_task_run(void)
{
    if (is_frozen)
        return;
    const uint64_t worked_ns = now_ns() - rested_at;
    if (throttle && worked_ns >= throttle->stop_ns) {
        give_slice();
    } else if (!throttle && worked_ns >= WORK_MS * 1000000ull) {
        usleep(REST_MS * 1000);
        rested_at = now_ns();
    }
}

static void forget_processes(void)
{
    while (process_count)
        os_handle_close(processes[--process_count].handle);
    map_clear(&capture.present);
}

static void forget_all(void)
{
    objects_clear();
    forget_processes();
    image_clear();
}

/* The task runs at full speed meanwhile, so that throttling does not make an obstacle last. */
static _Noreturn void retry_until(uint64_t end, uint32_t pause_ms, const char *reason)
{
    if (is_in_cut) /* the trial capture has found no lasting obstacle */
        fail(MOVER_UNSETTLED, "it %s", reason);
    if (now_ns() >= end)
        fail(MOVER_REFUSED, "it %s", reason);
    forget_all();
    freeze(false);
    usleep(1000 * (pause_ms + ++tries * 7 % 20)); /* a loop must not be met at the same point each time */
    longjmp(next_try, 1);
}

void try_again(const char *reason)
{
    retry_until(tries_end, 1, reason);
}

void refuse(const char *format, ...)
{
    char reason[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    retry_until(obstacles_end, 100, reason);
}

bool server_save(handle_t object, enum saved_kind what, uint64_t subject, uint64_t index, struct answer *out)
{
    char refusal[CAPTURE_SAVE_REFUSAL_MAX + 1] = "";
    out->related = HANDLE_NONE;
    const err_t err = capture_save(object, DEADLINE_NEVER, what, subject, index, mover.authority, &out->next, refusal,
                                   out->record, sizeof out->record, &out->bytes, &out->related);
    if (err == E_AGAIN)
        try_again("is starting or stopping a process");
    if (err == E_BAD_SYSCALL || refusal[0])
        refuse("%s", refusal[0] ? refusal : "has a handle of a kind that cannot be saved");
    must(err == E_NOT_FOUND ? E_OK : err, "ask a server about the task");
    return !err;
}

/* ---- the tree ---- */

static void find_processes_of(handle_t member_budget, uint64_t serial)
{
    for (uint64_t n = 0;; n++) {
        struct captured_process p = {0};
        const struct sys_result found = os_control(member_budget, OP_BUDGET_PROCESS, n, 0, 0, 0);
        if (found.err == E_NOT_FOUND || found.err == E_GONE)
            return;
        must(found.err, "list the task's processes");
        if (kernel(OP_CAPTURE_PROCESS, found.value, (uint64_t)&p, 0, 0).err || p.ended) {
            os_handle_close((handle_t)found.value);
            continue;
        }
        processes = resize(processes, (process_count + 1) * sizeof *processes);
        processes[process_count++] = (struct process){(handle_t)found.value, p.serial, serial};
        map_set(&capture.present, p.serial, 0, OBJECT_PROCESS);
        map_set(&capture.present, (uint32_t)p.serial, OBJECT_PROCESS, true);
    }
}

/* False: the process server has yet to learn of a process's end, or there are Budgets that it does not know. */
static bool find_processes(void)
{
    bool known = true;
    uint64_t children = 0, members = 0;
    forget_processes();
    image_clear();
    for (struct answer a = {0}; server_save(mover.control, SAVED_MEMBER, 0, a.next, &a);) {
        const struct saved_member *m = (const void *)a.record;
        struct handle_info info = {0};
        struct budget_info usage = {0};
        if (a.related) {
            os_handle_info(a.related, &info);
            os_control(a.related, OP_BUDGET_INFO, (uint64_t)&usage, 0, 0, 0);
            find_processes_of(a.related, info.serial);
            map_set(&capture.present, info.serial, 0, OBJECT_BUDGET);
        }
        children += usage.children;
        if (a.related && !m->is_first)
            members++;
        known &= !m->process || map_get(&capture.present, m->process, OBJECT_PROCESS);
        IMAGE_ADD(RECORD_MEMBER, info.serial, m);
        if (m->is_first && !budget)
            budget = a.related;
        else if (a.related)
            os_handle_close(a.related);
    }
    return known && children == members;
}

static bool waits_for_disk(void)
{
    bool is_waiting;
    must(scratch_waits(server_for(TO_NAMES, OWNER_ADMIN), DEADLINE_NEVER, mover.task, &is_waiting),
         "read the task's state");
    return is_waiting;
}

/* These servers have one thread, and have done nothing for such a call while it waits. */
static bool is_repeatable(enum server_kind server, uint32_t op)
{
    const bool moves_bytes =
        op == FILE_OP_READ || op == FILE_OP_READ_BULK || op == FILE_OP_WRITE || op == FILE_OP_WRITE_BULK;
    if (server == TO_PROCESSES)
        return op == PROCESS_OP_WAIT || op == PROCESS_OP_COLLECT || op == CONTROL_OP_WAIT || op == CONTROL_OP_OUTCOME;
    if (server == TO_NET)
        return moves_bytes || op == SOCKET_OP_ACCEPT || op == SOCKET_OP_ACCEPT_FROM || op == SOCKET_OP_RECEIVE_FROM ||
               (op >= SOCKET_OP_SEND && op <= SOCKET_OP_RECEIVE_BULK) || op == SOCKET_OP_SEND_SIGNED ||
               op == SOCKET_OP_RECEIVE_SIGNED;
    if (server == TO_NAMES)
        return (moves_bytes && !waits_for_disk()) || op == NAMES_OP_OPEN || op == DIRECTORY_OP_OPEN_AT ||
               op == SPECIAL_OP_OPEN || op == FILE_OP_LOCK;
    return (server == TO_OUTPUT || server == TO_TERMINALS) && moves_bytes;
}

static const char *describe_wait(enum server_kind server, uint32_t op)
{
    if (op == FILE_OP_LOCK)
        return "waits for a lock on a file";
    if (server == TO_NET)
        return "waits for a connection or for a name lookup";
    return "waits for the cluster service, or for another server that cannot be interrupted";
}

/* An open that carries its process's ids is still an open. */
static uint32_t plain_op(uint32_t op)
{
    const uint32_t plain = op & ~FILE_IDS_OP;
    return plain == NAMES_OP_OPEN || plain == DIRECTORY_OP_OPEN_AT ? plain : op;
}

static bool calls_nfs(handle_t process, const struct captured_thread *t, enum server_kind server)
{
    struct captured_handle h;
    if (!t->callee || server != SERVERS)
        return false;
    const struct sys_result copy =
        kernel(OP_CAPTURE_HANDLE, process, t->registers.rdi % (1u << HANDLE_INDEX_BITS), (uint64_t)&h, true);
    if (copy.err)
        return false;
    const bool is_nfs = nfs_serves((handle_t)copy.value);
    os_handle_close((handle_t)copy.value);
    return is_nfs;
}

/* NULL: the thread has stopped. Otherwise what it does, if that has taken too long. */
static const char *stop_thread(handle_t process, uint64_t n, const struct captured_thread *t)
{
    struct handle_info output = {0};
    const uint64_t waited_ms = (now_ns() - frozen_at) / 1000000;
    const uint32_t op = plain_op(TAG_OP(t->registers.rsi));
    if (t->position == THREAD_IS_NEW || t->position == THREAD_IS_PARKED)
        return NULL;
    os_handle_info(server_for(TO_OUTPUT, 0), &output);
    const enum server_kind server = t->callee ? server_of(t->callee, output.badge) : SERVERS;
    if (t->position == THREAD_IS_WAITING || is_repeatable(server, op))
        (void)kernel(OP_CAPTURE_REWIND, process, n, 0, 0);
    else if (waited_ms > FOREIGN_CALL_MS && op != FILE_OP_LOCK && calls_nfs(process, t, server))
        return waited_ms > CALL_MS ? "waits for an NFS server" : "";
    else if (t->callee && (server > TO_PROCESSES || server == TO_NET || op == FILE_OP_LOCK) &&
             waited_ms > FOREIGN_CALL_MS)
        return describe_wait(server, op);
    return waited_ms > CALL_MS ? "has a thread that does not stop; is /data unavailable?" : "";
}

static bool stop_threads(void)
{
    bool stopped = true;
    for (const struct process *p = processes; p < processes + process_count; p++) {
        struct captured_thread t;
        err_t err;
        for (uint64_t n = 0;; n++) {
            err = kernel(OP_CAPTURE_THREAD, p->handle, n, (uint64_t)&t, 0).err;
            if (err)
                break;
            const char *obstacle = stop_thread(p->handle, n, &t);
            if (obstacle && obstacle[0])
                refuse("%s", obstacle);
            stopped &= !obstacle;
        }
        stopped &= err == E_NOT_FOUND;
    }
    return stopped;
}

/* The last call of a thread may have added a process, so the tree is listed again once all have stopped. */
static void stop_tree(void)
{
    freeze(true);
    for (uint32_t rounds = 0, quiet = 0; quiet < 2; rounds++) {
        const bool known = find_processes(), stopped = stop_threads();
        quiet = known && stopped ? quiet + 1 : 0;
        if (!known && stopped && now_ns() - frozen_at > FOREIGN_CALL_MS * 1000000ull)
            try_again("has Budgets of its own");
        if (!quiet && now_ns() - frozen_at > 2 * CALL_MS * 1000000ull)
            refuse("has a process that does not end");
        if (!quiet)
            usleep(rounds < 8 ? 100 : 2000);
    }
}

/* ---- capturing ---- */

/* Pages that processes share since a fork are restored for each. */
static void check_size(uint64_t pages)
{
    struct budget_info info = {0};
    os_control(budget, OP_BUDGET_INFO, (uint64_t)&info, 0, 0, 0);
    if (process_count > 1 && pages * PAGE_BYTES + process_count * PROCESS_OVERHEAD > info.limit_bytes)
        refuse("would exceed its memory limit, since its processes share no pages after a restore");
}

static void note_moment(void)
{
    struct task_mark mark;
    struct answer output;
    ASSERT(is_frozen && capture.final);
    must(kernel(OP_CAPTURE_MARK, budget, (uint64_t)&mark, false, 0).err, "read the task's clock");
    (void)server_save(server_for(TO_OUTPUT, 0), SAVED_OUTPUT, 0, 0, &output);
    mover.header.output_bytes = output.next;
    mover.header.monotonic_ns = now_ns() + (uint64_t)mark.clock_offset_ns;
    mover.header.realtime_ns = os_clock(CLOCK_ID_REALTIME_NS);
    data_files_commit();
    const uint64_t journal = mover.journaled ? mover.number : 0;
    mark.journal = journal_mark(journal);
    mover.has_given_journal = true;
    barrier_pass(BARRIER_CAPTURED, connections_checksum());
    must(kernel(OP_CAPTURE_MARK, budget, (uint64_t)&mark, true, 0).err, "begin a journal");
    data_files_begin_journal(journal);
}

static void enter_cut(void)
{
    is_in_cut = true;
    connections_save_senders();
    barrier_pass(BARRIER_FROZEN, 0);
    IMAGE_ADD(RECORD_ALLOCATION, 0, &mover.allocation);
}

/* Leaves the tree frozen. */
static void capture_tree(bool final)
{
    capture.final = final;
    tries_end = os_deadline_ms(TRYING_MS);
    obstacles_end = mover.force ? tries_end : os_deadline_ms(OBSTACLE_MS);
    setjmp(next_try);
    stop_tree();
    if (capture.final && mover.stays_frozen)
        must(server_load(mover.control, SAVED_DEPARTURE, 0, NULL, 0, HANDLE_NONE, NULL, NULL),
             "close the task to signals");
    for (size_t i = 0; i < process_count; i++)
        process_save(processes[i].handle, processes[i].budget);
    if (capture.final && mover.members)
        enter_cut();
    data_files_forget();
    nfs_files_begin();
    endpoints_save();
    nodes_save(true, capture.final);
    for (size_t i = 0; i < process_count; i++)
        watches_save(processes[i].handle);
    uint64_t pages = objects_save();
    tries_end = obstacles_end = 0;
    for (size_t i = 0; capture.final && i < process_count; i++)
        pages += pages_save_process(processes[i].handle, processes[i].serial);
    check_size(pages);
}

/* Copies of open files would keep them open after the task has closed them. */
static void thaw(void)
{
    EACH_OBJECT (o) {
        if (o->info.type != OBJECT_MEMORY && o->copy)
            os_handle_close(o->copy);
        if (o->info.type != OBJECT_MEMORY)
            o->copy = HANDLE_NONE;
    }
    if (throttle)
        give_slice();
    else
        freeze(false);
}

static void copy_early(void)
{
    ASSERT(!is_frozen && !capture.final);
    EACH_OBJECT (o)
        if (o->info.type == OBJECT_MEMORY && o->role == MEMORY_OWN && o->copy)
            pages_save_memory(o->copy, 0, o->info.memory.bytes, o->id);
    if (mover.stays_frozen)
        objects_save_fixed();
    objects_clear();
    nodes_save(false, true);
    for (const struct process *p = processes; p < processes + process_count; p++)
        pages_save_process(p->handle, p->serial);
    pages_save_settled();
    forget_all();
}

/* Without a base or a journal, whatever the directory has is left from another attempt. Members leave that to
 * the collection, since they use each other's directories. */
static void prepare_files(void)
{
    char directory[STORE_PATH_MAX];
    struct task_mark mark;
    must(kernel(OP_CAPTURE_MARK, budget, (uint64_t)&mark, false, 0).err, "read the task's journal");
    checkpoint_path(mover.task, 0, NULL, directory);
    int error = 0;
    if (!mover.base && !mark.journal && !mover.members)
        error = store_remove_tree(directory);
    if (error)
        fail_with_errno(error, "remove old checkpoints");
    mover.has_files = true;
    if (mover.journaled)
        journal_create(mover.number, 0);
    data_files_hold();
}

static void send_more_rounds(struct rounds *rounds)
{
    for (;;) {
        const uint64_t bytes = send_end_round();
        if (!rounds_continue(rounds, bytes, stream_take_sending_ns()))
            break;
        if (!throttle && rounds->level)
            os_log("mover: throttling a task that changes its memory faster than it is sent");
        throttle = rounds_throttle(rounds);
        capture_tree(false);
        thaw();
        copy_early();
    }
    if (throttle)
        give_slice(); /* or the last stop would add to the pause */
}

static void send_rest(const struct rounds *rounds)
{
    const unsigned long long kib = send_finish() >> 10;
    os_log("mover: sent a task in %u rounds at throttle level %u, and %llu KiB in its pause", rounds->count,
           rounds->level, kib);
}

static void commit_cut(void)
{
    barrier_pass(BARRIER_WRITTEN, 0);
    if (mover.task == task_first_member(mover.task))
        manifest_write();
    barrier_pass(BARRIER_SAVED, 0);
}

void task_save(uint64_t ran_ms)
{
    const uint64_t began = now_ns();
    struct rounds rounds = {0};
    capture_tree(false);
    thaw();
    nfs_files_try();
    prepare_files();
    pages_begin_saving();
    copy_early();
    if (mover.stream)
        send_more_rounds(&rounds);
    pack_hold(!mover.stays_frozen);
    barrier_pass(BARRIER_COPIED, 0);
    capture_tree(true);
    note_moment();
    barrier_pass(BARRIER_NONE, 0);
    mover.header.ran_ms = ran_ms + (frozen_at - began) / 1000000;
    mover.header.cpu_features = (uint32_t)checkpoint_cpu_features();
    if (!mover.stays_frozen)
        thaw();
    pack_hold(false);
    objects_save_fixed();
    objects_clear();
    ASSERT(is_frozen == mover.stays_frozen);
    if (mover.stream) {
        send_rest(&rounds);
    } else {
        pack_finish();
        image_write();
    }
    if (mover.members)
        commit_cut();
}
