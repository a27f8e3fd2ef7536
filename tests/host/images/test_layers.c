/* A layer against Linux. Random changes go to the directory /w of a layer and to a copy of it on the host, and the two
 * trees must stay equal. Half of the changes meet a failure; one that then gives an error must have changed nothing. */
#include "world.h"

#include <abi/roles.h>
#include <abi/saved.h>
#include <dirent.h>
#include <fcntl.h>
#include <images/login_root.h>
#include <sys/stat.h>
#include <test/random.h>
#include <unistd.h>

enum { ROUNDS = 40, CHANGES = 60, PATH_BYTES = 256, FILE_BYTES = 16384 };

static const char make_image[] =
    "mkdir -p image/w/a/a image/w/a/b image/etc && cd image && echo own >etc/hosts && cd w &&"
    "seq 2000 >b && echo one >a/c && echo two >a/a/a && ln -s a c && ln -s a a/a/b";

static handle_t root;

static uint32_t below(uint32_t limit)
{
    static struct random stream;
    return random_below(&stream, limit);
}

static err_t open_in(handle_t layer, const char *path, uint32_t flags, handle_t *file_out)
{
    struct names_open_out out = {0};
    const err_t err = CALL(path_handlers, names, open, layer, &out, .flags = flags, .mode = 0644, .path = path);
    *file_out = out.file;
    return err;
}

/* ---- comparing. The host's copy of the path /w/X is w/X. ---- */

static size_t read_all(handle_t file, char *to)
{
    struct file_read_out out = {0};
    size_t bytes = 0;
    if (descriptor_of(file))
        return (size_t)pread(descriptor_of(file), to, FILE_BYTES, 0);
    do {
        CHECK_EQUAL(CALL(file_handlers, file, read, file, &out, FILE_OFFSET_OWN, FILE_BYTES), E_OK);
        memcpy(to + bytes, out.data, out.data_length);
        bytes += out.data_length;
    } while (out.data_length);
    return bytes;
}

static void compare(const char *path);

/* Returns the number of entries, and compares each if `deep`. */
static unsigned list(handle_t directory, const char *path, bool deep)
{
    char entries[FILE_READDIR_ENTRIES_MAX], inner[PATH_BYTES];
    struct file_readdir_out out = {0};
    unsigned count = 0;
    do {
        CHECK_EQUAL(CALL(file_handlers, file, readdir, directory, &out, out.next), E_OK);
        memcpy(entries, out.entries, out.entries_length);
        for (uint32_t at = 0, head[2]; at < out.entries_length; at += sizeof head + ((head[1] + 3) & ~3u), count++) {
            memcpy(head, entries + at, sizeof head);
            snprintf(inner, sizeof inner, "%s/%.*s", path, (int)head[1], entries + at + sizeof head);
            if (deep)
                compare(inner);
        }
    } while (out.entries_length);
    return count;
}

static void compare(const char *path)
{
    static char ours[FILE_BYTES], theirs[FILE_BYTES];
    struct names_readlink_out link;
    struct stat status;
    handle_t file;
    CHECK_EQUAL(lstat(path + 1, &status), 0);
    if (S_ISLNK(status.st_mode)) {
        CHECK_EQUAL(CALL(path_handlers, names, readlink, root, &link, .path = path), E_OK);
        CHECK_EQUAL(readlink(path + 1, theirs, sizeof theirs), link.target_length);
        CHECK(memcmp(link.target, theirs, link.target_length) == 0);
        return;
    }
    CHECK_EQUAL(open_in(root, path, OPEN_READ, &file), E_OK);
    const int fd = open(path + 1, O_RDONLY);
    if (S_ISDIR(status.st_mode)) {
        DIR *directory = fdopendir(dup(fd));
        unsigned count = 0;
        while (readdir(directory))
            count++;
        closedir(directory);
        CHECK_EQUAL(list(file, path, true), count - 2);
    } else {
        CHECK_EQUAL(read_all(file, ours), read(fd, theirs, sizeof theirs));
        CHECK(memcmp(ours, theirs, (size_t)status.st_size) == 0);
    }
    close(fd);
    os_handle_close(file);
}

/* ---- changing ---- */

enum change { WRITE, TRUNCATE, MKDIR, UNLINK, RMDIR, SYMLINK, LINK, RENAME, EXCHANGE, KINDS };

/* Links lead only downwards, so no path leaves /w. */
static const char *target_of(const char *path)
{
    return path + strlen("/w/");
}

static err_t change_layer(enum change kind, const char *path, const char *other)
{
    handle_t file;
    if (kind == WRITE || kind == TRUNCATE) {
        const err_t err = open_in(root, path, OPEN_WRITE | OPEN_CREATE | (kind == TRUNCATE ? OPEN_TRUNCATE : 0), &file);
        CHECK(err || (write(descriptor_of(file), other, strlen(other)) > 0 && os_handle_close(file) == E_OK));
        return err;
    }
    if (kind == EXCHANGE)
        return CALL(directory_handlers, directory, rename_at, root, &(struct directory_rename_at_out){0},
                    .flags = RENAME_FLAG_EXCHANGE, .from = path, .to = other);
    if (kind == MKDIR)
        return PATH_CALL(mkdir, root, .mode = 0755, .path = path);
    if (kind == SYMLINK)
        return PATH_CALL(symlink, root, .target = target_of(other), .path = path);
    if (kind == LINK)
        return PATH_CALL(link, root, .from = path, .to = other);
    if (kind == RENAME)
        return PATH_CALL(rename, root, .from = path, .to = other);
    return PATH_CALL(unlink, root, .directory = kind == RMDIR, .path = path);
}

static bool change_host(enum change kind, const char *path, const char *other)
{
    if (kind == WRITE || kind == TRUNCATE) {
        const int fd = open(path + 1, O_WRONLY | O_CREAT | O_NOFOLLOW | (kind == TRUNCATE ? O_TRUNC : 0), 0644);
        return fd >= 0 && write(fd, other, strlen(other)) > 0 && close(fd) == 0;
    }
    if (kind == EXCHANGE)
        return renameat2(AT_FDCWD, path + 1, AT_FDCWD, other + 1, RENAME_EXCHANGE) == 0;
    if (kind == MKDIR)
        return mkdir(path + 1, 0755) == 0;
    if (kind == SYMLINK)
        return symlink(target_of(other), path + 1) == 0;
    if (kind == LINK)
        return linkat(AT_FDCWD, path + 1, AT_FDCWD, other + 1, 0) == 0;
    if (kind == RENAME)
        return rename(path + 1, other + 1) == 0;
    if (kind == RMDIR)
        return rmdir(path + 1) == 0;
    return unlink(path + 1) == 0;
}

/* Prefers a path whose directory exists, or with `existing` one that exists itself, so that many changes succeed. */
static void random_path(char path[PATH_BYTES], bool existing)
{
    struct stat status;
    bool fits = false;
    for (uint32_t tries = 1 + below(16); tries && !fits; tries--) {
        char *end = stpcpy(path, "/w");
        for (uint32_t depth = 1 + below(3); depth; depth--) {
            fits = stat(path + 1, &status) == 0 && S_ISDIR(status.st_mode);
            end += sprintf(end, "/%c", "abcd"[below(4)]);
        }
        if (existing)
            fits = lstat(path + 1, &status) == 0;
    }
}

/* Sometimes the file is open meanwhile. */
static void change_both(void)
{
    char path[PATH_BYTES], other[PATH_BYTES];
    handle_t held;
    const enum change kind = below(KINDS);
    random_path(path, kind == UNLINK || kind == RMDIR || kind >= LINK);
    random_path(other, kind == EXCHANGE);
    const bool is_held = below(4) == 0 && open_in(root, path, OPEN_READ, &held) == E_OK;
    const unsigned step = below(2) ? 1 + below(1u << below(6)) : 0;
    fault_arm(step, below(2));
    const err_t err = change_layer(kind, path, other);
    const bool met_fault = fault_disarm();
    printf("%d %s %s, step %u: %u\n", kind, path, other, step, err);
    if (!err || !met_fault)
        CHECK_EQUAL(change_host(kind, path, other), !err);
    compare("/w/.");
    if (is_held)
        os_handle_close(held);
    if (below(2))
        layer_of(request_on(root))->looked_up = UINT32_MAX; /* the next request drops what it can */
}

/* As a task's move does: the entries go through the server, and the stored files beside it. */
static void move_to_new_layer(void)
{
    static struct saved_entry rows[CAPTURE_SAVE_RECORD_MAX / sizeof(struct saved_entry)];
    char from[STORED_PATH_BYTES], to[STORED_PATH_BYTES];
    struct capture_save_out saved = {0};
    struct capture_load_out loaded;
    handle_t next;
    CHECK_EQUAL(world_mount(&next), E_OK);
    CHECK_EQUAL(CALL(capture_handlers, capture, save, root, &saved, .what = SAVED_LAYER), E_NO_RIGHT);
    CHECK_EQUAL(CALL(capture_handlers, capture, save, root, &saved, .what = SAVED_LAYER, .authority = AUTHORITY), E_OK);
    CHECK_EQUAL(CALL(capture_handlers, capture, load, next, &loaded, SAVED_LAYER, 0, saved.record, saved.record_length,
                     AUTHORITY, HANDLE_NONE),
                E_OK);
    for (uint64_t index = 0;; index = saved.next) {
        saved = (struct capture_save_out){0};
        if (CALL(capture_handlers, capture, save, root, &saved, SAVED_ENTRY, 0, index, AUTHORITY) == E_NOT_FOUND)
            break;
        memcpy(rows, saved.record, saved.record_length);
        for (const struct saved_entry *row = rows; row < rows + saved.record_length / sizeof *row; row++) {
            for (int again = 0; again <= (row->depth > 0); again++) /* a damaged checkpoint may repeat a name */
                CHECK_EQUAL(CALL(capture_handlers, capture, load, next, &loaded, SAVED_ENTRY, 0, row, sizeof *row,
                                 AUTHORITY, HANDLE_NONE),
                            again ? E_BAD_MESSAGE : E_OK);
            stored_path(layer_of(request_on(root)), row->stored, from);
            stored_path(layer_of(request_on(next)), row->stored, to);
            CHECK(!row->stored || rename(from + 1, to + 1) == 0);
        }
    }
    os_handle_close(root);
    root = next;
}

static void test_random_changes(void)
{
    for (int round = 0; round < ROUNDS; round++) {
        CHECK_EQUAL(system("rm -rf w && cp -a image/w w"), 0); // NOLINT(cert-env33-c): a fixed command
        CHECK_EQUAL(world_mount(&root), E_OK);
        for (int i = 0; i < CHANGES; i++) {
            if (i == CHANGES / 2)
                move_to_new_layer();
            change_both();
        }
        os_handle_close(root);
    }
}

static struct file_attributes attributes_at(const char *path)
{
    struct names_attributes_out out;
    struct file_attributes a;
    CHECK_EQUAL(CALL(path_handlers, names, attributes, root, &out, .path = path), E_OK);
    memcpy(&a, out.attributes, sizeof a);
    return a;
}

/* Release 0.8 gave an image's files other numbers on each node. */
static void test_a_move_keeps_numbers_and_times(void)
{
    static const char *const paths[] = {"/", "/tmp", "/w", "/w/b", "/w/a/a/a", "/w/new", "/w/a/new", "/w/moved"};
    struct file_attributes before[sizeof paths / sizeof *paths];
    CHECK_EQUAL(world_mount(&root), E_OK);
    layer_of(request_on(root))->root->attributes.inode = 3ull << 32 | (uint32_t)attributes_at("/").inode;
    move_to_new_layer();
    CHECK_EQUAL(attributes_at("/w/b").inode >> 32, 3);
    CHECK_EQUAL(PATH_CALL(mkdir, root, .mode = 0755, .path = "/w/new"), E_OK);
    CHECK_EQUAL(PATH_CALL(mkdir, root, .mode = 0755, .path = "/w/a/new"), E_OK);
    CHECK_EQUAL(PATH_CALL(rename, root, .from = "/w/a/b", .to = "/w/moved"), E_OK);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        before[i] = attributes_at(paths[i]);
    move_to_new_layer();
    CHECK_EQUAL(PATH_CALL(mkdir, root, .mode = 0755, .path = "/etc/later"), E_OK);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        const struct file_attributes after = attributes_at(paths[i]);
        CHECK(memcmp(&after, &before[i], sizeof after) == 0);
        CHECK(attributes_at("/etc/later").inode != after.inode);
    }
    os_handle_close(root);
}

/* Each answer continues where the last one has ended, or else a large layer would take quadratic time. */
static void test_a_save_continues_unless_the_tree_has_changed(void)
{
    struct capture_save_out first = {0}, second = {0}, again = {0};
    struct saved_entry expected;
    CHECK_EQUAL(world_mount(&root), E_OK);
    const struct layer_cursor *cursor = &layer_of(request_on(root))->saving;
    CHECK_EQUAL(CALL(capture_handlers, capture, save, root, &first, SAVED_ENTRY, 0, 0, AUTHORITY), E_OK);
    CHECK(cursor->entry && cursor->index == first.next);
    CHECK_EQUAL(CALL(capture_handlers, capture, save, root, &second, SAVED_ENTRY, 0, first.next, AUTHORITY), E_OK);
    memcpy(&expected, second.record, sizeof expected);
    CHECK_EQUAL(CALL(capture_handlers, capture, save, root, &first, SAVED_ENTRY, 0, 0, AUTHORITY), E_OK);
    (void)attributes_at("/w");
    CHECK(!cursor->entry);
    CHECK_EQUAL(CALL(capture_handlers, capture, save, root, &again, SAVED_ENTRY, 0, first.next, AUTHORITY), E_OK);
    CHECK(again.next == second.next && strcmp(((const struct saved_entry *)again.record)->name, expected.name) == 0);
    os_handle_close(root);
}

/* The change fails at each step in turn, until it succeeds. */
static void change_at_last(enum change kind, const char *path, const char *other)
{
    for (unsigned step = 1, err = E_IO; err; step++) {
        fault_arm(step, true);
        err = change_layer(kind, path, other);
        CHECK(fault_disarm() || !err);
        CHECK(err || change_host(kind, path, other));
        compare("/w");
    }
}

static void test_a_failed_change_loses_nothing(void)
{
    CHECK_EQUAL(system("cp -a image/w w"), 0); // NOLINT(cert-env33-c): a fixed command
    CHECK_EQUAL(world_mount(&root), E_OK);
    change_at_last(TRUNCATE, "/w/b", "new");
    change_at_last(RENAME, "/w/b", "/w/b");
    change_at_last(UNLINK, "/w/a/c", "");
    change_at_last(WRITE, "/w/a/c", "new");
    change_at_last(LINK, "/w/b", "/w/d");
    change_at_last(RENAME, "/w/b", "/w/d");
    os_handle_close(root);
}

static void test_a_mount_is_whole_or_leaves_nothing(void)
{
    char text[FILE_BYTES] = "";
    handle_t file;
    for (unsigned step = 1, err = E_IO; err; step++) {
        fault_arm(step, false);
        err = world_mount(&root);
        CHECK_EQUAL(fault_disarm(), err != E_OK);
    }
    CHECK_EQUAL(open_in(root, "/etc/hosts", OPEN_READ, &file), E_OK);
    CHECK(read_all(file, text) && strstr(text, "localhost"));
    CHECK_EQUAL(PATH_CALL(unlink, root, .directory = true, .path = "/data"), E_BUSY);
    os_handle_close(file);
    os_handle_close(root);
}

static void test_a_full_layer_refuses_names_and_lists_all(void)
{
    char path[PATH_BYTES];
    handle_t directory;
    unsigned count = 0;
    err_t err;
    CHECK_EQUAL(world_mount(&root), E_OK);
    do {
        snprintf(path, sizeof path, "/w/a/b/%u", count);
        err = PATH_CALL(mkdir, root, .path = path);
    } while (!err && ++count);
    CHECK(err == E_FULL && count > 8000);
    CHECK_EQUAL(open_in(root, "/w/a/b", OPEN_READ, &directory), E_OK);
    os_handle_close(root); /* the open directory keeps the layer */
    CHECK_EQUAL(list(directory, "", false), count);
    os_handle_close(directory);
}

/* ---- environments ---- */

static void on_host(const char *command)
{
    CHECK_EQUAL(system(command), 0); // NOLINT(cert-env33-c): the test's own commands
}

/* Logs in, and makes /w a link to /tmp/w. Returns the notices. */
static uint32_t log_in(const char *image)
{
    uint32_t notices;
    CHECK_EQUAL(world_login(image, &notices, &root), E_OK);
    if (PATH_CALL(rename, root, .from = "/w", .to = "/unused") == E_OK)
        CHECK_EQUAL(PATH_CALL(symlink, root, .target = "/tmp/w", .path = "/w"), E_OK);
    return notices;
}

static void end_environment(void)
{
    os_handle_close(root);
    CHECK_EQUAL(world_image_users(), 0);
    environment_reset(OWNER_ADMIN, true);
    on_host("rm -rf w tmp/w && test -z \"$(ls -A tmp/.layers)\"");
}

static void test_an_uploaded_folder_is_copied_whole_despite_a_failure(void)
{
    bool met_fault = true;
    for (unsigned step = 1; met_fault; step++) {
        on_host("rm -rf w && cp -a image/w w && cp -a w tmp/w");
        CHECK_EQUAL(log_in("one"), 0);
        fault_arm(step, false);
        (void)PATH_CALL(readlink, root, .path = "/w/c");
        met_fault = fault_disarm();
        compare("/w/.");
        for (int i = 0; i < CHANGES / 6; i++)
            change_both();
        on_host("diff -r --no-dereference image/w tmp/w && rm -r tmp/w");
        compare("/w/.");
        end_environment();
    }
}

static void test_files_follow_to_another_image_despite_a_failure(void)
{
    bool met_fault = true;
    on_host("rm -rf w && mkdir w");
    log_in("one");
    CHECK_EQUAL(PATH_CALL(mkdir, root, .mode = 0755, .path = "/tmp/w"), E_OK);
    for (int i = 0; i < CHANGES; i++)
        change_both();
    for (unsigned step = 1; met_fault && step < 200; step += 3) {
        const char *image = step % 2 ? "two" : "one";
        os_handle_close(root);
        fault_arm(step, below(2));
        const err_t err = world_login(image, NULL, &root);
        met_fault = fault_disarm();
        if (!err)
            os_handle_close(root);
        CHECK_EQUAL(log_in(image), IMAGE_NOTICE_SET_ASIDE);
        compare("/w/.");
    }
    end_environment();
}

static void test_files_of_an_unused_layer_take_no_further_names(void)
{
    log_in("one");
    os_handle_close(root);
    world_links = 0;
    log_in("two");
    CHECK_EQUAL(world_links, 0);
    end_environment();
}

static void test_a_login_renews_the_resolver_unless_it_was_edited(void)
{
    log_in("one");
    os_handle_close(root);
    world_domains = "new.test";
    log_in("one");
    os_handle_close(root);
    on_host("touch -d @1 $(grep -rl new.test tmp/.layers)");
    world_domains = "lab.test";
    log_in("one");
    on_host("grep -rq new.test tmp/.layers");
    end_environment();
}

int main(void)
{
    world_begin(make_image);
    RUN(test_a_failed_change_loses_nothing);
    RUN(test_a_mount_is_whole_or_leaves_nothing);
    RUN(test_a_full_layer_refuses_names_and_lists_all);
    RUN(test_random_changes);
    RUN(test_a_move_keeps_numbers_and_times);
    RUN(test_a_save_continues_unless_the_tree_has_changed);
    RUN(test_an_uploaded_folder_is_copied_whole_despite_a_failure);
    RUN(test_files_follow_to_another_image_despite_a_failure);
    RUN(test_a_login_renews_the_resolver_unless_it_was_edited);
    RUN(test_files_of_an_unused_layer_take_no_further_names);
    world_end();
    return 0;
}
