/* Random bytes from the kernel's generator, directly or through this node's /dev/urandom. */
#include <idl/file.h>
#include <idl/names.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <sys/random.h>

#include "files/files.h"

#define ENTROPY_BYTES_MAX 256u

static err_t read_device(void *to, uint32_t bytes)
{
    handle_t device;
    uint32_t count = 0;
    err_t err = names_open(mount_local_names(), DEADLINE_NEVER, OPEN_READ, 0, "/dev/urandom", &device, NULL, NULL);
    if (err)
        return err;
    err = file_read(device, DEADLINE_NEVER, FILE_OFFSET_OWN, bytes, to, bytes, &count);
    os_handle_close(device);
    return !err && count != bytes ? E_IO : err;
}

int getentropy(void *to, size_t bytes)
{
    if (bytes > ENTROPY_BYTES_MAX)
        return libc_fail(EIO);
    if (os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_RANDOM, (uint64_t)to, bytes, 0, 0).err == E_OK)
        return 0;
    return read_device(to, (uint32_t)bytes) == E_OK ? 0 : libc_fail(ENOSYS);
}

ssize_t getrandom(void *to, size_t bytes, unsigned flags)
{
    if ((flags & ~(GRND_NONBLOCK | GRND_RANDOM | GRND_INSECURE)) || ((flags & GRND_RANDOM) && (flags & GRND_INSECURE)))
        return libc_fail(EINVAL);
    for (size_t done = 0; done < bytes; done += ENTROPY_BYTES_MAX)
        if (getentropy((char *)to + done, bytes - done < ENTROPY_BYTES_MAX ? bytes - done : ENTROPY_BYTES_MAX))
            return -1;
    return (ssize_t)bytes;
}

/* newlib's generator would give a forked child the same numbers as its parent. */
void arc4random_buf(void *to, size_t bytes)
{
    if (getrandom(to, bytes, 0) < 0)
        abort();
}

uint32_t arc4random(void)
{
    uint32_t number = 0;
    arc4random_buf(&number, sizeof number);
    return number;
}
