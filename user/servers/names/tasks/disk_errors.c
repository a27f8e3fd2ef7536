/* Remembers which tasks have got E_IO or SIGBUS from a spilled file, until they end. The job server does not let them
 * succeed. Also remembers which have found no space. */
#include "files/files.h"
#include "memory/memory.h"
#include "private.h"

#include <abi/share.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/shortages.h>
#include <vfs/serve.h>

static uint64_t *users; /* each task has a scratch directory, so there are fewer than nodes */
static uint32_t count;
static uint64_t total;
static struct shortages shortages;

void tasks_init(void)
{
    if (os_pages(memfs.node_limit * sizeof *users, (void **)&users))
        os_panic("names: no memory for a table");
}

/* `count` if it has none. */
static uint32_t index_of(uint64_t user)
{
    uint32_t i = 0;
    while (i < count && users[i] != user)
        i++;
    return i;
}

void disk_errors_note(uint64_t user)
{
    if (user & SHARE_IS_BATCH && index_of(user) == count && count < memfs.node_limit) {
        users[count++] = user;
        total++;
    }
}

err_t disk_errors_dispatch(const void *service, struct request *r)
{
    const err_t err = vfs_dispatch(service, r);
    const struct open_file *file = err == E_IO || err == E_FULL ? open_of_badge(r->badge) : NULL;
    if (!file || file->kind != OPEN_MEMORY)
        return err;
    const bool is_scratch = memfs.nodes[file->index].area;
    if (err == E_FULL)
        shortages_note(&shortages, r->reply, is_scratch ? SHORTAGE_SCRATCH : SHORTAGE_TMP);
    else if (is_scratch)
        disk_errors_note(users_of_request(r));
    return err;
}

uint32_t disk_errors_shortage(uint64_t share)
{
    return shortages_of(&shortages, share);
}

uint64_t disk_errors_of(uint64_t user)
{
    return user ? index_of(user) < count : total;
}

void disk_errors_forget(uint64_t user)
{
    const uint32_t i = index_of(user);
    if (!user)
        count = 0;
    else if (i < count)
        users[i] = users[--count];
}
