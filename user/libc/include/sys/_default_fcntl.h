/* newlib's, with the remaining POSIX flags. */
#pragma once

/* newlib's struct flock declares `short l_pid`, which is too small for a cluster-wide pid. */
#define l_pid                                                                                                          \
    l_reserved;                                                                                                        \
    int l_pid
#include_next <sys/_default_fcntl.h>
#undef l_pid

#define O_DSYNC  O_SYNC
#define O_RSYNC  O_SYNC
#define O_NDELAY O_NONBLOCK

#define POSIX_FADV_NORMAL     0
#define POSIX_FADV_RANDOM     1
#define POSIX_FADV_SEQUENTIAL 2
#define POSIX_FADV_WILLNEED   3
#define POSIX_FADV_DONTNEED   4
#define POSIX_FADV_NOREUSE    5

int posix_fadvise(int fd, off_t offset, off_t length, int advice);
int posix_fallocate(int fd, off_t offset, off_t length);

#if __GNU_VISIBLE
#define O_TMPFILE (0x800000 | O_DIRECTORY)

#define FALLOC_FL_KEEP_SIZE  0x01
#define FALLOC_FL_PUNCH_HOLE 0x02
#define FALLOC_FL_ZERO_RANGE 0x10

int fallocate(int fd, int mode, off_t offset, off_t length);

#define O_NOATIME 0x1000000

#define F_SETPIPE_SZ 1031
#define F_GETPIPE_SZ 1032

#define SPLICE_F_MOVE     1
#define SPLICE_F_NONBLOCK 2
#define SPLICE_F_MORE     4
#define SPLICE_F_GIFT     8

#define SYNC_FILE_RANGE_WAIT_BEFORE 1
#define SYNC_FILE_RANGE_WRITE       2
#define SYNC_FILE_RANGE_WAIT_AFTER  4

struct iovec;
ssize_t splice(int from, off_t *from_offset, int to, off_t *to_offset, size_t bytes, unsigned flags);
ssize_t tee(int from, int to, size_t bytes, unsigned flags);
ssize_t vmsplice(int fd, const struct iovec *pieces, size_t count, unsigned flags);
ssize_t readahead(int fd, off_t offset, size_t bytes);
int sync_file_range(int fd, off_t offset, off_t bytes, unsigned flags);
#endif
