/* vfork. The child borrows the guest's memory, and the parent blocks on a pipe that closes when the child calls exec or
 * ends. The child's stores go to copies of the pages.
 *
 * A child that cannot exec reports why in variables on the parent's stack: glibc's posix_spawn and gcc do. So a child
 * that exits sends that part of its stack through the pipe, and the parent takes over the bytes that the child changed.
 */
#include <abi/file.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/syscall.h>
#include <string.h>
#include <unistd.h>

#include "../files/files.h"
#include "../ptrace/tracee.h"

#define WINDOW_BYTES 3968u /* above the parent's stack pointer; fits one message */
#define RETRY_US     1000

/* Set in the child. The handle is no descriptor, so the guest cannot close it, and exec does. */
static handle_t to_parent;
static uint8_t *window;
static uint32_t window_bytes;

static handle_t take_handle(int fd)
{
    const handle_t handle = descriptor_handle(fd);
    close(fd);
    return handle;
}

void vfork_forget(void)
{
    if (to_parent)
        os_handle_close(to_parent);
    to_parent = HANDLE_NONE;
}

void vfork_child_exits(void)
{
    uint32_t written;
    if (to_parent && window_bytes && can_read(window, window_bytes))
        (void)file_write(to_parent, DEADLINE_NEVER, FILE_OFFSET_OWN, window, window_bytes, &written);
}

static void await_child(handle_t from_child, uint8_t *stack, const uint8_t *before, uint32_t bytes)
{
    uint8_t after[WINDOW_BYTES];
    uint32_t count = 0;
    err_t err;
    for (;;) {
        err = file_read(from_child, DEADLINE_NEVER, FILE_OFFSET_OWN, bytes, after, bytes, &count);
        if (err != E_FULL && err != E_INTERRUPTED)
            break;
        usleep(RETRY_US); /* the child still needs the stack as it is */
    }
    for (uint32_t i = 0; !err && i < count; i++)
        if (after[i] != before[i])
            stack[i] = after[i];
}

/* The lock also keeps another thread's fork from inheriting the pipe. */
pid_t fork_and_wait(uint64_t clone_flags)
{
    const bool lends = clone_flags & CLONE_VM;
    uint8_t before[WINDOW_BYTES], *stack = (uint8_t *)task.guest->registers.rsp;
    const uint32_t in_page = (uint32_t)(PAGE_BYTES - (uint64_t)stack % PAGE_BYTES);
    const uint32_t bytes = can_write(stack, WINDOW_BYTES) ? WINDOW_BYTES : in_page;
    int ends[2];
    if (bytes > WINDOW_BYTES)
        call_fail(EFAULT);
    memcpy(before, writable(stack, bytes), bytes);
    runtime_lock();
    if (pipe2(ends, O_CLOEXEC)) {
        runtime_unlock();
        call_fail(EAGAIN);
    }
    const handle_t reader = take_handle(ends[0]), writer = take_handle(ends[1]);
    pid_t (*const copy)(void) = lends ? shoal_fork_borrowing : fork;
    const pid_t pid = reader && writer ? copy() : (errno = EAGAIN, -1);
    if (pid == 0) {
        vfork_forget();
        to_parent = writer;
        window = stack;
        window_bytes = lends ? bytes : 0;
    } else {
        os_handle_close(writer);
    }
    runtime_unlock();
    if (pid > 0) {
        tracee_created(clone_flags, pid);
        await_child(reader, stack, before, bytes);
        tracee_vfork_done(clone_flags, pid);
    }
    os_handle_close(reader);
    return pid;
}
