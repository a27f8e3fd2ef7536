/* The path walk and its rules, over the names server's nodes. Seeded calls must give the errors that Linux gives. */
#define _GNU_SOURCE
#include <names/paths/nodes.h>

#include <abi/roles.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <os/account_groups.h>
#include <sys/stat.h>
#include <test/check.h>
#include <test/random.h>
#include <unistd.h>

enum { NODES = 2000, POOL_PAGES = 1024, ROUNDS = 60, CALLS = 1000, HELD = 3, TEXT_BYTES = 32 };
enum { ALICE = OWNER_ACCOUNT_FIRST, BOB, CAROL, LAB = GROUP_ID_FIRST };

static struct memfs fs;
static const struct bundle_part parts[] = {{.kind = BUNDLE_KERNEL, .name = "kernel"},
                                           {.kind = BUNDLE_FILE, .mode = 0755, .name = "bin/sh"},
                                           {.kind = BUNDLE_FILE, .mode = 0644, .name = "share/a"},
                                           {.kind = BUNDLE_FILE, .mode = 0644, .name = "share/text/sh"}};
static const struct bundle_tree bundle = {.parts = parts, .count = sizeof parts / sizeof *parts};
static struct nodes tree = {.fs = &fs, .bundle = &bundle};
static const struct vfs admin = {.ops = &nodes_ops, .tree = &tree};

#define AS(id)     (&(struct vfs){.ops = &nodes_ops, .tree = &tree, .user = (id), .owner = (id)})
#define PATH(name) (&(struct vfs_path){.text = (name)})

static uint32_t below(uint32_t limit)
{
    static struct random stream;
    return random_below(&stream, limit);
}

static uint32_t store(const struct vfs_place *p)
{
    uint32_t n;
    CHECK_EQUAL(memfs_create(&fs, (uint32_t)p->directory.id, p->name, p->node.kind, p->node.mode, OWNER_ADMIN, 1, &n),
                E_OK);
    fs.nodes[n].user = p->node.user;
    fs.nodes[n].group = p->node.group;
    return n;
}

static struct memfs_node *make(const struct vfs *v, const char *path, uint32_t kind, uint32_t mode)
{
    struct vfs_place p;
    CHECK_EQUAL(vfs_create(v, PATH(path), kind, mode, &p), E_OK);
    return &fs.nodes[store(&p)];
}

/* Returns /top, which has these traits. */
static uint32_t set_up(uint32_t traits)
{
    static _Alignas(PAGE_BYTES) uint8_t memory[POOL_PAGES * PAGE_BYTES];
    static _Alignas(8) uint8_t storage[MEMFS_STORAGE_BYTES(NODES)];
    static _Alignas(8) uint8_t taken[POOL_STORAGE_BYTES(sizeof memory)];
    static struct pages pool;
    uint32_t top;
    pages_init(&pool, memory, sizeof memory, memset(taken, 0, sizeof taken));
    memfs_init(&fs, &pool, memset(storage, 0, sizeof storage), NODES);
    CHECK_EQUAL(memfs_create(&fs, MEMFS_ROOT, "top", FILE_DIRECTORY, 01777, OWNER_ADMIN, 1, &top), E_OK);
    fs.nodes[top].traits = (uint16_t)traits;
    return top;
}

/* ---- against Linux ---- */

enum call { STAT, OPEN, MKDIR, SYMLINK, UNLINK, RMDIR, LINK, RENAME, KINDS };

/* A path on both sides. */
struct operand {
    struct vfs_path path;
    int fd;
    char text[TEXT_BYTES];
};

static struct {
    uint32_t node;
    int fd;
} held[HELD]; /* open directories; the first is the top */

static void random_operand(struct operand *o)
{
    static const char *const names[] = {"a", "a", "a", "b", "b", "b", "c", "c", ".", ".."};
    const uint32_t which = below(2) ? 0 : below(HELD);
    char *end = o->text;
    for (uint32_t depth = 1 + below(1 + below(3)); depth; depth--)
        end += sprintf(end, "%s%s", names[below(10)], depth > 1 || !below(10) ? "/" : "");
    o->path = (struct vfs_path){.start = held[which].node, .text = o->text, .follow = below(2)};
    o->fd = held[which].fd;
}

static err_t rename_nodes(const struct operand *a, const struct operand *b, uint32_t flags, struct vfs_pair *pair)
{
    const err_t err = vfs_rename(&admin, &a->path, &b->path, flags, pair);
    if (err || pair->is_same)
        return err;
    if (flags != RENAME_FLAG_EXCHANGE)
        return memfs_rename(&fs, (uint32_t)pair->from.node.id, (uint32_t)pair->to.directory.id, pair->to.name, 1);
    memfs_exchange(&fs, (uint32_t)pair->from.node.id, (uint32_t)pair->to.node.id, 1);
    return E_OK;
}

static err_t call_library(enum call call, const struct operand *a, const struct operand *b, uint32_t flags,
                          struct vfs_pair *pair)
{
    struct vfs_place *p = &pair->from;
    uint32_t written;
    err_t err;
    switch (call) {
    case STAT:
        return vfs_find(&admin, &a->path, p);
    case OPEN:
        err = vfs_open(&admin, &a->path, flags, 0644, p);
        if (!err && !p->exists)
            p->node.id = store(p);
        return err;
    case MKDIR:
        err = vfs_create(&admin, &a->path, FILE_DIRECTORY, 0755, p);
        if (!err)
            store(p);
        return err;
    case SYMLINK:
        err = vfs_create(&admin, &a->path, FILE_SYMLINK, 0, p);
        if (err)
            return err;
        return memfs_write(&fs, store(p), 0, b->text, (uint32_t)strlen(b->text), 1, &written);
    case UNLINK:
    case RMDIR:
        err = vfs_remove(&admin, &a->path, call == RMDIR, p);
        if (err)
            return err;
        return memfs_unlink(&fs, (uint32_t)p->node.id, 1);
    case LINK:
        err = vfs_link(&admin, &a->path, &b->path, pair);
        if (err)
            return err;
        return memfs_link(&fs, (uint32_t)p->node.id, (uint32_t)pair->to.directory.id, pair->to.name, 1);
    default:
        return rename_nodes(a, b, flags, pair);
    }
}

static int call_linux(enum call call, const struct operand *a, const struct operand *b, uint32_t flags, struct stat *s)
{
    switch (call) {
    case STAT:
        return fstatat(a->fd, a->text, s, a->path.follow ? 0 : AT_SYMLINK_NOFOLLOW);
    case OPEN:
        return openat(a->fd, a->text,
                      (flags & OPEN_WRITE ? O_WRONLY : 0) | (flags & OPEN_CREATE ? O_CREAT : 0) |
                          (flags & OPEN_EXCLUSIVE ? O_EXCL : 0) | (flags & OPEN_DIRECTORY ? O_DIRECTORY : 0) |
                          (flags & OPEN_NAME_ONLY ? O_PATH : 0) | (a->path.follow ? 0 : O_NOFOLLOW),
                      0644);
    case MKDIR:
        return mkdirat(a->fd, a->text, 0755);
    case SYMLINK:
        return symlinkat(b->text, a->fd, a->text);
    case UNLINK:
    case RMDIR:
        return unlinkat(a->fd, a->text, call == RMDIR ? AT_REMOVEDIR : 0);
    case LINK:
        return linkat(a->fd, a->text, b->fd, b->text, a->path.follow ? AT_SYMLINK_FOLLOW : 0);
    default:
        return renameat2(a->fd, a->text, b->fd, b->text, flags);
    }
}

static void compare_files(const struct vfs_node *ours, const struct stat *theirs)
{
    CHECK_EQUAL(ours->kind == FILE_DIRECTORY, S_ISDIR(theirs->st_mode));
    CHECK_EQUAL(ours->kind == FILE_SYMLINK, S_ISLNK(theirs->st_mode));
    if (ours->kind != FILE_DIRECTORY)
        CHECK_EQUAL(fs.nodes[memfs_content(&fs, (uint32_t)ours->id)].links, theirs->st_nlink);
}

static void hold(uint32_t which, uint32_t node, int fd)
{
    memfs_hold(&fs, node);
    if (held[which].node) {
        memfs_release(&fs, held[which].node);
        close(held[which].fd);
    }
    held[which].node = node;
    held[which].fd = dup(fd);
}

/* Returns whether the call has succeeded. */
static bool call_both(void)
{
    static const int numbers[E_COUNT] = {
        [E_NO_ENTRY] = ENOENT,     [E_EXISTS] = EEXIST,  [E_NOT_DIRECTORY] = ENOTDIR, [E_IS_DIRECTORY] = EISDIR,
        [E_NOT_EMPTY] = ENOTEMPTY, [E_INVALID] = EINVAL, [E_NOT_PERMITTED] = EPERM,   [E_BUSY] = EBUSY};
    static const uint32_t open_flags[] = {OPEN_READ,      OPEN_WRITE,  OPEN_DIRECTORY,
                                          OPEN_NAME_ONLY, OPEN_CREATE, OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE};
    struct operand a, b;
    struct vfs_pair pair = {0};
    struct stat status;
    const enum call call = below(KINDS);
    const uint32_t flags = call == OPEN ? open_flags[below(6)] : below(3);
    random_operand(&a);
    random_operand(&b);
    const err_t err = call_library(call, &a, &b, flags, &pair);
    if (err == E_SYMLINK) /* libc's part: a loop of links, or a path that leaves the top */
        return false;
    const int result = call_linux(call, &a, &b, flags, &status), error = result < 0 ? errno : 0;
    if (call == RENAME && err == E_NOT_DIRECTORY && (error == EINVAL || error == ENOTEMPTY) &&
        (pair.from.has_final_slash || pair.to.has_final_slash))
        return false; /* versions of Linux check these in different orders */
    if (numbers[err] != error || !err != !error)
        printf("call %d, flags %u, follow %d: %s %s\n", call, flags, a.path.follow, a.text, b.text);
    CHECK_EQUAL(err ? numbers[err] : 0, error);
    CHECK_EQUAL(!err, !error);
    if (!err && call == OPEN) {
        CHECK_EQUAL(fstat(result, &status), 0);
        if (S_ISDIR(status.st_mode))
            hold(1 + below(HELD - 1), (uint32_t)pair.from.node.id, result);
        close(result);
    }
    if (!err && call <= OPEN)
        compare_files(&pair.from.node, &status);
    return !err;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *position)
{
    return remove(path);
}

static void test_against_linux(void)
{
    uint32_t successes = 0;
    for (int round = 0; round < ROUNDS; round++) {
        char directory[] = "/tmp/shoal-vfs-XXXXXX";
        const uint32_t top = set_up(0);
        const int fd = open(mkdtemp(directory), O_RDONLY);
        memset(held, 0, sizeof held);
        for (uint32_t i = 0; i < HELD; i++)
            hold(i, top, fd);
        for (int i = 0; i < CALLS; i++)
            successes += call_both();
        for (uint32_t i = 0; i < HELD; i++)
            close(held[i].fd);
        CHECK(close(fd) == 0 && nftw(directory, remove_entry, 16, FTW_DEPTH | FTW_PHYS) == 0);
    }
    printf("%u of %u calls succeeded\n", successes, ROUNDS * CALLS);
    CHECK(successes > ROUNDS * CALLS / 10);
}

/* ---- Shoal's own rules ---- */

static void test_the_bundle_is_read_only(void)
{
    struct vfs_place p, share;
    struct vfs_pair pair;
    set_up(0);
    CHECK(vfs_find(&admin, PATH("/share"), &share) == E_OK && share.node.kind == FILE_DIRECTORY);
    CHECK(vfs_find(&admin, PATH("/share/text/.."), &p) == E_OK && p.node.id == share.node.id);
    CHECK(vfs_find(&admin, PATH("/share/../bin/sh"), &p) == E_OK && p.node.mode == 0755);
    CHECK_EQUAL(vfs_find(&admin, PATH("/kernel"), &p), E_NO_ENTRY);
    CHECK_EQUAL(vfs_find(&admin, PATH("/share/sh"), &p), E_NO_ENTRY);
    CHECK_EQUAL(vfs_find(&admin, PATH("/bi"), &p), E_NO_ENTRY);
    CHECK_EQUAL(vfs_find(&admin, PATH("/bin/sh/x"), &p), E_NOT_DIRECTORY);
    CHECK_EQUAL(vfs_open(&admin, PATH("/bin/sh"), OPEN_WRITE, 0, &p), E_READ_ONLY);
    CHECK_EQUAL(vfs_create(&admin, PATH("/bin/new"), FILE_DIRECTORY, 0, &p), E_READ_ONLY);
    CHECK_EQUAL(vfs_remove(&admin, PATH("/bin/sh"), false, &p), E_READ_ONLY);
    CHECK_EQUAL(vfs_rename(&admin, PATH("/bin/sh"), PATH("/top/sh"), 0, &pair), E_READ_ONLY);
    CHECK_EQUAL(vfs_link(&admin, PATH("/bin/sh"), PATH("/top/sh"), &pair), E_CROSS_DEVICE);
    CHECK_EQUAL(vfs_find(&admin, &(struct vfs_path){.start = share.node.id, .text = "../top"}, &p), E_SYMLINK);
}

static void test_each_step_needs_permission(void)
{
    struct vfs_place p;
    struct vfs_pair pair;
    set_up(LAYOUT_ADMINS_HOME);
    make(AS(ALICE), "/top/closed", FILE_DIRECTORY, 0700);
    const uint32_t inner = make(AS(ALICE), "/top/closed/inner", FILE_DIRECTORY, 0755)->content;
    make(AS(ALICE), "/top/hers", FILE_REGULAR, 0600);
    make(AS(BOB), "/top/his", FILE_REGULAR, 0666);
    CHECK_EQUAL(vfs_find(AS(BOB), PATH("/top/closed/missing"), &p), E_ACCESS);
    CHECK_EQUAL(vfs_find(AS(BOB), PATH("/top/closed/../his"), &p), E_ACCESS);
    CHECK_EQUAL(vfs_find(AS(BOB), &(struct vfs_path){.start = inner, .text = "."}, &p), E_OK);
    CHECK_EQUAL(vfs_find(AS(BOB), &(struct vfs_path){.start = inner, .text = "../inner"}, &p), E_ACCESS);
    CHECK_EQUAL(vfs_open(AS(BOB), PATH("/top/hers"), OPEN_READ, 0, &p), E_ACCESS);
    CHECK_EQUAL(vfs_open(AS(BOB), PATH("/top/hers"), OPEN_NAME_ONLY, 0, &p), E_OK);
    CHECK_EQUAL(vfs_open(AS(BOB), PATH("/top/hers"), OPEN_NAME_ONLY | OPEN_READ, 0, &p), E_INVALID);
    CHECK_EQUAL(vfs_remove(AS(BOB), PATH("/top/hers"), false, &p), E_ACCESS);
    CHECK_EQUAL(vfs_link(AS(BOB), PATH("/top/hers"), PATH("/top/new"), &pair), E_NOT_PERMITTED);
    for (uint32_t flags = 0; flags <= RENAME_FLAG_EXCHANGE; flags += RENAME_FLAG_EXCHANGE)
        CHECK_EQUAL(vfs_rename(AS(BOB), PATH("/top/his"), PATH("/top/hers"), flags, &pair), E_ACCESS);
    CHECK_EQUAL(vfs_open(&admin, PATH("/top/his"), OPEN_WRITE | OPEN_CREATE, 0, &p), E_ACCESS); /* it may be a trap */
    CHECK_EQUAL(vfs_open(AS(ALICE), PATH("/top/his"), OPEN_WRITE, 0, &p), E_OK);
    CHECK_EQUAL(vfs_create(AS(BOB), PATH("/top/.profile"), FILE_PIPE, 0, &p), E_ACCESS);
    CHECK_EQUAL(vfs_rename(AS(BOB), PATH("/top/his"), PATH("/top/./.profile"), 0, &pair), E_ACCESS);
}

static void test_the_stores_of_data_stay_the_admins(void)
{
    struct vfs_place p;
    struct vfs_pair pair;
    set_up(LAYOUT_DATA_ROOT);
    make(AS(BOB), "/top/mine", FILE_DIRECTORY, 0755);
    CHECK_EQUAL(vfs_create(AS(BOB), PATH("/top/mine/../.images"), FILE_DIRECTORY, 0, &p), E_ACCESS);
    CHECK_EQUAL(vfs_create(AS(BOB), PATH("/top/.jobs"), FILE_SYMLINK, 0, &p), E_ACCESS);
    CHECK_EQUAL(vfs_rename(AS(BOB), PATH("/top/mine"), PATH("/top/.jobs"), 0, &pair), E_ACCESS);
    CHECK_EQUAL(make(AS(BOB), "/top/.jobs", FILE_DIRECTORY, 0777)->user, OWNER_ADMIN);
    CHECK_EQUAL(make(AS(BOB), "/top/.jobs/blobs", FILE_DIRECTORY, 0777)->mode, 0711);
    CHECK_EQUAL(make(AS(BOB), "/top/.jobs/blobs/input", FILE_REGULAR, 0600)->user, BOB);
    CHECK_EQUAL(vfs_create(AS(BOB), PATH("/top/.jobs/blobs/link"), FILE_SYMLINK, 0, &p), E_ACCESS);
    CHECK_EQUAL(vfs_rename(AS(BOB), PATH("/top/.jobs/blobs/input"), PATH("/top/out"), 0, &pair), E_ACCESS);
    CHECK_EQUAL(vfs_remove(AS(BOB), PATH("/top/.jobs/blobs/input"), false, &p), E_OK);
}

static void test_set_id_bits(void)
{
    struct file_attributes a = {.kind = FILE_REGULAR, .mode = 06755};
    set_up(0);
    struct memfs_node *team = make(&admin, "/top/team", FILE_DIRECTORY, 0777);
    team->mode |= 02000;
    team->group = 4321;
    const struct memfs_node *inner = make(AS(BOB), "/top/team/inner", FILE_DIRECTORY, 04750);
    const struct memfs_node *file = make(AS(BOB), "/top/team/inner/file", FILE_REGULAR, 0640);
    CHECK(inner->mode == 02750 && inner->group == 4321 && file->mode == 0640 && file->group == 4321);
    CHECK(vfs_change(BOB, CHANGE_GROUP, &(struct file_attributes){0}, 1, &a) == E_NOT_PERMITTED && a.mode == 06755);
    CHECK(vfs_change(0, CHANGE_GROUP, &(struct file_attributes){0}, 1, &a) == E_OK && a.mode == 0755);
    CHECK_EQUAL(vfs_change(0, CHANGE_USER | CHANGE_MODE, &(struct file_attributes){.mode = 06644}, 1, &a), E_OK);
    CHECK(vfs_change(0, CHANGE_USER, &(struct file_attributes){0}, 1, &a) == E_OK && a.mode == 02644);
}

static bool all_but_carol(uint32_t group, uint32_t user)
{
    return user != CAROL;
}

static void test_members_share_a_directory(void)
{
    struct vfs_pair pair;
    struct vfs_place p;
    set_up(0);
    vfs_has_member = all_but_carol;
    struct memfs_node *lab = make(&admin, "/top/lab", FILE_DIRECTORY, 0770);
    lab->mode |= 02000;
    lab->group = 1000; /* from an archive */
    CHECK_EQUAL(vfs_open(AS(BOB), PATH("/top/lab"), OPEN_READ, 0, &p), E_ACCESS);
    lab->group = LAB;
    struct memfs_node *file = make(AS(ALICE), "/top/lab/f", FILE_REGULAR, 0644);
    make(AS(ALICE), "/top/lab/private", FILE_DIRECTORY, 0700);
    CHECK_EQUAL(vfs_find(AS(CAROL), PATH("/top/lab/f"), &p), E_ACCESS);
    CHECK_EQUAL(vfs_find(AS(OWNER_USER_ROLE), PATH("/top/lab/f"), &p), E_ACCESS);
    CHECK_EQUAL(vfs_open(AS(BOB), PATH("/top/lab/f"), OPEN_WRITE, 0, &p), E_ACCESS);
    CHECK_EQUAL(vfs_link(AS(BOB), PATH("/top/lab/f"), PATH("/top/g"), &pair), E_NOT_PERMITTED);
    file->mode = 0460;
    CHECK_EQUAL(vfs_open(AS(BOB), PATH("/top/lab/f"), OPEN_WRITE, 0, &p), E_OK);
    CHECK_EQUAL(vfs_open(AS(ALICE), PATH("/top/lab/f"), OPEN_WRITE, 0, &p), E_ACCESS);
    CHECK_EQUAL(vfs_link(AS(BOB), PATH("/top/lab/f"), PATH("/top/g"), &pair), E_OK);
    CHECK_EQUAL(vfs_rename(AS(BOB), PATH("/top/lab/private"), PATH("/top/lab/other"), 0, &pair), E_OK);
    CHECK_EQUAL(vfs_rename(AS(BOB), PATH("/top/lab/private"), PATH("/top/other"), 0, &pair), E_ACCESS);
    CHECK_EQUAL(vfs_remove(AS(BOB), PATH("/top/lab/f"), false, &p), E_OK);
    lab->mode |= 01000;
    CHECK_EQUAL(vfs_remove(AS(BOB), PATH("/top/lab/f"), false, &p), E_ACCESS);
    CHECK_EQUAL(vfs_remove(AS(ALICE), PATH("/top/lab/f"), false, &p), E_OK);
}

static void test_only_members_give_files_to_a_group(void)
{
    const struct file_attributes shared = {.group = LAB, .mode = 02770};
    struct file_attributes a = {.kind = FILE_DIRECTORY, .user = CAROL};
    vfs_has_member = all_but_carol;
    CHECK_EQUAL(vfs_change(CAROL, CHANGE_GROUP, &shared, 1, &a), E_NOT_PERMITTED);
    CHECK_EQUAL(vfs_change(CAROL, CHANGE_GROUP, &(struct file_attributes){.group = 1000}, 1, &a), E_OK);
    a.user = ALICE;
    CHECK(vfs_change(ALICE, CHANGE_GROUP | CHANGE_MODE, &shared, 1, &a) == E_OK && a.mode == 02770 && a.group == LAB);
    CHECK_EQUAL(vfs_change(BOB, CHANGE_MODE, &shared, 1, &a), E_NOT_PERMITTED);
    CHECK_EQUAL(vfs_change(BOB, CHANGE_ACCESSED | CHANGE_MODIFIED, &shared, 1, &a), E_OK);
    CHECK_EQUAL(vfs_change(CAROL, CHANGE_ACCESSED | CHANGE_MODIFIED, &shared, 1, &a), E_ACCESS);
    a.user = CAROL;
    CHECK(vfs_change(CAROL, CHANGE_GROUP | CHANGE_MODE, &shared, 1, &a) == E_OK && a.mode == 0770);
}

/* ---- ids that a process has chosen ---- */

enum { DAEMON = 700, DROPPED = FILE_IDS_CHOSEN | FILE_IDS_RESTRICTED | FILE_IDS_SEARCH };
enum { ALL_CAPABILITIES = 2 * FILE_IDS_CAP_FSETID - FILE_IDS_CAP_CHOWN };

#define IDS(id, of_role, with) (&(struct file_ids){.flags = (with), .role = (of_role), .user = (id), .group = (id) + 1})
#define WITH(badge, chosen)    (&(struct vfs){&nodes_ops, &tree, .user = (badge), .owner = (badge), .ids = (chosen)})
#define DAEMON_WITH(flags)     WITH(OWNER_ADMIN, IDS(DAEMON, OWNER_ADMIN, flags))

static void test_a_file_is_created_with_its_chosen_owner(void)
{
    static const uint32_t kinds[] = {FILE_DIRECTORY, FILE_SYMLINK, FILE_PIPE, FILE_SOCKET};
    struct vfs_place p;
    set_up(0);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        CHECK_EQUAL(vfs_create(DAEMON_WITH(DROPPED), PATH("/top/new"), kinds[i], 0777, &p), E_OK);
        CHECK(p.node.user == DAEMON && p.node.group == DAEMON + 1 && p.node.mode == 0777);
    }
    CHECK_EQUAL(vfs_open(DAEMON_WITH(FILE_IDS_CHOSEN), PATH("/top"), OPEN_UNNAMED | OPEN_WRITE, 06600, &p), E_OK);
    CHECK(p.node.user == DAEMON && p.node.group == DAEMON + 1 && p.node.mode == 06600);
    struct memfs_node *team = make(&admin, "/top/team", FILE_DIRECTORY, 0777);
    team->mode |= 02000;
    CHECK_EQUAL(vfs_open(DAEMON_WITH(DROPPED), PATH("/top/team/f"), OPEN_CREATE, 06600, &p), E_OK);
    CHECK(p.node.user == DAEMON && p.node.group == 0 && p.node.mode == 04600);
}

static void test_dropped_ids_meet_the_modes(void)
{
    struct vfs_place p;
    struct vfs_pair pair;
    set_up(0);
    make(&admin, "/top/closed", FILE_DIRECTORY, 0744);
    make(&admin, "/top/roots", FILE_REGULAR, 0644);
    make(&admin, "/top/sticky", FILE_REGULAR, 01600);
    make(DAEMON_WITH(DROPPED), "/top/own", FILE_REGULAR, 0400);
    CHECK_EQUAL(vfs_find(DAEMON_WITH(DROPPED), PATH("/top/closed/x"), &p), E_ACCESS);
    CHECK_EQUAL(vfs_find(DAEMON_WITH(DROPPED | FILE_IDS_CAP_DAC_READ_SEARCH), PATH("/top/closed/x"), &p), E_NO_ENTRY);
    CHECK_EQUAL(vfs_find(DAEMON_WITH(DROPPED | FILE_IDS_WANT_WRITE), PATH("/top/roots"), &p), E_ACCESS);
    CHECK_EQUAL(vfs_find(DAEMON_WITH(DROPPED | FILE_IDS_WANT_WRITE), PATH("/top/sticky"), &p), E_ACCESS);
    CHECK_EQUAL(vfs_remove(DAEMON_WITH(DROPPED), PATH("/top/roots"), false, &p), E_NOT_PERMITTED);
    CHECK_EQUAL(vfs_rename(DAEMON_WITH(DROPPED), PATH("/top/own"), PATH("/top/roots"), 0, &pair), E_NOT_PERMITTED);
    /* The user of an image has not dropped its ids. */
    const struct vfs *writer = DAEMON_WITH(FILE_IDS_CHOSEN | FILE_IDS_WANT_WRITE);
    CHECK_EQUAL(vfs_open(writer, PATH("/top/roots"), OPEN_WRITE, 0, &p), E_OK);
    CHECK_EQUAL(vfs_open(writer, PATH("/top/closed/x"), OPEN_WRITE | OPEN_CREATE, 0, &p), E_OK);
    CHECK_EQUAL(vfs_open(writer, PATH("/top/own"), OPEN_WRITE, 0, &p), E_ACCESS);
}

static void test_the_folder_of_a_volume_is_open_to_dropped_ids(void)
{
    struct vfs_place p;
    struct file_ids *ids = IDS(DAEMON, OWNER_ADMIN, DROPPED);
    set_up(0);
    struct memfs_node *folder = make(&admin, "/top/volume", FILE_DIRECTORY, 0700);
    CHECK_EQUAL(vfs_create(WITH(OWNER_ADMIN, ids), PATH("/top/volume/x"), FILE_PIPE, 0, &p), E_ACCESS);
    ids->volumes[0] = folder->content;
    CHECK_EQUAL(vfs_create(WITH(OWNER_ADMIN, ids), PATH("/top/volume/x"), FILE_PIPE, 0, &p), E_OK);
    folder->user = DAEMON + 5;
    CHECK_EQUAL(vfs_create(WITH(OWNER_ADMIN, ids), PATH("/top/volume/x"), FILE_PIPE, 0, &p), E_ACCESS);
}

static void test_no_ids_give_an_account_more(void)
{
    struct vfs_place p;
    set_up(VFS_SHARED);
    make(AS(ALICE), "/top/closed", FILE_DIRECTORY, 0700);
    make(AS(ALICE), "/top/hers", FILE_REGULAR, 0600);
    make(AS(ALICE), "/top/trap", FILE_REGULAR, 0666);
    for (uint32_t claimed = 0; claimed <= ALICE; claimed += ALICE) {
        const struct vfs *bob = WITH(BOB, IDS(claimed, claimed, DROPPED | ALL_CAPABILITIES));
        CHECK_EQUAL(vfs_find(bob, PATH("/top/closed/x"), &p), E_ACCESS);
        CHECK_EQUAL(vfs_open(bob, PATH("/top/hers"), OPEN_READ, 0, &p), E_ACCESS);
        CHECK_EQUAL(vfs_open(bob, PATH("/top/trap"), OPEN_WRITE | OPEN_CREATE, 0, &p), E_ACCESS);
        CHECK_EQUAL(vfs_remove(bob, PATH("/top/hers"), false, &p), E_ACCESS);
        CHECK_EQUAL(vfs_create(bob, PATH("/top/new"), FILE_DIRECTORY, 0700, &p), E_OK);
        CHECK(p.node.user == BOB && p.node.group == BOB);
    }
    const struct vfs *admin_as_alice = WITH(OWNER_ADMIN, IDS(ALICE, OWNER_ADMIN, DROPPED));
    CHECK_EQUAL(vfs_open(admin_as_alice, PATH("/top/trap"), OPEN_WRITE | OPEN_CREATE, 0, &p), E_OK);
    CHECK_EQUAL(vfs_open(DAEMON_WITH(DROPPED), PATH("/top/trap"), OPEN_WRITE | OPEN_CREATE, 0, &p), E_ACCESS);
}

static void test_a_change_takes_over_an_images_file(void)
{
    const struct file_ids *ids = IDS(DAEMON, OWNER_ADMIN, DROPPED);
    struct file_attributes file = {.kind = FILE_REGULAR, .device = FILE_DEVICE_IMAGE, .inode = 5}, values = {0};
    uint32_t which = CHANGE_MODE;
    CHECK_EQUAL(vfs_ids_check_change(ids, &file, &which, &values), E_OK);
    CHECK(which == (CHANGE_MODE | CHANGE_USER) && values.user == DAEMON);
    file.device = FILE_DEVICE_MEMORY;
    CHECK_EQUAL(vfs_ids_check_change(ids, &file, &which, &values), E_NOT_PERMITTED);
}

int main(void)
{
    RUN(test_the_bundle_is_read_only);
    RUN(test_each_step_needs_permission);
    RUN(test_the_stores_of_data_stay_the_admins);
    RUN(test_set_id_bits);
    RUN(test_members_share_a_directory);
    RUN(test_only_members_give_files_to_a_group);
    RUN(test_a_file_is_created_with_its_chosen_owner);
    RUN(test_dropped_ids_meet_the_modes);
    RUN(test_the_folder_of_a_volume_is_open_to_dropped_ids);
    RUN(test_no_ids_give_an_account_more);
    RUN(test_a_change_takes_over_an_images_file);
    RUN(test_against_linux);
    return 0;
}
