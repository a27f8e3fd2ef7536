/* The volumes of a root, for `image run`. Not a stable interface of the SDK. All functions block, and no other thread
 * may be using a path. */
#pragma once

#include <shoal/mounts.h>

enum volume_flags {
    VOLUME_READ_ONLY = 1,
    VOLUME_FILE = 2,  /* the source is no directory */
    VOLUME_NESTED = 4 /* the target lies in another volume */
};

/* From now on new programs of this root see `source`, a path in /data, at `target`. Both are canonical. Numbers rise
 * from 0, whose target is /data. With an empty source, the image's own /data shows there. */
err_t shoal_root_add_volume(uint32_t number, const char *source, const char *target, uint32_t flags);
/* E_NO_ENTRY: it has not been added. */
err_t shoal_root_volume(uint32_t number, char source_out[VOLUME_PATH_BYTES]);

struct shown_volume {
    const char *source, *target;
    uint32_t flags;
};

/* For any thread. False: this process has no such volume. */
bool shoal_volume_at(uint32_t number, struct shown_volume *out);
/* As shoal_root_enter, for a root that exists. Takes the handle over. */
void shoal_root_join(handle_t root);
