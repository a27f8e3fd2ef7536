/* Descriptors from handles and back. */
#include <fcntl.h>
#include <shoal/fd.h>

#include "libc.h"

int shoal_fd_open(handle_t file)
{
    return fd_open(file, 0, O_RDWR, 0);
}

static handle_t handle_of(int fd, bool shares)
{
    struct open_file *file = file_of(fd);
    if (!file)
        return HANDLE_NONE;
    if (shares)
        (void)libc_position_share(file); /* if that fails, it has no handle */
    handle_t handle = file->handle;
    file_release(file); /* the descriptor still holds it */
    return handle;
}

handle_t shoal_fd_handle(int fd)
{
    return handle_of(fd, true);
}

handle_t libc_fd_handle(int fd)
{
    return handle_of(fd, false);
}
