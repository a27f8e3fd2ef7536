/* The model of a job: three members on three nodes write one journal, and lose nodes at any moment.
 *
 * Each node has ranks that call the file server's core. The node with the request handlers has one more, the *caller*,
 * whose calls carry a member's mark. A loss can interrupt a write, a round, or the undo. The survivors run on for a
 * while, and are then killed with buffered writes and with a call in flight.
 *
 * The rules are those of a single task (test_undo_model.c), and these:
 *   - Whatever the members do to each other, the undo gives up only if a program outside the job has written.
 *   - Nothing of a killed member is in flight or buffered once its node has settled.
 *   - Members can reopen and lock their files between the undo's check and its changes. */
#include "model.h"

#include "files/contents/allocate.h"
#include "files/xattrs.h"
#include "journal/journal.h"
#include "quorum/lease.h"

#include <idl/recovery.h>
#include <os/syscall.h>

#define MEMBERS        3u
#define RANKS_PER_NODE 2u
#define RANKS          (MEMBERS * RANKS_PER_NODE)
#define OUTPUT         WORK "/output" /* which all have open, as for MPI-IO */
#define OUTPUT_BYTES   150000u
#define FOREIGN_BYTE   'F'

static enum { ONE_FILE, FEW_NAMES, ANYTHING, INTRUDED, WORKLOADS } workload;

static struct rank {
    uint32_t node;
    bool is_running, is_in_step;
    struct opener output, other; /* `file` is NULL unless it is open */
} ranks[RANKS + 2];
#define EACH_RANK(r) for (struct rank *r = ranks; r < ranks + RANKS + 2; r++)
static struct rank *const caller = &ranks[RANKS], *const intruder = &ranks[RANKS + 1];

static handle_t callers_output;
static uint64_t output_inode, checkpoint, journal;
static uint32_t allocation = 1, steps, commits_left;
static bool is_off[MEMBERS + 1];
static bool is_frozen, is_killed, is_being_read, has_loss, has_intruded;
static uint64_t resumes_at; /* the ranks compute until then */

static struct writer member(void)
{
    return (struct writer){TASK, journal | JOURNAL_OF_JOB, 0};
}

static struct origin origin(void)
{
    return (struct origin){.writer = member()};
}

static void must_work(const char *what, err_t err)
{
    if (err && !has_loss)
        fail("a member cannot %s: error %u", what, err);
}

/* ---- a rank's steps ---- */

static void write_fresh(struct opener *o, uint64_t offset)
{
    static const uint32_t limits[] = {10, 5000, 5000, 140000};
    const size_t count = 1 + below(limits[below(4)]);
    void *bytes = memset(allocate(count), fresh, count);
    must_work("write", opener_write(o, offset, (struct slice){bytes, count}, origin()));
    release(bytes);
}

static err_t lock_bytes(struct opener *o, uint8_t type, uint64_t first)
{
    struct range_lock lock = {.owner = o->id, .first = first, .last = first + 999, .type = type};
    if (type == FILE_LOCK_EXCLUSIVE)
        TRY(journal_lock(o->file->fs, member(), o->file->id));
    return opener_lock(o, &lock, LOCK_TRY, TASK);
}

static void change_contents(struct opener *o, bool may_shrink)
{
    const uint64_t choice = below(may_shrink ? 20 : 17);
    const uint64_t offset = below(below(2) ? 10000 : OUTPUT_BYTES);
    struct vfs_allocation hole = {ALLOCATE_PUNCH, offset, offset + 1 + below(100000)};
    if (choice < 12) {
        write_fresh(o, offset);
    } else if (choice < 16) {
        const err_t err = lock_bytes(o, FILE_LOCK_EXCLUSIVE, offset);
        if (err == E_AGAIN)
            return;
        must_work("lock", err);
        write_fresh(o, offset);
        if (below(4))
            must_work("unlock", lock_bytes(o, FILE_UNLOCKED, offset));
    } else if (choice < 17) {
        const struct file_attributes mode = {.mode = 0700 | (uint32_t)below(64)};
        must_work("chmod", opener_change(o, CHANGE_MODE, &mode, member(), NULL));
    } else if (choice < 19) {
        must_work("truncate", opener_truncate(o, pick_offset(), origin()));
    } else {
        must_work("punch", opener_allocate(o, &hole, origin()));
    }
    if (below(4))
        must_work("sync", opener_sync(o));
}

static void close_opener(struct opener *o)
{
    if (o->file)
        must_work("close", opener_close(o));
    *o = (struct opener){0};
}

static void pick_name(char path[PATH_BYTES])
{
    static const char *const directories[] = {"", "", "", "/d", "/d", "/e"};
    static const char *const names[] = {"a", "b", "c", "large", "sparse", "d", "e"};
    if (workload == FEW_NAMES)
        snprintf(path, PATH_BYTES, WORK "/%s", names[below(2)]);
    else
        snprintf(path, PATH_BYTES, WORK "%s/%s", directories[below(6)], names[below(7)]);
}

static err_t open_and_write(struct rank *r, const char *path)
{
    static const uint32_t flags[] = {OPEN_CREATE, OPEN_CREATE | OPEN_APPEND, OPEN_CREATE | OPEN_TRUNCATE, 0};
    struct opener o;
    close_opener(&r->other);
    TRY((opener_open)(on(r->node), &(struct caller){.writer = member()}, path, OPEN_WRITE | flags[below(4)], 0644,
                      NO_FENCE, &o));
    r->other = o;
    write_fresh(&r->other, below(3) ? FILE_OFFSET_OWN : pick_offset());
    return E_OK;
}

/* As a rank does that publishes a result. */
static err_t replace(struct rank *r, const char *path)
{
    char draft[PATH_BYTES];
    snprintf(draft, sizeof draft, WORK "/draft%u", (unsigned)(r - ranks));
    TRY(open_and_write(r, draft));
    return (path_rename)(on(r->node), &(struct caller){.writer = member()}, draft, path);
}

/* Another rank may have been faster, so each of these can fail. */
static void change_names(struct rank *r)
{
    char path[PATH_BYTES], to[PATH_BYTES], who[16];
    const struct caller c = {.writer = member()};
    struct fs *fs = on(r->node);
    const uint64_t choice = below(workload == FEW_NAMES ? 11 : 16);
    snprintf(who, sizeof who, "node %u", r->node);
    pick_name(path);
    pick_name(to);
    if (choice < 5)
        trace(who, "replace", path, "", replace(r, path));
    else if (choice < 7)
        trace(who, "write", path, "", open_and_write(r, path));
    else if (choice < 9)
        trace(who, "rename", path, to, (path_rename)(fs, &c, path, to));
    else if (choice < 10)
        trace(who, "unlink", path, "", (path_remove)(fs, &c, path, false));
    else if (choice < 11)
        trace(who, "link", path, to, (path_link)(fs, &c, path, to));
    else if (choice < 12)
        trace(who, "rmdir", path, "", (path_remove)(fs, &c, path, true));
    else if (choice < 13)
        trace(who, "mkdir", path, "", (path_create)(fs, &c, path, FILE_DIRECTORY, 0755, NO_BYTES, NULL));
    else if (r->other.file)
        change_contents(&r->other, true);
}

static void rank_step(struct rank *r)
{
    const struct caller c = {.writer = member()};
    if (workload == INTRUDED && below(3) == 0) { /* which claims the file, and may have to do that again */
        if ((path_rename)(on(r->node), &c, OUTPUT, OUTPUT "~") != E_OK)
            (void)(path_rename)(on(r->node), &c, OUTPUT "~", OUTPUT);
    } else if (workload == FEW_NAMES || (workload == ANYTHING && below(3))) {
        change_names(r);
    } else {
        change_contents(&r->output, workload != INTRUDED);
    }
}

/* One call at a time, since the kill can end any of them. */
static void caller_step(void)
{
    char path[PATH_BYTES];
    uint8_t bytes[100];
    const uint64_t choice = below(4);
    memset(bytes, fresh, sizeof bytes);
    snprintf(path, sizeof path, "/data" WORK "/made%u", (unsigned)below(1000));
    caller_mark = (struct task_mark){TASK + home - 1, member().journal, 0};
    err_t err;
    if (choice < 2)
        err = file_write(callers_output, NEVER, below(OUTPUT_BYTES - sizeof bytes), bytes, sizeof bytes, NULL);
    else if (choice < 3)
        err = file_sync(callers_output, NEVER);
    else
        err = names_mkdir(data, NEVER, 0755, path);
    must_work("call its server", err == E_EXISTS ? E_OK : err);
}

/* It appends beyond all that the members write. */
static void intruder_step(void)
{
    static uint64_t offset = 2ull * OUTPUT_BYTES;
    const uint8_t bytes[] = {FOREIGN_BYTE, FOREIGN_BYTE, FOREIGN_BYTE};
    if (has_intruded && below(4))
        return;
    has_intruded = true;
    offset += sizeof bytes;
    err_t err = opener_write(&intruder->output, offset, SLICE_OF(bytes), NO_ORIGIN);
    if (!err)
        err = opener_sync(&intruder->output);
    must_work("write beside another program", err);
}

static void run_rank(struct fs *unused, void *rank)
{
    struct rank *r = rank;
    for (uint32_t left = steps; !is_killed; pause_for(1 + below(below(4) ? NS_PER_MS : 50 * NS_PER_MS))) {
        if (is_frozen || host_now() < resumes_at || (!left && !resumes_at)) {
            pause_for(below(20 * NS_PER_MS));
            continue;
        }
        r->is_in_step = true;
        if (r == caller)
            caller_step();
        else if (r == intruder)
            intruder_step();
        else
            rank_step(r);
        r->is_in_step = false;
        if (left)
            left--;
    }
    r->is_running = false;
}

/* ---- losses ---- */

static void cut_power(uint32_t node)
{
    trace("world", "power cut", "", "", node);
    power_off(node);
    is_off[node] = has_loss = true;
    EACH_RANK (r)
        if (r->node == node)
            *r = (struct rank){0};
}

static void lose_nodes(void)
{
    const uint32_t victim = below(8) ? 1 + (uint32_t)below(MEMBERS) : 0;
    for (uint32_t node = 1; node <= MEMBERS; node++)
        if (!victim || node == victim)
            cut_power(node);
}

static void lose_nodes_soon(struct fs *unused)
{
    pause_for(below(below(2) ? NS_PER_S / 4 : 2 * NS_PER_S));
    while (is_being_read)
        pause_for(NS_PER_MS);
    lose_nodes();
}

static void restart_nodes(void)
{
    for (uint32_t node = 1; node <= MEMBERS; node++)
        if (is_off[node])
            power_on(node);
}

static bool is_any_in_step(void)
{
    EACH_RANK (r)
        if (r->is_in_step)
            return true;
    return false;
}

/* A node without the handlers does as recovery.settle does. */
static void settle(uint32_t node)
{
    if (node == home)
        (void)recovery_settle(data, NEVER, system_handle());
    if (node == home && caller->is_in_step)
        fail("a call of a killed member is in flight, although its node has settled");
    if (node != home)
        (void)files_commit_all(on(node), 0);
    if (on(node)->files->buffered_bytes)
        fail("node %u has buffered writes, although it has settled", node);
}

static void kill_survivors(void)
{
    is_killed = true;
    if (!is_off[home]) {
        if (caller->is_in_step)
            marked_caller_end();
        EACH_RANK (r)
            while (r != caller && r->node == home && r->is_in_step) { /* the handlers do not know these */
                pause_for(NS_PER_MS / 10);
            }
        settle(home);
    }
    EACH_RANK (r)
        while (r->is_running)
            pause_for(NS_PER_MS);
    for (uint32_t node = 1; node <= MEMBERS; node++)
        if (!is_off[node] && node != home)
            settle(node);
    EACH_RANK (r) {
        close_opener(&r->output);
        close_opener(&r->other);
    }
    if (!is_off[home] && callers_output)
        os_handle_close(callers_output);
    callers_output = HANDLE_NONE;
}

static void place_again(void)
{
    OK(lease_fence_others(on(home)));
    await_health(on(home)); /* which decides the changes that were in flight */
    if (is_off[home]) {
        home = home % MEMBERS + 1;
        server_start(home);
        act_as(OWNER_ADMIN);
    }
    memset(is_off, 0, sizeof is_off);
    journal = (uint64_t)++allocation << 32;
}

/* ---- rounds ---- */

static void commit_node(struct fs *fs)
{
    must_work("commit", files_commit_all(fs, workload == INTRUDED ? 0 : TASK));
    commits_left--;
}

static void start_mover(void (*what)(void), uint64_t next)
{
    mover_start(what, (struct undo_options){checkpoint, next, .members = MEMBERS});
}

/* Only a round that commits makes a checkpoint. The others leave just a journal. */
static void run_round(bool commits)
{
    start_mover(mover_creates, journal + 1);
    while (!undo.has_ended && !is_off[home])
        pause_for(NS_PER_MS);
    if (has_loss)
        return;
    CHECK_STRING(undo.reason, "");
    is_frozen = true;
    while (is_any_in_step() && !has_loss)
        pause_for(NS_PER_MS);
    commits_left = MEMBERS;
    for (uint32_t node = 1; node <= MEMBERS && !has_loss; node++)
        spawn(on(node), commit_node);
    while (commits_left && !has_loss)
        pause_for(NS_PER_MS);
    if (!has_loss)
        journal++;
    if (!has_loss && commits) {
        checkpoint = journal;
        fresh++;
        has_intruded = false;
        is_being_read = true;
        read_tree(&saved);
        is_being_read = false;
    }
    is_frozen = false;
}

/* ---- the job's life ---- */

static void open_output(struct rank *r, uint32_t node, uint64_t task)
{
    struct file *file;
    r->node = node;
    OK(file_acquire_id(on(node), output_inode, &file));
    r->output = opener_of_file(file, OPEN_WRITE, OWNER_ADMIN, task);
}

/* What the members do between undo_prepare() and undo_finish(). */
static void reopen_files(void)
{
    for (uint32_t i = 0; i < RANKS && !has_loss; i++) {
        struct range_lock lock = {.owner = 1 + i, .first = UINT32_MAX + i, .last = UINT32_MAX + i};
        lock.type = FILE_LOCK_EXCLUSIVE;
        open_output(&ranks[i], 1 + i % MEMBERS, TASK);
        OK(opener_lock(&ranks[i].output, &lock, LOCK_TRY, TASK));
    }
}

static void start_ranks(void)
{
    is_killed = has_loss = false;
    resumes_at = 0;
    steps = 1 + (uint32_t)below(below(2) ? 16 : 4);
    caller->node = home;
    OK(recovery_open(data, NEVER, output_inode, OWNER_ADMIN, OPEN_WRITE, 0, TASK, 0, system_handle(), &callers_output));
    if (workload == INTRUDED)
        open_output(intruder, 1 + (uint32_t)below(MEMBERS), 0);
    EACH_RANK (r) {
        r->is_running = r != intruder || workload == INTRUDED;
        if (r->is_running)
            host_spawn(on(r->node), run_rank, r);
    }
}

static void run_until_loss(void)
{
    start_ranks();
    spawn(NULL, lose_nodes_soon);
    while (!has_loss) {
        pause_for(below(NS_PER_S / 2));
        if (!has_loss && below(2))
            run_round(below(2));
    }
    if (below(2)) /* the survivors go on, while the lost node's changes are undecided */
        pause_for(below(NS_PER_S));
    resumes_at = host_now() + 10 * NS_PER_S;
    restart_nodes();
    pause_for(10 * NS_PER_S + below(NS_PER_S / 10));
    kill_survivors();
    place_again();
}

static void reopen_undisturbed(void)
{
    is_being_read = true;
    reopen_files();
    is_being_read = false;
}

/* The scheduler ends member 0's mover too, if its node has survived. */
static void interrupt_undo(void)
{
    pause_for(below(below(2) ? NS_PER_S : 4 * NS_PER_S));
    while (is_being_read)
        pause_for(NS_PER_MS);
    lose_nodes();
    restart_nodes();
    if (!is_off[home])
        mover_kill();
    pause_for(10 * NS_PER_S);
    kill_survivors();
    place_again();
}

static uint64_t count_foreign_bytes(void)
{
    struct array bytes = {0};
    uint64_t count = 0;
    if (read_file(elsewhere(), OUTPUT, &bytes) != E_OK)
        OK(read_file(elsewhere(), OUTPUT "~", &bytes));
    EACH (const uint8_t, byte, bytes) {
        if (*byte == FOREIGN_BYTE)
            count++;
    }
    array_free(&bytes);
    return count;
}

/* False: the attempt is lost. */
static bool recover(void)
{
    read_tree(&lost);
    const uint64_t foreign_bytes = count_foreign_bytes();
    after_check = reopen_undisturbed;
    for (;;) {
        has_loss = false;
        start_mover(mover_undoes, journal);
        if (below(3))
            break;
        interrupt_undo();
    }
    const char *reason = mover_await();
    trace("undo", "ended:", reason, undo.log, 0);
    read_tree(&now);
    if (reason[0] && (!undo.has_given_up || !has_intruded))
        fail("the undo has failed: %s", reason);
    if (reason[0]) {
        check_unchanged();
        return false;
    }
    touched[0] = (struct touched){output_inode, .is_written = true};
    touched_count = has_intruded ? 1 : 0;
    check_exact();
    if (count_foreign_bytes() != foreign_bytes)
        fail(OUTPUT " has lost what another program wrote");
    if (count_fresh_bytes(&now) < count_fresh_bytes(&lost))
        fail("the undo has deleted bytes of the job");
    return true;
}

/* The mover's calls have no mark. */
static void delay_some_calls(void)
{
    const bool is_members = caller_mark.task != 0;
    caller_mark = (struct task_mark){0};
    if (is_members && below(2))
        pause_for(below(20 * NS_PER_MS));
}

void run_job_model(void)
{
    struct file_attributes output;
    workload = below(WORKLOADS);
    before_serving = delay_some_calls;
    create_files();
    OK(write_file(on(1), OUTPUT, 0, (struct slice){memset(allocate(OUTPUT_BYTES), 'o', OUTPUT_BYTES), OUTPUT_BYTES}));
    OK(path_describe(on(1), OUTPUT, &output));
    output_inode = output.inode;
    run_round(true);
    reopen_files();
    for (uint32_t losses = 0; losses < 2; losses++) {
        run_until_loss();
        if (!recover())
            return;
        if (below(2))
            run_round(true);
    }
}
