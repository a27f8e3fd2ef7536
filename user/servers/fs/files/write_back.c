/* Commits the writes that nobody syncs, and sets the limit of the node's buffers.
 *
 * 1. Each pass lists the files that are due. Many tasks commit them at once, so the commits share their flushes, and
 *    a file that has to wait holds up no other.
 * 2. The buffers follow the server's memory. All servers together buffer at most half of the space that accounts must
 *    leave free, so what an account was allowed to write still fits when it is committed.
 * 3. While a store is nearly full, a node buffers only as much as one file may.
 * 4. A batch that exceeds what one file may buffer is committed once it reaches the space that accounts must leave
 *    free, or at once while a store is nearly full. files/accounts/buffering.c decides about the last of that space. */
#include "files/accounts/reserve.h"
#include "files/accounts/usage.h"
#include "files/file.h"
#include "store/chunks.h"

#define BUFFERS_SHARE    4u         /* of the server's memory */
#define BYTES_FOR_A_TASK (1u << 20) /* the same */
#define TASKS_MIN        4u
#define TASKS_MAX        256u

static void limit_buffers(struct fs *fs)
{
    const struct members *members = &fs->roster->current;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < members->count; i++)
        bytes += members->at[i].weight * (uint64_t)WEIGHT_UNIT / members_replicas(members);
    const uint64_t reserve = bytes - reserve_deduct(bytes, bytes);
    fs->files->buffered_bytes_max = smaller(host_memory_bytes() / BUFFERS_SHARE, reserve / 2 / fs_writers(fs));
    fs->files->batch_bytes_max = reserve;
    fs->files->exceeds_reserve = reserve / 2 / fs_writers(fs) < BATCH_BYTES_MAX + (uint64_t)uploads_max() * CHUNK_BYTES;
    if (host_now() < fs->accounts->warned_until)
        fs->files->buffered_bytes_max = fs->files->batch_bytes_max = 0;
}

static bool is_due(const struct file *file)
{
    return (file->commit_at && file->commit_at <= host_now()) || file->locks_unpublished;
}

/* A busy file waits for the next pass, but only once, since its readers may never leave it idle. */
static bool needs_task(const struct file *file)
{
    if (!is_due(file) || file->has_write_back)
        return false;
    if (!file->mutex.held)
        return true;
    return file->commit_at && !file->is_committing && file->commit_at + WRITE_BACK_INTERVAL <= host_now();
}

static void commit_task(struct fs *fs, void *unused)
{
    struct array *due = &fs->files->due;
    while (due->bytes) {
        due->bytes -= sizeof(uint64_t);
        struct file *file = file_find(fs, ((const uint64_t *)due->at)[due->bytes / sizeof(uint64_t)]);
        if (!file || !needs_task(file))
            continue;
        file->refs++;
        file->has_write_back = true;
        mutex_lock(&file->mutex);
        if (is_due(file) && !file->mutex.has_failed) { /* another call's failure must not cost these writes */
            file_commit(file);
            if (file->locks_unpublished)
                locks_release(file, 0);
        }
        mutex_unlock(&file->mutex);
        file->has_write_back = false;
        file_put(file);
    }
    fs->files->write_backs--;
}

static void list_if_due(struct file *file, void *has_work)
{
    *(bool *)has_work |= file->commit_at || file->locks_unpublished;
    if (needs_task(file))
        array_add(&file->fs->files->due, SLICE_OF(file->id));
}

void write_back_task(struct fs *fs, void *unused)
{
    struct files *files = fs->files;
    const uint64_t tasks_max = smaller(larger(host_memory_bytes() / BYTES_FOR_A_TASK, TASKS_MIN), TASKS_MAX);
    for (;; pause_for(WRITE_BACK_INTERVAL)) {
        bool has_work = false;
        limit_buffers(fs);
        array_free(&files->due);
        files_visit_active(fs, list_if_due, &has_work);
        for (size_t left = files->due.bytes / sizeof(uint64_t); left && files->write_backs < tasks_max; left--) {
            files->write_backs++;
            host_spawn(fs, commit_task, NULL);
        }
        if (!has_work) {
            host_wait(&files->dirtied, DEADLINE_NEVER);
            limit_buffers(fs);
        }
    }
}

struct task_commit {
    uint64_t task;
    bool has_failed;
};

static void commit_for_task(struct file *file, void *context)
{
    struct task_commit *c = context;
    const uint32_t failures = file->failures;
    const bool has_writes = file->commit_at && file->origin.writer.task == c->task;
    if (c->task && !has_writes && !file->fs->mapped->is_of_task(file, c->task))
        return;
    mutex_lock(&file->mutex);
    c->has_failed |= file_commit_both(file) != E_OK || file->failures != failures;
    mutex_unlock(&file->mutex);
}

err_t files_commit_all(struct fs *fs, uint64_t task)
{
    struct task_commit c = {.task = task};
    files_visit_active(fs, commit_for_task, &c);
    return c.has_failed ? E_IO : E_OK;
}
