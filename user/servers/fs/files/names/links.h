/* An inode's links, and hidden ones among them.
 *
 * A hidden link keeps an inode for a checkpoint without a trace for programs. Its entry is in a directory that has only
 * such entries. They are not listed and not counted as links, and they go when their directory is removed.
 * The functions that return an err_t block. */
#pragma once

#include "files/names/directory.h"
#include "quorum/garbage.h"

struct hidden_name {
    char text[17];
};

struct hidden_name hidden_name_of(uint64_t number);
bool links_fit_transaction(const struct inode *inode);
/* Gives the inode the entry, in place of the link `replaced` unless that is 0. The caller removes that one's entry. */
void links_move(struct view *view, const struct slot *slot, struct inode *inode, uint64_t replaced, uint64_t id);
/* The same for an inode of any size, and commits. */
err_t links_commit(struct view *view, const struct slot *slot, struct inode *inode, uint64_t replaced, uint64_t id);
/* Removes one of several links in the commit that removes its entry, so that no loss of a node leaves the count too
 * high. False: it is the last link or the inode is too large, so the reaper must drop it afterwards. */
bool links_remove(struct view *view, struct inode *inode, uint64_t id);

/* A place for a hidden entry. Call it before changing anything. E_NO_ENTRY: the directory is gone. */
err_t links_find_hidden(struct view *view, uint64_t directory, const struct hidden_name *name, struct slot *slot);
/* Gives a file a hidden link in the directory, unless it has one there or many elsewhere. */
err_t links_hold(struct fs *fs, uint64_t inode, uint64_t directory);
/* Removes a directory's entries if they are hidden. E_NOT_EMPTY: they are not. */
err_t links_release(struct fs *fs, uint64_t directory);
/* E_EXISTS if the inode has a hidden link in a directory whose parent is not `parent`. */
err_t links_require_hidden_below(struct fs *fs, uint64_t inode, uint64_t parent);
/* E_NO_ENTRY unless the inode has the link, and that has its entry. */
err_t links_require(struct fs *fs, uint64_t inode, uint64_t link);
/* Deletes the inode with its last link, unless it is open (E_BUSY). */
err_t links_drop(struct fs *fs, struct garbage link, bool is_open);
err_t links_confirm_unlinked(struct fs *fs, uint64_t inode, uint64_t link); /* E_EXISTS: it has an entry again */
