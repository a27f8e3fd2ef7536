/* Files that stand for processes: Linux's pidfds. Such a badge gives no right over its process.
 *
 * A badge has the entry's index plus 1 in bits 0 to 15, a count that tells open files apart in bits 16 to 31, and the
 * stamp where other badges have it. All files share one list of watchers, since a file outlasts its entry. */
#include "process.h"

#include <os/syscall.h>
#include <os/watch.h>

static_assert(CHILDREN_MAX < UINT16_MAX, "an index fits a badge");

static struct watch_source watchers;

struct child *reference_target(uint64_t badge)
{
    const uint32_t index = (uint16_t)badge - 1u;
    struct child *c = badge & BADGE_REFERENCE && index < server_state.end ? &server_state.children[index] : NULL;
    return c && c->state != CHILD_FREE && c->stamp == (badge & ~BADGE_REFERENCE) >> BADGE_STAMP_SHIFT ? c : NULL;
}

err_t reference_mint(const struct child *c, handle_t *out)
{
    static uint16_t count;
    const uint64_t target = c ? (child_index(c) + 1) | (uint64_t)c->stamp << BADGE_STAMP_SHIFT : 0;
    return os_handle_mint(server_state.endpoint, BADGE_REFERENCE | target | (uint64_t)count++ << 16, CALLER_RIGHTS,
                          out);
}

err_t serve_reference(struct request *r, const struct process_reference_in *in, struct process_reference_out *out)
{
    const struct child *c = child_shown(r, in->pid);
    out->file_give = true;
    if (!c)
        return E_NOT_FOUND;
    return reference_mint(c, &out->file);
}

err_t serve_referent(struct request *r, const struct process_referent_in *in, struct process_referent_out *out)
{
    const struct child *c = reference_target(r->badge);
    if (!c || !child_is_shown(c))
        return r->badge & BADGE_REFERENCE ? E_NOT_FOUND : E_BAD_HANDLE;
    out->pid = c->pid;
    return E_OK;
}

static uint32_t ready_events(uint64_t badge)
{
    const struct child *c = reference_target(badge);
    return !c || c->state == CHILD_ENDED ? POLL_READABLE : 0;
}

const struct watch_ops reference_watch_ops = {.ready = ready_events};

void references_update(void)
{
    watch_changed(&watchers, 0);
}

void reference_closed(uint64_t badge)
{
    watch_forget(&watchers, badge);
}

static err_t handle_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    if (!(r->badge & BADGE_REFERENCE))
        return E_BAD_SYSCALL;
    out->ready = ready_events(r->badge) & in->events;
    if (out->ready)
        return E_OK;
    return watch_poll(&watchers, r, in);
}

static err_t handle_watch(struct request *r, const struct file_watch_in *in, struct file_watch_out *out)
{
    if (!(r->badge & BADGE_REFERENCE))
        return E_BAD_SYSCALL;
    return watch_serve(&watchers, r, in, out);
}

static err_t handle_stat(struct request *r, const struct file_stat_in *in, struct file_stat_out *out)
{
    *out = (struct file_stat_out){.kind = FILE_COUNTER, .mode = 0600, .inode = r->badge >> 33};
    return r->badge & BADGE_REFERENCE ? E_OK : E_BAD_SYSCALL;
}

static err_t handle_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    return E_INVALID;
}

static err_t handle_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    return E_INVALID;
}

const struct file_server reference_handlers = {
    .read = handle_read, .write = handle_write, .stat = handle_stat, .poll = handle_poll, .watch = handle_watch};
