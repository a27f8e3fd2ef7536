/* The part of the mount table that differs between roots. All functions may block. */
#pragma once

#include "route.h"

/* Changes the start of an absolute path that lies in a volume. */
err_t volumes_route(struct start *s);
/* The top of the volume that the start's directory was reached through, or HANDLE_NONE. The caller closes it. */
err_t volumes_top(const struct start *s, handle_t *top_out);
/* The inode of that top; 0 after an error. */
uint64_t volumes_top_inode(handle_t directory);
/* Turns a path of the cluster's /data, or of /net, into this process's. `directory` is open at it, or HANDLE_NONE.
 * E_UNREACHABLE: no volume has it. */
err_t volumes_name(handle_t directory, char path[PATH_MAX_BYTES]);
/* Moves a path from one side of another root's volumes to the other side. E_UNREACHABLE: that root has volumes, and
 * none has the path, which is unchanged. */
enum volume_side { VOLUME_SOURCE, VOLUME_TARGET };
err_t volumes_translate(handle_t root, enum volume_side from, char *path, size_t capacity);
bool volumes_exist(void); /* true in doubt */
bool volumes_forbid_changes(struct path_at in_data);
bool volumes_have_target(const char *absolute);
/* The path may lead to a volume inside another one, which no server knows. */
bool volumes_mention(const char *path);
/* For another root. No other thread may be using a path. */
void volumes_forget(void);
