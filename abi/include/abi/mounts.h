/* The paths that libc's mount table knows (user/libc/files/mounts.c). */
#pragma once

#define MOUNT_DATA          "/data"
#define MOUNT_SHARED_MEMORY "/dev/shm"

/* Only in an image: */
#define MOUNT_DEVICES  "/dev"
#define MOUNT_SERVICES "/svc"
#define MOUNT_JOBS     "/tmp/.jobs"
#define MOUNT_OUTSIDE  "/shoal" /* the name space that the process would have outside the image */

/* The environment variable that shows single files at other paths: "PATH\nFILE\n" for each, both canonical. */
#define MOUNT_BINDS "SHOAL_BINDS"
