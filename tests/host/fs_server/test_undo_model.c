/* Seeded file operations by a task and by other programs, with a power cut at any moment, also during the undo.
 *
 *     test_undo_model [--seed FIRST] [--seeds COUNT] [--task | --job] [--stop] [--trace]
 *
 * Each seed runs this model of a task, and that of a job (job_model.c). A watched task has its start as its checkpoint.
 *
 * Each byte tells who wrote it, and after which checkpoint. The file system is compared with what it was at the
 * checkpoint and at the loss:
 *   - An undo that gives up has changed nothing. It gives up only if others have touched the task's files.
 *   - Otherwise all that only the task has touched is as at the checkpoint, and nothing that it wrote since is in
 * place.
 *   - A file that another program has open for writing, or has locked, stays as it is.
 *   - It gives up if another program has taken an older name from a file with the task's bytes.
 *   - Every write and every name of another program survives, and no byte of the task is deleted. */
#include "model.h"

#include "quorum/lease.h"

#include <abi/xattr.h>
#include <idl/directory.h>
#include <idl/recovery.h>
#include <os/syscall.h>

#define OPEN_FILES 3u

static enum { ALONE, BESIDE, SHARING } company;
static uint64_t checkpoint, journal;
static uint32_t allocation = 1;
static handle_t open_files[OPEN_FILES];
static char last_path[PATH_BYTES] = "/data" WORK "/a"; /* that the task has used */
static bool has_linked;                                /* the task, since its checkpoint */
static bool is_watched, is_running, others_run, has_others_stopped;

static bool has_taken_written_file;

/* ---- operations ---- */

/* Mostly one that exists, or else one whose directory does. */
static void pick_path(char path[PATH_BYTES], bool exists)
{
    static const char *const directories[] = {"", "", "", "/d", "/d", "/e", "/d/e"};
    static const char *const names[] = {"a", "b", "c", "large", "sparse", "d", "e"};
    struct file_attributes a = {0};
    for (int tries = 0; tries < 5 && (exists ? !a.kind : a.kind != FILE_DIRECTORY); tries++) {
        const int used = snprintf(path, PATH_BYTES, "/data" WORK "%s", directories[below(7)]);
        if (!exists && path_describe(on(home), path + strlen("/data"), &a) != E_OK)
            a.kind = 0;
        snprintf(path + used, PATH_BYTES - used, "/%s", names[below(below(2) ? 5 : 7)]);
        if (exists && path_describe(on(home), path + strlen("/data"), &a) != E_OK)
            a.kind = 0;
    }
}

static void task_write(handle_t file, uint64_t offset)
{
    uint8_t bytes[FILE_WRITE_DATA_MAX];
    memset(bytes, fresh, sizeof bytes);
    const uint32_t count = below(4) ? 1 + (uint32_t)below(sizeof bytes) : sizeof bytes;
    for (uint64_t left = count == sizeof bytes ? below(40) + 1 : 1; left; left--) {
        OK(file_write(file, NEVER, offset, bytes, count, NULL));
        offset += offset == FILE_OFFSET_OWN ? 0 : count;
    }
}

static err_t task_open(const char *path)
{
    static const uint32_t flags[] = {OPEN_CREATE, OPEN_CREATE | OPEN_APPEND, OPEN_CREATE | OPEN_TRUNCATE, 0};
    handle_t *file = &open_files[below(OPEN_FILES)];
    if (*file)
        os_handle_close(*file);
    *file = HANDLE_NONE;
    TRY(names_open(data, NEVER, OPEN_WRITE | flags[below(4)], 0644, path, file, NULL, NULL));
    task_write(*file, below(3) ? FILE_OFFSET_OWN : pick_offset());
    if (below(2))
        return file_sync(*file, NEVER);
    return E_OK;
}

static err_t task_mark_file(const char *path)
{
    char argument[] = "user.a\0x", answer;
    handle_t file;
    argument[sizeof "user.a"] = (char)below(100);
    TRY(names_open(data, NEVER, OPEN_NAME_ONLY, 0, path, &file, NULL, NULL));
    const err_t err = file_xattr(file, NEVER, below(4) ? XATTR_ACTION_SET : XATTR_ACTION_REMOVE, argument,
                                 sizeof argument, &answer, 0, NULL);
    os_handle_close(file);
    return err;
}

static err_t task_link_unnamed(const char *to)
{
    handle_t file;
    OK(names_open(data, NEVER, OPEN_UNNAMED | OPEN_WRITE, 0644, "/data" WORK, &file, NULL, NULL));
    task_write(file, 0);
    const err_t err = directory_link_file(data, NEVER, to, file, data);
    os_handle_close(file);
    return err;
}

static void task_step(void)
{
    char path[PATH_BYTES], to[PATH_BYTES];
    const handle_t file = open_files[below(OPEN_FILES)];
    const uint64_t choice = below(24);
    pick_path(path, choice != 16 && choice != 19 && (choice >= 6 || below(2)));
    pick_path(to, false);
    has_linked |= choice == 17;
    if (choice < 6 || (choice >= 9 && choice < 13))
        memcpy(last_path, choice < 6 ? path : to, PATH_BYTES);
    if (choice < 6)
        trace("task", "write", path, "", task_open(path));
    else if (choice < 8 && file)
        task_write(file, below(2) ? FILE_OFFSET_OWN : pick_offset());
    else if (choice < 9 && file)
        OK(file_truncate(file, NEVER, pick_offset()));
    else if (choice < 13)
        trace("task", "rename", path, to, names_rename(data, NEVER, path, to));
    else if (choice < 15)
        trace("task", "unlink", path, "", names_unlink(data, NEVER, false, path));
    else if (choice < 16)
        trace("task", "rmdir", path, "", names_unlink(data, NEVER, true, path));
    else if (choice < 17)
        trace("task", "mkdir", path, "", names_mkdir(data, NEVER, 0755, path));
    else if (choice < 18)
        trace("task", "link", path, to, names_link(data, NEVER, path, to));
    else if (choice < 19)
        trace("task", "chmod", path, "",
              names_change(data, NEVER, CHANGE_MODE, 0700 | (uint32_t)below(64), 0, 0, 0, 0, path));
    else if (choice < 20)
        trace("task", "symlink", path, "", names_symlink(data, NEVER, "target", path));
    else if (choice < 21)
        trace("task", "link unnamed", to, "", task_link_unnamed(to));
    else if (choice < 23 && file)
        OK(file_allocate(file, NEVER, below(3) ? ALLOCATE_PUNCH : ALLOCATE_GROW, pick_offset(), 1 + below(200000),
                         NULL));
    else
        trace("task", "setxattr", path, "", task_mark_file(path));
}

static struct touched *note_touch(const char *path)
{
    struct file_attributes n;
    OK(path_describe(elsewhere(), path, &n));
    struct touched *t = touch_of(n.inode);
    if (!t) {
        EXPECT(touched_count < ITEMS);
        *(t = &touched[touched_count++]) = (struct touched){.inode = n.inode};
    }
    return t;
}

static uint64_t directory_of(const char *path)
{
    char parent[PATH_BYTES];
    struct file_attributes directory;
    snprintf(parent, sizeof parent, "%.*s", (int)(strrchr(path, '/') - path), path);
    OK(path_describe(elsewhere(), parent, &directory));
    return directory.inode;
}

static bool is_older_name(const char *path)
{
    return named(&saved, directory_of(path), strrchr(path, '/') + 1, note_touch(path)->inode);
}

static struct touched *note_place(const char *path)
{
    struct touched *t = note_touch(path);
    t->directory = directory_of(path);
    snprintf(t->name, sizeof t->name, "%s", strrchr(path, '/') + 1);
    return t;
}

static void note_name(const char *path)
{
    note_place(path)->is_moved = true;
}

static err_t other_write(struct fs *fs, const char *path)
{
    struct file_attributes a;
    const bool is_new = path_describe(fs, path, &a) == E_NO_ENTRY;
    const uint32_t flags[] = {OPEN_APPEND, OPEN_APPEND, OPEN_TRUNCATE, 0};
    const uint8_t letters[] = {'a' + below(26), 'a' + below(26), 'a' + below(26)};
    TRY(write_file(fs, path, flags[below(4)], SLICE_OF(letters)));
    if (is_new)
        note_name(path);
    struct touched *t = note_place(path);
    struct item written;
    read_item(path, &written);
    t->is_written = true;
    t->sum = written.sum;
    return E_OK;
}

/* As `sed -i` or a rotation does, which may leave a copy of those bytes. */
static bool takes_written_file(const char *path)
{
    struct item n;
    read_item(path, &n);
    return n.fresh_bytes && is_older_name(path) && !has_linked;
}

/* Between two steps of the task, on its files and sometimes on its node. */
static void other_step(void)
{
    char whole[PATH_BYTES], whole_to[PATH_BYTES];
    const char *path = whole + strlen("/data"), *to = whole_to + strlen("/data");
    struct fs *fs = below(2) ? on(home) : elsewhere();
    struct file_attributes a;
    const uint64_t choice = below(8);
    err_t err;
    pick_path(whole, choice > 4 || below(2));
    pick_path(whole_to, false);
    if (below(3) == 0)
        memcpy(whole, last_path, PATH_BYTES);
    const bool exists = path_describe(fs, path, &a) == E_OK;
    const bool is_written = exists && choice >= 5 && takes_written_file(path);
    if (choice < 4) {
        trace("other", "write", path, "", other_write(fs, path));
    } else if (choice < 5) {
        err = make_directory(fs, path);
        if (!err)
            note_name(path);
        trace("other", "mkdir", path, "", err);
    } else if (choice < 6 && exists) {
        const bool is_older = is_older_name(path);
        struct touched *t = note_touch(path);
        err = path_remove(fs, path, a.kind == FILE_DIRECTORY);
        t->is_moved |= !err;
        t->has_lost_older_name |= !err && is_older;
        has_taken_written_file |= !err && is_written;
        trace("other", "remove", path, "", err);
    } else if (exists && path_describe(fs, to, &a) == E_NO_ENTRY) {
        const bool is_older = is_older_name(path);
        err = path_rename(fs, path, to);
        if (!err) {
            note_name(to);
            note_touch(to)->has_lost_older_name |= is_older;
            has_taken_written_file |= is_written;
        }
        trace("other", "rename", path, to, err);
    }
}

/* All the time, on names of its own in the task's main directory. */
static void neighbour(struct fs *unused)
{
    for (char path[PATH_BYTES]; others_run; pause_for(below(20 * NS_PER_MS))) {
        snprintf(path, sizeof path, WORK "/other%u", (unsigned)below(6));
        if (below(3))
            OK(other_write(elsewhere(), path));
        else if (path_describe(elsewhere(), path, &(struct file_attributes){0}) == E_OK) {
            note_touch(path)->has_lost_older_name = true;
            OK(path_remove(elsewhere(), path, false));
        }
    }
    has_others_stopped = true;
}

/* ---- the task's life ---- */

static void begin_journal(void)
{
    if (is_watched) {
        journal = (uint64_t)allocation << 32 | JOURNAL_OF_WATCHED;
        OK(recovery_begin(data, NEVER, TASK, journal, 1, system_handle()));
    } else {
        mover_start(mover_creates, (struct undo_options){.next = ++journal});
        CHECK_STRING(mover_await(), "");
    }
    caller_mark = (struct task_mark){TASK, journal, 0};
}

static void take_checkpoint(void)
{
    OK(files_commit_all(on(home), TASK));
    begin_journal();
    checkpoint = journal;
    fresh++;
    touched_count = 0;
    has_taken_written_file = has_linked = false;
    read_tree(&saved);
}

static void task(struct fs *unused)
{
    for (uint64_t steps = 1 + below(below(2) ? 40 : 8); steps; steps--) {
        task_step();
        if (company == SHARING && below(5) == 0)
            other_step();
        if (!is_watched && below(30) == 0) { /* a checkpoint that is never completed, or is damaged */
            OK(files_commit_all(on(home), TASK));
            begin_journal();
        }
        if (below(10) == 0)
            pause_for(below(2 * NS_PER_S));
    }
    is_running = false;
}

static void lose_node(void)
{
    const uint32_t old = home;
    trace("world", "power cut", "", "", old);
    power_off(old);
    power_on(old);
    home = old % 3 + 1;
    memset(open_files, 0, sizeof open_files);
    pause_for(10 * NS_PER_S);
    OK(lease_fence_others(on(home)));
    await_health(on(home)); /* which decides the changes that were in flight */
    server_start(home);
    act_as(OWNER_ADMIN);
    journal = (uint64_t)++allocation << 32;
}

static void run_until_loss(void)
{
    is_running = true;
    others_run = company == BESIDE;
    has_others_stopped = !others_run;
    if (others_run)
        spawn(NULL, neighbour);
    spawn(on(home), task);
    /* Others' steps are not cut in half, or the model would not know their outcome. */
    uint64_t cut_at = DEADLINE_NEVER;
    if (company != SHARING)
        cut_at = host_now() + below(below(2) ? NS_PER_S / 4 : 3 * NS_PER_S);
    while (is_running && host_now() < cut_at)
        pause_for(smaller(cut_at - host_now(), NS_PER_MS));
    end_tasks_of(on(home));
    others_run = false;
    power_off(home);
    while (!has_others_stopped)
        pause_for(NS_PER_MS);
    lose_node();
}

/* ---- the rules ---- */

static void check_others(void)
{
    for (const struct touched *t = touched; t < touched + touched_count; t++) {
        const struct item *before = in_place(&lost, t->inode), *after = in_place(&now, t->inode);
        if (before && t->is_written && (!after || (after->sum != t->sum && after->sum != before->sum)))
            fail("%s has lost what another program wrote", before->path);
        if (named(&lost, t->directory, t->name, t->inode) && !named(&now, t->directory, t->name, t->inode))
            fail("%s has lost the name by which another program knows it", before->path);
    }
}

/* Returns a file that another program now has open for writing or has locked, or NULL. */
static const struct item *hold_a_file(struct opener *holder)
{
    const struct item *n = &lost.at[below(lost.count + 1)];
    const bool locks = below(2);
    if (company != SHARING || below(3) || n == lost.at + lost.count || n->is_kept || n->kind != FILE_REGULAR)
        return NULL;
    OK(opener_open(below(2) ? on(home) : elsewhere(), n->path, locks ? OPEN_READ : OPEN_WRITE, 0, NO_FENCE, holder));
    err_t err = E_OK;
    if (locks)
        err = lock_whole(holder, FILE_LOCK_SHARED, LOCK_TRY);
    trace("other", locks ? "lock" : "open", n->path, "", err);
    return n;
}

/* False: the attempt is lost. */
static bool recover(void)
{
    struct undo_options options = {checkpoint, journal, .has_reached_outside = below(12) == 0};
    bool was_interrupted = false;
    struct opener holder;
    read_tree(&lost);
    const struct item *held = hold_a_file(&holder);
    mover_start(is_watched ? mover_undoes_attempt : mover_undoes, options);
    while (!held && below(3) == 0) {
        pause_for(below(below(2) ? NS_PER_S : 4 * NS_PER_S));
        was_interrupted = true;
        lose_node();
        options.next = journal;
        mover_start(is_watched ? mover_undoes_attempt : mover_undoes, options);
    }
    const char *reason = mover_await();
    trace("undo", "ended:", reason, undo.log, 0);
    read_tree(&now);
    if (reason[0] && (!undo.has_given_up || (company != SHARING && !options.has_reached_outside)))
        fail("the undo has failed: %s", reason);
    if (reason[0] || options.has_reached_outside)
        check_unchanged();
    if (reason[0])
        return false;
    if (held && !is_alike(held, named(&now, held->directory, held->name, held->inode)))
        fail("%s was taken back, although another program uses it", held->path);
    if (held)
        OK(opener_close(&holder));
    if (has_taken_written_file)
        fail("the task continues, although another program has taken a file that it wrote");
    check_exact();
    check_others();
    if (count_fresh_bytes(&now) < count_fresh_bytes(&lost))
        fail("the undo has deleted bytes of the task");
    if (now.count > lost.count && !was_interrupted && !strstr(undo.log, "/data/.jobs/undone/") &&
        count_fresh_bytes(&lost))
        fail("the log does not say where the bytes are");
    caller_mark = (struct task_mark){TASK, journal, 0};
    return true;
}

static void run_model(void)
{
    company = below(2) ? SHARING : below(2);
    is_watched = below(3) == 0;
    create_files();
    take_checkpoint();
    for (uint32_t losses = 0; losses < 3; losses++) {
        run_until_loss();
        if (!recover() || is_watched)
            return;
        if (company != ALONE || below(2))
            take_checkpoint();
    }
}

int main(int argc, char **argv)
{
    uint64_t seed = 1, seeds = 6, passed = 0, failed = 0;
    bool stops = false, runs_task = true, runs_job = true;
    for (int i = 1; i < argc; i++) {
        world.trace |= strcmp(argv[i], "--trace") == 0;
        stops |= strcmp(argv[i], "--stop") == 0;
        runs_task &= strcmp(argv[i], "--job") != 0;
        runs_job &= strcmp(argv[i], "--task") != 0;
        if (strcmp(argv[i - 1], "--seed") == 0)
            seed = strtoull(argv[i], NULL, 10);
        if (strcmp(argv[i - 1], "--seeds") == 0)
            seeds = strtoull(argv[i], NULL, 10);
    }
    for (; passed + failed < seeds && !(stops && failed); seed++) {
        const bool has_passed = (!runs_task || machine_boot("a task", run_model, seed)) &&
                                (!runs_job || machine_boot("a job", run_job_model, seed));
        if (has_passed)
            passed++;
        if (!has_passed)
            failed++;
    }
    printf("%lu passed, %lu failed\n", passed, failed);
    return failed != 0;
}
