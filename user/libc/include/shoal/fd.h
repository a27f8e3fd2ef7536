/* Between descriptors of the C library and handles of Shoal. */
#pragma once

#include <abi/types.h>

/* A descriptor for an Endpoint of the file service; takes the handle over, also on failure (-1 and errno). */
int shoal_fd_open(handle_t file);

/* The Endpoint behind a descriptor; it stays the descriptor's. HANDLE_NONE and errno EBADF if there is none. */
handle_t shoal_fd_handle(int fd);

/* The errno value of the last write, fsync or close that failed to store data in a regular file since the previous
 * call; 0 if there was none. The caller reports it: exit no longer does. */
int shoal_take_write_error(void);

/* After a successful flock: its loss does not kill the caller, which promises to notice that itself. Reads of the file
 * then fail. The other programs that have the descriptor are still killed. */
void shoal_flock_spare_caller(int fd);

/* The service behind /data on the node that this process runs on. The caller closes the handle. */
err_t shoal_data_service(handle_t *service_out);

/* Closes the cached handles to servers, after the startup handles were replaced. No other thread may be using a path.
 */
void shoal_mounts_forget(void);
