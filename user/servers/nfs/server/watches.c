/* inotify.msg, and the reports to the node's name space. client/events.h has the rules.
 *
 * Nobody tells this process that a watch has ended. So it reads the name space's watches anew from time to time, which
 * costs less than the calls in between. The name space never waits for this process, so calls keep the global mutex. */
#include <abi/roles.h>
#include <base/compare.h>
#include <os/service.h>
#include <string.h>

#include "server.h"

#define CALLS_PER_SWEEP_MIN 1024u

static uint32_t calls_until_sweep;
static handle_t names; /* that has the watches; they end if it restarts */

handle_t name_space(void)
{
    handle_t found;
    if (os_find_for("names", OWNER_ADMIN, &found))
        return names;
    if (names)
        os_handle_close(names);
    names = found;
    return names;
}

err_t watches_load(void)
{
    static struct watched_file files[INOTIFY_WATCHED_FILES_FILES_MAX / sizeof(struct watched_file)];
    uint32_t index = 0, bytes;
    calls_until_sweep = CALLS_PER_SWEEP_MIN;
    events_begin_sweep();
    do {
        TRY(inotify_watched_files(name_space(), os_deadline_ms(NAMES_CALL_MS), file_space_of_mount(the_mount.device),
                                  index, &index, files, sizeof files, &bytes));
        for (const struct watched_file *f = files; f < files + bytes / sizeof *files; f++)
            if (!events_want(f->id, (uint32_t)f->mask))
                return E_NO_MEMORY;
    } while (bytes);
    events_end_sweep();
    calls_until_sweep = (uint32_t)larger(index, CALLS_PER_SWEEP_MIN);
    return E_OK;
}

static void count_call(void)
{
    if (!calls_until_sweep--)
        (void)watches_load();
}

void host_report_event(const struct file_event *event)
{
    (void)inotify_report(names, DEADLINE_NEVER, event, sizeof *event);
    count_call();
}

err_t watches_add(struct walk *w, struct inode *inode, const struct inotify_watch_at_in *in, uint32_t *watch_out)
{
    const struct file_key key = events_key(inode);
    uint32_t mask = in->mask;
    TRY(vfs_watch_check(0, &(struct vfs_node){.kind = kind_of_type(inode->attributes.type)}, &mask));
    if (inode->attributes.type != NF3LNK)
        TRY(inode_permits(inode, w->client.who, ACCESS3_READ));
    count_call();
    if (!events_want(key.id, mask))
        return E_FULL;
    pages_recall_all(); /* reads under a grant give no events */
    return inotify_attach(name_space(), DEADLINE_NEVER, mask, in->wanted, key.space, key.id, in->queue, watch_out);
}
