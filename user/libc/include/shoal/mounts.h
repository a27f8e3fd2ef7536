/* A process's root and working directory. */
#pragma once

#include <abi/types.h>

/* The root that the process runs in (abi/idl/images.msg); HANDLE_NONE outside an image. The handle stays libc's. */
handle_t shoal_root(void);

/* Blocks. From now on this process and those it starts run in the image with this hash, on a new writable layer. The
 * working directory keeps its name. No other thread may be using a path. E_NO_DEVICE: the node has no image server. */
err_t shoal_root_enter(const char *hash);

#define VOLUME_PATH_BYTES 256u

/* Blocks. From now on all programs of this process's root see `folder`, a canonical path below /data, at /data. No
 * other thread may be using a path. */
err_t shoal_root_set_volume(const char *folder);

/* As getcwd, but a directory that was removed has its last name. `to` takes 1024 bytes. */
char *shoal_directory_name(char *to);
