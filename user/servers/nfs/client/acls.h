/* POSIX ACLs, through the NFSACL protocol of Linux and Solaris. The server stores and applies them. All functions
 * block.
 *
 * 1. The umask does not apply in a directory that has a default ACL. That ACL limits a new file's mode instead.
 * 2. Programs see an ACL as an extended attribute in Linux's format, with Shoal's ids.
 * 3. A site id that nobody here has is shown plus ACL_UNMAPPED_BASE. So a program that edits an ACL keeps that entry.
 */
#pragma once

#include <vfs/xattr.h>

#include "opened.h"

#define ACL_UNMAPPED_BASE 1000000000u

/* The mode of a new file. `masked` are the bits that the umask has taken from *mode. */
err_t acls_apply_default(struct inode *directory, const struct identity *who, uint32_t masked, uint32_t *mode);
/* Saves the call for a directory that this client has just made. */
void acls_inherit(struct inode *directory, const struct inode *parent);

/* A request for extended attributes. ACLs are the only ones. */
err_t acls_xattr(struct inode *inode, const struct identity *who, struct vfs_xattr_call *call);
