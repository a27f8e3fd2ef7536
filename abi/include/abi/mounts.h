/* The paths that libc's mount table knows (user/libc/files/paths/mounts.c). */
#pragma once

#define MOUNT_DATA "/data"
/* Where a file in /tmp or /dev/shm begins in its Memory. Programs of release 0.2 keep a header in front of it. */
#define MOUNT_MEMORY_OFFSET ((8ull << 20) + 4096)

#define MOUNT_SHARED_MEMORY "/dev/shm"

/* Only in an image: */
#define MOUNT_DEVICES  "/dev"
#define MOUNT_SERVICES "/svc"
#define MOUNT_JOBS     "/tmp/.jobs"
#define MOUNT_OUTSIDE  "/shoal" /* the name space that the process would have outside the image */

/* The environment variable that shows single files at other paths: "PATH\nFILE\n" for each, both canonical. */
#define MOUNT_BINDS "SHOAL_BINDS"

/* A layer's new directories have inode numbers from here on. Those of an image's files are lower. */
#define LAYER_NEW_INODES (1ull << 62)
