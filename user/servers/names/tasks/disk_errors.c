/* Remembers which tasks have got E_IO or SIGBUS from a spilled file, until they end. The job server does not let them
 * succeed. */
#include "names.h"

#include <abi/share.h>
#include <os/log.h>
#include <os/memory.h>

static uint64_t *users; /* each task has a scratch directory, so there are fewer than nodes */
static uint32_t count;
static uint64_t total;

void disk_errors_init(void)
{
    if (os_pages(names.fs.node_limit * sizeof *users, (void **)&users))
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
    if (user & SHARE_IS_BATCH && index_of(user) == count && count < names.fs.node_limit) {
        users[count++] = user;
        total++;
    }
}

err_t disk_errors_dispatch(const void *service, struct request *r)
{
    const struct service *inner = service;
    const err_t err = inner->dispatch(inner->handlers, r);
    const struct open_file *file = err == E_IO ? open_of_badge(r->badge) : NULL;
    if (file && file->kind == OPEN_MEMORY && names.fs.nodes[file->index].area)
        disk_errors_note(users_of_request(r));
    return err;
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
