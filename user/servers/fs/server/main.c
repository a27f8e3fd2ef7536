/* Starts the file server, and has what the handlers of its requests share. */
#include "journal/journal.h"
#include "server/core/core.h"
#include "server/name_space.h"
#include "server/network/channel.h"
#include "server/paging/pager.h"

#include <malloc.h>
#include <os/capture.h>
#include <os/log.h>

struct fs the_fs;
handle_t fs_endpoint;

const void *request_output(const struct request *r, struct array *bytes, uint32_t *length)
{
    ASSERT(bytes->bytes <= IPC_LENT_MAX);
    *length = (uint32_t)bytes->bytes;
    memcpy(request_scratch(r), array_slice(bytes).at, *length);
    array_free(bytes);
    return request_scratch(r);
}

/* Holders of a shared lock do not exclude each other, so their tokens say nothing. */
struct fence request_fence(const struct request *r)
{
    return r->fence.shared ? (struct fence){0} : (struct fence){r->fence.lock[0], r->fence.value};
}

/* The mark of a caller that has gone is unknown, and its change could escape its journal. */
static err_t read_mark(const struct request *r, struct task_mark *mark)
{
    *mark = (struct task_mark){0};
    return os_capture(r->reply, OP_REPLY_MARK, (uint64_t)mark, 0, 0, 0).err == E_GONE ? E_INTERRUPTED : E_OK;
}

/* The first change of a watched task is taken back until the job server has begun its journal, or removed its mark. */
err_t request_writer(const struct request *r, bool counts_as_change, struct writer *writer)
{
    struct task_mark mark;
    TRY(read_mark(r, &mark));
    if (journal_is_of_watched(mark.journal)) {
        if (!counts_as_change)
            mark = (struct task_mark){0};
        else if (reply_may_reach(r->reply, REACH_DATA, 0))
            TRY(read_mark(r, &mark));
        else
            return E_INTERRUPTED;
    }
    *writer = (struct writer){mark.task, mark.journal, 0};
    if (journal_is_of_watched(mark.journal) && journal_is_known_abandoned(&the_fs, *writer))
        writer->journal = 0; /* so that its writes can join those of other nodes again */
    if (mark.journal & JOURNAL_OF_JOB)
        writer->task = task_first_member(mark.task);
    return E_OK;
}

err_t path_below_mount(const char *absolute, const char **path)
{
    if (strncmp(absolute, MOUNT_POINT, strlen(MOUNT_POINT)) != 0)
        return E_CROSS_DEVICE;
    *path = absolute + strlen(MOUNT_POINT);
    return !**path || **path == '/' ? E_OK : E_CROSS_DEVICE;
}

/* An existing file system starts to heal without waiting for its first user. */
static void join_task(void *unused)
{
    cluster_await_membership();
    if (task_start(transport_listen, NULL) != E_OK)
        os_panic("fs: cannot start the listener");
    if (spilling_add_task() != E_OK)
        os_panic("fs: cannot start the task for scratch files");
    watched_resume(true);
    while (!the_fs.roster && roster_refresh(&the_fs) != E_NOT_FOUND)
        pause_for(2 * NS_PER_S);
}

int main(void)
{
    mallopt(M_TRIM_THRESHOLD, 4 << 20); /* chunk buffers come and go constantly */
    vfs_has_member = vfs_cluster_has_member;
    channel_choose_cipher();
    fs_create(&the_fs);
    tasks_lock();
    pager_resume();
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &fs_endpoint) || os_publish("fs", fs_endpoint) ||
        os_publish_for_users("fs", fs_endpoint) || task_start(join_task, NULL))
        os_panic("fs: cannot start");
    workers_run();
}
