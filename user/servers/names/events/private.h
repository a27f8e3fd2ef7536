/* What the files of this module share. */
#pragma once

#include "events.h"

extern struct vfs_events *events; /* NULL before the first queue */

err_t events_label(struct request *r, const struct inotify_label_in *in, struct inotify_label_out *out);

/* Ends the reads without events (memory/direct_read.c) of a node and of the files in it. */
void events_before_watch(uint32_t node);
