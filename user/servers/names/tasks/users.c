/* Who uses the files in /tmp and /dev/shm, and what becomes of a task's files when it leaves or ends.
 *
 * A *user* here is a task or a session. A node remembers its first user and its latest other one. A task that has
 * failed is forgotten, and no task takes the place of a session or of a task that has succeeded.
 *
 *   - A movable task's files are those that it has created or emptied, and all below its private directories.
 *   - When it leaves the node they are removed, except those that others use.
 *   - A file in /dev/shm without users is *abandoned*. Such files are removed when they take much space. */
#include "files/files.h"
#include "memory/memory.h"
#include "paths/paths.h"
#include "private.h"

#include <abi/mounts.h>
#include <abi/saved.h>
#include <abi/share.h>
#include <base/assert.h>
#include <os/capture.h>
#include <os/log.h>
#include <os/service.h>
#include <string.h>

#define LASTING_USER    (UINT64_MAX << SHARE_ID_SHIFT) /* this server, or a task that has succeeded */
#define ABANDONED_SHARE 16u                            /* they may take one part in so many of the space */
#define NAME_PAGES      2u                             /* a node is as scarce as so many pages */
#define RECLAIM_MS      100u

static uint64_t reclaim_at = DEADLINE_NEVER;

/* A user is its share, except for a movable task, which is the same on every node. No share has both flags. */
static uint64_t user_of_task(uint64_t task)
{
    return task << SHARE_ID_SHIFT | SHARE_IS_BATCH | SHARE_IS_REMOTE;
}

static uint64_t task_of_user(uint64_t user)
{
    return user == user_of_task(user >> SHARE_ID_SHIFT) ? user >> SHARE_ID_SHIFT : 0;
}

static bool may_be_replaced(uint64_t user)
{
    return !user || user & SHARE_IS_BATCH;
}

uint64_t users_of_request(const struct request *r)
{
    if (!r)
        return LASTING_USER;
    const uint64_t task = request_mark(r).task;
    const struct sys_result share =
        task ? (struct sys_result){E_OK, user_of_task(task)} : os_control(r->reply, OP_REPLY_SHARE, 0, 0, 0, 0);
    return share.err ? LASTING_USER : share.value;
}

uint64_t users_of_end(const struct saved_end *end)
{
    return end->task ? user_of_task(end->task) : end->share;
}

/* ---- taking note ---- */

/* Returns the user. The mover acts for the task whose file it restores. */
static uint64_t add_user(struct memfs_node *node, uint64_t user)
{
    struct memfs_users *u = &node->users;
    if (user == u->mover)
        user = user_of_task(u->task);
    if (user == u->first || user == u->latest)
        return user;
    if (!u->first)
        u->first = user;
    else if (may_be_replaced(u->latest))
        u->latest = user;
    return user;
}

/* A task that loses a file in this way can no longer be saved. */
static void take_over(struct memfs_users *u, uint64_t task)
{
    if (u->task && u->task != task && !u->task_has_ended)
        u->writer = u->task;
    u->task = task;
}

uint64_t users_note(uint32_t n, enum file_use use)
{
    struct memfs_node *node = &memfs.nodes[memfs_content(&memfs, n)];
    struct memfs_users *u = &node->users;
    ASSERT(node->kind);
    const uint64_t caller = users_of_request(names.request), user = add_user(node, caller), task = task_of_user(user);
    if (use == USE_CREATES)
        (void)add_user(&memfs.nodes[node->parent], caller);
    if (use == USE_READS)
        return user;
    if (task && use >= USE_EMPTIES)
        take_over(u, task);
    if (use >= USE_EMPTIES || (use == USE_WRITES && may_be_replaced(u->changer)))
        u->changer = user;
    if (task && task == u->task)
        u->task_has_ended = false;
    if (task && task != u->task && use == USE_WRITES)
        u->writer = task;
    return user;
}

void users_restore(const struct request *mover, uint32_t content, uint64_t task)
{
    const uint64_t user = user_of_task(task);
    struct memfs_users *u = &memfs.nodes[content].users;
    if (u->mover != users_of_request(mover))
        *u = (struct memfs_users){.task = task, .first = user, .changer = user, .mover = users_of_request(mover)};
}

/* ---- whose a file is ---- */

static bool is_private(uint32_t n, uint64_t task)
{
    const struct memfs_node *nodes = memfs.nodes;
    while (nodes[n].linked && n != MEMFS_ROOT && !(nodes[n].users.with_all && nodes[n].users.task == task))
        n = nodes[n].parent;
    return nodes[n].linked && n != MEMFS_ROOT;
}

bool users_is_tasks(uint32_t n, uint64_t task)
{
    const struct memfs_node *nodes = memfs.nodes, *content = &nodes[memfs_content(&memfs, n)];
    if (!nodes[n].kind || (!nodes[n].linked && content->links))
        return false;
    return content->users.task == task || is_private(n, task);
}

static bool has_other_users(const struct memfs_node *content, uint64_t task)
{
    const struct memfs_users *u = &content->users;
    return (u->first && u->first != user_of_task(task)) || (u->latest && u->latest != user_of_task(task));
}

static bool is_written_by_others(uint32_t content, uint64_t task)
{
    if (!memfs.nodes[content].holds || !has_other_users(&memfs.nodes[content], task))
        return false;
    for (const struct open_file *file = open_next(NULL); file; file = open_next(file))
        if (file->kind == OPEN_MEMORY && file->index == content && file->flags & OPEN_WRITE && file->opener &&
            file->opener != user_of_task(task))
            return true;
    return false;
}

bool users_others_write(uint32_t n, uint64_t task)
{
    return is_written_by_others(memfs_content(&memfs, n), task) && !is_private(n, task);
}

static bool is_in_use(const struct memfs_node *content)
{
    return content->holds || (content->memory && mapping_is_in_use(content));
}

/* The end of a task that is not movable is noted only in /dev/shm. */
bool users_is_left_over(uint32_t n, uint64_t *share_out)
{
    const struct memfs_node *content = &memfs.nodes[memfs_content(&memfs, n)];
    const struct memfs_users *u = &content->users;
    *share_out = u->changer;
    if (!may_be_replaced(u->changer) || task_of_user(u->changer))
        return false;
    return content->kind != FILE_DIRECTORY && (!u->task || u->task_has_ended) && !is_in_use(content);
}

static bool is_below(const char *path, const char *directory)
{
    return strncmp(path, directory, strlen(directory)) == 0 && path[strlen(directory)] == '/';
}

bool users_has_changed_files(uint64_t user, bool with_scratch)
{
    static char buffer[PATH_BYTES_MAX];
    for (uint32_t n = MEMFS_ROOT; n != MEMFS_NONE; n = memfs_next_below(&memfs, MEMFS_ROOT, n)) {
        const struct memfs_node *content = &memfs.nodes[memfs_content(&memfs, n)];
        if (content->kind != FILE_REGULAR || content->users.changer != user)
            continue;
        const char *path = memfs_path(&memfs, n, buffer);
        if (!path || (!is_below(path, LAYERS_DIRECTORY) && (with_scratch || !is_below(path, MOUNT_JOBS))))
            return true;
    }
    return false;
}

/* ---- abandoned files ---- */

/* 0: it is not abandoned, or cannot go yet. */
static uint64_t abandoned_pages(uint32_t n)
{
    const struct memfs_node *content = &memfs.nodes[memfs_content(&memfs, n)];
    if (content->users.first || content->users.latest || content->first_child != MEMFS_NONE)
        return 0;
    if (is_in_use(content)) {
        reclaim_at = os_deadline_ms(RECLAIM_MS);
        return 0;
    }
    if (content->shared)
        mapping_charge(&memfs.nodes[content->content]);
    return (uint64_t)content->quota.pages + NAME_PAGES;
}

/* The largest go first. Returns the bytes that it has freed. */
static uint64_t reclaim(void)
{
    const uint32_t top = paths_shared_memory();
    const uint64_t space = quota_unpaid_limit(&memfs);
    const uint64_t allowed = (space < page_pool.limit ? space : page_pool.limit) / ABANDONED_SHARE;
    uint64_t total = 0, freed = 0;
    reclaim_at = DEADLINE_NEVER;
    for (uint32_t n = top; n != MEMFS_NONE; n = memfs_next_below(&memfs, top, n))
        total += abandoned_pages(n);
    for (uint64_t least = total; least && total > freed + allowed; least /= 2) {
        for (uint32_t n = top, next; n != MEMFS_NONE && total > freed + allowed; n = next) {
            const uint64_t pages = abandoned_pages(n);
            next = memfs_next_below(&memfs, top, n);
            if (pages >= least && n != top && !tree_unlink(n))
                freed += pages;
        }
    }
    if (freed)
        os_log("names: removed %llu KiB that failed tasks had left in /dev/shm",
               (unsigned long long)(freed * PAGE_BYTES >> 10));
    return freed * PAGE_BYTES;
}

void users_reclaim(bool at_once)
{
    if (at_once || (reclaim_at != DEADLINE_NEVER && os_deadline_ms(0) >= reclaim_at))
        (void)reclaim();
}

/* ---- the end of a task ---- */

/* `ended` 0 stands for every task. */
static void replace_user(uint64_t *user, uint64_t ended, uint64_t successor)
{
    if (ended ? *user == ended : *user & SHARE_IS_BATCH)
        *user = successor;
}

static void forget_user(struct memfs_users *u, uint64_t ended, uint64_t successor)
{
    replace_user(&u->first, ended, successor);
    replace_user(&u->latest, ended, successor);
    replace_user(&u->changer, ended, 0);
}

uint64_t users_task_ended(const struct saved_end *end)
{
    const uint64_t user = users_of_end(end);
    const uint32_t top = end->share && !end->task ? paths_shared_memory() : MEMFS_ROOT;
    for (uint32_t n = top; n != MEMFS_NONE; n = memfs_next_below(&memfs, top, n)) {
        struct memfs_users *u = &memfs.nodes[memfs_content(&memfs, n)].users;
        forget_user(u, user, end->has_failed ? 0 : LASTING_USER);
        u->task_has_ended |= u->task && (!user || u->task == end->task);
    }
    disk_errors_forget(user);
    return end->has_failed ? reclaim() : 0;
}

/* False: it stays. A directory does while it holds the files of others. */
static bool remove_file(uint32_t n, uint64_t task)
{
    struct memfs_node *content = &memfs.nodes[memfs_content(&memfs, n)];
    if (is_private(n, task) || !has_other_users(content, task))
        return tree_unlink(n) == E_OK;
    forget_user(&content->users, user_of_task(task), LASTING_USER);
    content->users.task = 0;
    content->users.left_by = task;
    return false;
}

bool users_is_left_copy(uint32_t content, uint64_t task)
{
    const struct memfs_users *u = &memfs.nodes[content].users;
    return u->task ? u->task == task && u->task_has_ended : u->left_by == task;
}

void users_remove_files(uint64_t task)
{
    ASSERT(task); /* 0 would match every file that belongs to no task */
    for (bool again = true; again;) {
        again = false;
        for (uint32_t n = memfs.next_new; n-- > 0;)
            if (memfs.nodes[n].linked && users_is_tasks(n, task))
                again |= remove_file(n, task);
    }
}
