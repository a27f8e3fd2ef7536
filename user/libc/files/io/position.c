/* A read at a file's own position needs no message while the process holds that position.
 *
 * 1. Only a private file's position is held, so no other process can use the server's meanwhile.
 * 2. Any other use of the file gives the position back first. file_of does that.
 * 3. A position is taken only while no other call has a reference to the file. A caller adds its reference and then
 *    reads `is_held`, and a taker sets `is_held` and then counts the references, so one of them sees the other.
 * 4. A known file (known_paths.h) begins with its position held, and gets a handle before it gives that back.
 * 5. A checkpoint needs nothing, because the position is in the process's memory. The process server reads it
 *    there for /proc (abi/held_positions.h). */
#include <base/assert.h>
#include <base/try.h>
#include <idl/file.h>
#include <stdckdint.h>
#include <unistd.h>

#include "direct_read.h"
#include "files/paths/known_paths.h"
#include "process/process.h"

enum {
    READS_BEFORE_TAKING = 8,
    OWN_REFERENCES = 2 /* of one descriptor and of the present call */
};

static bool is_held(const struct file_position *p)
{
    return __atomic_load_n(&p->is_held, __ATOMIC_SEQ_CST);
}

static void set_held(struct file_position *p, bool held)
{
    __atomic_store_n(&p->is_held, held, __ATOMIC_SEQ_CST);
}

/* With the lock. */
static bool take(struct open_file *file)
{
    struct file_position *p = &file->position;
    p->reads = 0;
    set_held(p, true);
    if (__atomic_load_n(&p->is_private, __ATOMIC_SEQ_CST) &&
        __atomic_load_n(&file->refs, __ATOMIC_SEQ_CST) == OWN_REFERENCES && direct_read_ask(file, &p->value)) {
        p->told = p->value;
        return true;
    }
    set_held(p, false);
    return false;
}

bool libc_position_enter(struct open_file *file)
{
    struct file_position *p = &file->position;
    if (!is_held(p) && (!p->is_private || __atomic_add_fetch(&p->reads, 1, __ATOMIC_RELAXED) < READS_BEFORE_TAKING))
        return false;
    os_mutex_lock(&p->lock);
    if (is_held(p) || take(file))
        return true;
    os_mutex_unlock(&p->lock);
    return false;
}

/* With the lock. It fails if a known file gets no handle. If the seek fails, the file's next use fails too. */
static err_t tell_server(struct open_file *file)
{
    struct file_position *p = &file->position;
    uint64_t unused;
    TRY(known_file_open(file));
    if (p->told != p->value)
        (void)file_seek(file->handle, DEADLINE_NEVER, (int64_t)p->value, SEEK_SET, &unused);
    p->told = p->value;
    return E_OK;
}

void libc_position_leave(struct open_file *file, size_t bytes_read)
{
    struct file_position *p = &file->position;
    ASSERT(is_held(p));
    p->value += bytes_read;
    os_mutex_unlock(&p->lock);
}

bool libc_position_seek(struct open_file *file, int64_t offset, int whence, uint64_t *position_out)
{
    struct file_position *p = &file->position;
    int64_t position;
    if (!is_held(p) || whence == SEEK_END)
        return false;
    signals_hold();
    os_mutex_lock(&p->lock);
    const int64_t base = whence == SEEK_CUR ? (int64_t)p->value : 0;
    const bool is_done = is_held(p) && !ckd_add(&position, base, offset) && position >= 0;
    if (is_done)
        *position_out = p->value = (uint64_t)position;
    os_mutex_unlock(&p->lock);
    signals_release();
    return is_done;
}

err_t libc_position_give_back(struct open_file *file)
{
    struct file_position *p = &file->position;
    if (!is_held(p))
        return E_OK;
    volatile struct signal_control *control = signal_control_of(os_ipc_buffer());
    signals_hold();
    const uint32_t interrupt = control->interrupt;
    control->interrupt = INTERRUPT_NEVER; /* the caller may be one that signals interrupt, such as flock */
    os_mutex_lock(&p->lock);
    err_t err = E_OK;
    if (is_held(p))
        err = tell_server(file);
    set_held(p, file_is_known(file));
    os_mutex_unlock(&p->lock);
    control->interrupt = interrupt;
    signals_release();
    return err;
}

err_t libc_position_share(struct open_file *file)
{
    __atomic_store_n(&file->position.is_private, false, __ATOMIC_SEQ_CST);
    return libc_position_give_back(file);
}

bool libc_position_is_local(const struct open_file *file)
{
    return __atomic_load_n(&file->position.is_private, __ATOMIC_SEQ_CST) || is_held(&file->position);
}

void libc_position_forget(struct open_file *file)
{
    const bool is_known = file_is_known(file);
    file->position = (struct file_position){.is_held = is_known, .value = is_known ? file->position.value : 0};
}
