/* Change events. As with Linux's client, a watch reports what programs on this node do, and no other host's changes.
 * The node's name space has the watches and applies user/lib/vfs. This client only knows which files have some.
 *
 * 1. A file's id is a hash of its handle. So it is the same on every node, and a watch keeps no inode in memory.
 * 2. A change is reported before its request is answered.
 * 3. The hidden name of an orphan gives no events. The file's watches end when that name is removed. */
#pragma once

#include <vfs/change_events.h>

#include "names.h"

struct file_key events_key(const struct inode *inode);

/* Adds to the events that are reported for a file. False without memory. */
bool events_want(uint64_t id, uint32_t mask);
/* Between these two, the caller repeats events_want for every watch. The second forgets all others. */
void events_begin_sweep(void);
void events_end_sweep(void);

/* Whether a use of the file may give an event. */
bool events_are_wanted(const struct inode *inode);
void events_of_use(const struct inode *inode, uint32_t mask);
/* The file has no name any more, and nothing uses it. */
void events_of_end(const struct inode *inode);
/* `linked` is NULL for a new file. */
void events_of_new_name(struct name name, uint32_t kind, const struct inode *linked);

/* Blocks. Before a file loses a name: updates its count of links if a watch depends on that. */
err_t events_before_loss(struct inode *inode, const struct identity *who);
void events_of_removal(struct name name, const struct inode *inode);
/* `replaced` may be NULL. */
void events_of_rename(struct name from, const struct inode *inode, struct name to, const struct inode *replaced);
