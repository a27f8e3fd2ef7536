/* What the files of this module share. */
#pragma once

#include "events.h"

extern struct vfs_events *events; /* NULL before the first queue */

err_t events_label(struct request *r, const struct inotify_label_in *in, struct inotify_label_out *out);
