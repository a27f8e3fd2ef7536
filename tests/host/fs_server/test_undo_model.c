/* Seeded file operations by a task and by other programs, with a power cut at any moment, also during the undo.
 *
 *     test_undo_model [--seed FIRST] [--seeds COUNT] [--stop] [--trace]
 *
 * Each byte tells who wrote it, and after which checkpoint. The file system is compared with what it was at the
 * checkpoint and at the loss:
 *   - An undo that gives up has changed nothing. It gives up only if others have touched the task's files.
 *   - Otherwise all that only the task has touched is as at the checkpoint, and nothing that it wrote since is in
 * place.
 *   - A file that another program has open for writing, or has locked, stays as it is.
 *   - It gives up if another program has taken an older name from a file with the task's bytes.
 *   - Every write and every name of another program survives, and no byte of the task is deleted. */
#include "machine.h"

#include "quorum/lease.h"
#include "sim.h"

#include <abi/xattr.h>
#include <idl/directory.h>
#include <os/syscall.h>

#define WORK       "/w"
#define FIRST_BYTE 0x80u /* of the task; others write letters */
#define ITEMS      1024u
#define OPEN_FILES 3u
#define PATH_BYTES 160u

struct item {
    uint64_t directory, inode, bytes, modified_ns, sum, xattrs_sum;
    uint64_t fresh_bytes; /* that the task has written since its checkpoint */
    uint32_t kind, mode;
    bool is_kept; /* in the folder of an undo */
    char name[32], path[PATH_BYTES];
};

struct tree {
    struct item at[ITEMS];
    uint32_t count;
};

#define EACH_ITEM(n, tree) for (const struct item *n = (tree)->at; n < (tree)->at + (tree)->count; n++)

static enum { ALONE, BESIDE, SHARING } company;
static uint32_t home = 1; /* the task's node */
static uint8_t fresh = FIRST_BYTE;
static uint64_t checkpoint, journal;
static uint32_t allocation = 1;
static struct tree saved, lost, now;
static handle_t open_files[OPEN_FILES];
static char last_path[PATH_BYTES] = "/data" WORK "/a"; /* that the task has used */
static bool has_linked;                                /* the task, since its checkpoint */
static bool is_running, others_run, has_others_stopped;

/* What other programs have done to an inode since the checkpoint. */
static struct touched {
    uint64_t inode, sum, directory;
    bool is_written, is_moved;
    bool has_lost_older_name; /* one that it had at the checkpoint */
    char name[32];
} touched[ITEMS];
static uint32_t touched_count;
static bool has_taken_written_file;

static void trace(const char *who, const char *what, const char *path, const char *to, err_t err)
{
    if (world.trace)
        printf("%9.3f %s: %s %s %s -> %u\n", (double)host_now() / SECOND, who, what, path, to, err);
}

static struct fs *elsewhere(void)
{
    return on(home % 3 + 1);
}

/* ---- looking ---- */

static void read_item(const char *path, struct item *n)
{
    struct array bytes = {0};
    struct file_attributes a;
    OK(path_describe(elsewhere(), path, &a));
    *n = (struct item){.inode = a.inode, .kind = a.kind, .mode = a.mode};
    struct inode inode;
    OK(path_lookup(elsewhere(), path, &inode));
    n->xattrs_sum = checksum(inode.xattrs, 0);
    value_drop(inode.value);
    if (a.kind != FILE_REGULAR)
        return;
    OK(read_file(elsewhere(), path, &bytes));
    n->bytes = bytes.bytes;
    n->modified_ns = a.modified_ns;
    n->sum = checksum(array_slice(&bytes), 0);
    EACH (const uint8_t, byte, bytes) {
        if (*byte == fresh)
            n->fresh_bytes++;
    }
    array_free(&bytes);
}

static void read_directory(struct tree *tree, const char *path, bool is_kept)
{
    struct array names = {0};
    struct file_attributes directory;
    if (path_describe(elsewhere(), path, &directory) != E_OK)
        return;
    list_names(elsewhere(), path, &names);
    EACH (const struct name, name, names) {
        char child[PATH_BYTES];
        EXPECT(tree->count < ITEMS && snprintf(child, sizeof child, "%s/%s", path, name->text) < (int)sizeof child);
        struct item *n = &tree->at[tree->count++];
        read_item(child, n);
        n->directory = directory.inode;
        n->is_kept = is_kept;
        snprintf(n->name, sizeof n->name, "%.31s", name->text);
        memcpy(n->path, child, sizeof child);
        if (n->kind == FILE_DIRECTORY)
            read_directory(tree, child, is_kept);
    }
    array_free(&names);
}

static void read_tree(struct tree *tree)
{
    tree->count = 0;
    read_directory(tree, WORK, false);
    read_directory(tree, "/.jobs/undone", true);
}

static const struct item *in_place(const struct tree *tree, uint64_t inode)
{
    EACH_ITEM (n, tree)
        if (n->inode == inode && !n->is_kept)
            return n;
    return NULL;
}

static const struct item *named(const struct tree *tree, uint64_t directory, const char *name, uint64_t inode)
{
    EACH_ITEM (n, tree)
        if (n->directory == directory && n->inode == inode && strcmp(n->name, name) == 0)
            return n;
    return NULL;
}

static struct touched *touch_of(uint64_t inode)
{
    for (struct touched *t = touched; t < touched + touched_count; t++)
        if (t->inode == inode)
            return t;
    return NULL;
}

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

static uint64_t pick_offset(void)
{
    static const uint64_t limits[] = {1, 100, 5000, 300000};
    return below(limits[below(4)]);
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
    for (char path[PATH_BYTES]; others_run; pause_for(below(20 * MILLISECOND))) {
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
    mover_start(mover_creates, (struct undo_options){.next = ++journal});
    CHECK_STRING(mover_await(), "");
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
        if (below(30) == 0) { /* a checkpoint that is never completed, or is damaged */
            OK(files_commit_all(on(home), TASK));
            begin_journal();
        }
        if (below(10) == 0)
            pause_for(below(2 * SECOND));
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
    pause_for(10 * SECOND);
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
        cut_at = host_now() + below(below(2) ? SECOND / 4 : 3 * SECOND);
    while (is_running && host_now() < cut_at)
        pause_for(smaller(cut_at - host_now(), MILLISECOND));
    end_tasks_of(on(home));
    others_run = false;
    power_off(home);
    while (!has_others_stopped)
        pause_for(MILLISECOND);
    lose_node();
}

/* ---- the rules ---- */

static bool is_alike(const struct item *a, const struct item *b)
{
    return a && b && a->sum == b->sum && a->xattrs_sum == b->xattrs_sum && a->bytes == b->bytes && a->mode == b->mode &&
           a->modified_ns == b->modified_ns;
}

static void check_unchanged(void)
{
    EACH_ITEM (n, &lost)
        if (!is_alike(n, named(&now, n->directory, n->name, n->inode)))
            fail("%s has changed, although the undo was not to change anything", n->path);
    EXPECT(now.count == lost.count);
}

static void check_exact(void)
{
    EACH_ITEM (n, &saved) {
        const struct touched *t = touch_of(n->inode);
        const struct item *found = named(&now, n->directory, n->name, n->inode);
        if (!n->is_kept && !found && !(t && t->has_lost_older_name))
            fail("%s is missing", n->path);
        if (!n->is_kept && found && !(t && t->is_written) && !is_alike(n, found))
            fail("%s is not as at the checkpoint", n->path);
    }
    EACH_ITEM (n, &now) {
        const struct touched *t = touch_of(n->inode);
        const bool is_theirs = t && t->is_moved, is_older = in_place(&saved, n->inode);
        if (n->is_kept)
            continue;
        if (n->fresh_bytes && (is_older || !is_theirs))
            fail("%s still has bytes that the task wrote after its checkpoint", n->path);
        if (!is_theirs && !named(&saved, n->directory, n->name, n->inode))
            fail("%s is left over", n->path);
    }
}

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

static uint64_t count_fresh_bytes(const struct tree *tree)
{
    uint64_t count = 0;
    EACH_ITEM (n, tree) {
        const struct item *first = tree->at;
        while (first->inode != n->inode)
            first++;
        count += first == n ? n->fresh_bytes : 0;
    }
    return count;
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
    mover_start(mover_undoes, options);
    while (!held && below(3) == 0) {
        pause_for(below(below(2) ? SECOND : 4 * SECOND));
        was_interrupted = true;
        lose_node();
        options.next = journal;
        mover_start(mover_undoes, options);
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

static void create_files(void)
{
    struct opener sparse;
    char *letters = memset(allocate(200000), 'o', 200000);
    OK(make_directory(on(1), WORK));
    OK(make_directory(on(1), WORK "/d"));
    OK(write_file(on(1), WORK "/a", 0, (struct slice){letters, 10}));
    OK(write_file(on(1), WORK "/b", 0, (struct slice){letters, 9000}));
    OK(write_file(on(1), WORK "/d/a", 0, (struct slice){letters, 70000}));
    OK(write_file(on(1), WORK "/large", 0, (struct slice){letters, 200000}));
    OK(opener_open(on(1), WORK "/sparse", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &sparse));
    OK(opener_write(&sparse, 250000, (struct slice){letters, 100}, NO_ORIGIN));
    OK(opener_close(&sparse));
}

static void run_model(void)
{
    company = below(2) ? SHARING : below(2);
    create_files();
    take_checkpoint();
    for (uint32_t losses = 0; losses < 3; losses++) {
        run_until_loss();
        if (!recover())
            return;
        if (company != ALONE || below(2))
            take_checkpoint();
    }
}

int main(int argc, char **argv)
{
    uint64_t seed = 1, seeds = 6, passed = 0, failed = 0;
    bool stops = false;
    for (int i = 1; i < argc; i++) {
        world.trace |= strcmp(argv[i], "--trace") == 0;
        stops |= strcmp(argv[i], "--stop") == 0;
        if (strcmp(argv[i - 1], "--seed") == 0)
            seed = strtoull(argv[i], NULL, 10);
        if (strcmp(argv[i - 1], "--seeds") == 0)
            seeds = strtoull(argv[i], NULL, 10);
    }
    for (; passed + failed < seeds && !(stops && failed); seed++) {
        const bool has_passed = machine_boot("the model", run_model, seed);
        if (has_passed)
            passed++;
        if (!has_passed)
            failed++;
    }
    printf("%lu passed, %lu failed\n", passed, failed);
    return failed != 0;
}
