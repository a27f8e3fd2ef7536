/* Linux's extensions for files that newlib's headers lack. */
#pragma once

#include <sys/types.h>

/* For open: the descriptor only stands for the file, which with O_NOFOLLOW may be a symbolic link. */
#define O_PATH 0x2000000

/* For fcntl: record locks that belong to the open file. */
#define F_OFD_GETLK  36
#define F_OFD_SETLK  37
#define F_OFD_SETLKW 38

#define RENAME_NOREPLACE 1
#define RENAME_EXCHANGE  2 /* not in /data */

int renameat2(int from_directory, const char *from, int to_directory, const char *to, unsigned flags);
ssize_t sendfile(int to, int from, off_t *offset, size_t bytes);
