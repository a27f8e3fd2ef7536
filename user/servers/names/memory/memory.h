/* Memory files: the nodes and the contents of /tmp, /dev/shm, scratch directories and the layers of images.
 *
 * This module owns the tree of nodes (memfs.h), the pool of pages (pages.h), the Memory objects of files, and the
 * accounts that limit them (quota.h and area.h). It knows nodes by number, and leaves paths to the name space.
 *
 * 1. A node exists while it has a name or a hold. Afterwards another file gets its number.
 * 2. A file's contents are either in pages of the pool or in one Memory, and never in both. They move to a Memory when
 *    the file is mapped or grows large. At most names.memories_max files have one.
 * 3. One Budget pays for the pool and for those Memory objects, so files cannot starve the server itself. A write that
 *    finds no space fails with E_FULL.
 * 4. Files leave a reserve of the pool to pipes and change events. Their owners have shares of the rest, of the nodes,
 *    and of the Memory objects.
 * 5. Other modules read nodes and set their attributes directly, but they change names and contents only through
 *    functions. They keep these fields of their own in a node:
 *      - The name space has `traits`, `view`, `origin`, `job`, `is_proxy` and `device`.
 *      - The name space has the `tag` of an endpoint or a socket, and the pipes have that of a named pipe.
 *      - The change events have `has_label`, and the tasks have `users`.
 *      - Spilling has the fields from `area` to `page_cache`. */
#pragma once

#include "files/files.h"
#include "memfs.h"
#include "pages.h"
#include "seals.h"

#include <idl/direct_read.h>
#include <vfs/serve.h>

extern struct memfs memfs;
extern struct pages page_pool;

extern const struct direct_read_server direct_read_handlers;

/* ---- space ---- */

void memory_init(void);
/* Returns the Budget of rule 3. */
handle_t memory_budget(void);
/* Returns the one for the Memory objects of an owner's files, or HANDLE_NONE. For an account it is a part of that one,
 * because stores to a mapping take pages without a request. */
handle_t memory_budget_of(uint32_t owner);
uint64_t memory_free_bytes(uint32_t node); /* for this file, or for new ones in this directory */

/* ---- requests ---- */

/* Writes as memfs_write does, and moves the contents between the pool and a Memory where that helps. */
err_t file_write_in_memory(const struct request *r, struct memfs_node *node, uint64_t offset, const void *from,
                           uint32_t count, uint32_t *written_out);
err_t mapping_serve(struct request *r, const struct file_memory_in *in, struct file_memory_out *out);
err_t allocate_serve(struct request *r, const struct file_allocate_in *in, struct file_allocate_out *out);
err_t xattrs_serve_file(struct request *r, const struct file_xattr_in *in, struct file_xattr_out *out);
err_t xattrs_read(const struct vfs_node *file, const struct directory_xattr_at_in *in,
                  struct directory_xattr_at_out *out);

/* ---- a file's Memory ---- */

extern const struct memfs_memory_ops mapping_ops;
err_t mapping_give_memory(struct memfs_node *node);            /* unless it has one */
err_t mapping_extend(struct memfs_node *node, uint64_t bytes); /* by a hole; its Memory is not in use */
void mapping_recall_grants(struct memfs_node *node);
/* As memfs_next_page, for a file with or without a Memory. */
uint64_t mapping_next_page(const struct memfs_node *node, uint64_t offset);
/* Updates the node's times if a mapping has stored to it. */
void mapping_note_stores(struct memfs_node *node);
bool mapping_is_in_use(const struct memfs_node *node); /* it has a Memory */
uint64_t mapping_resident_bytes(const struct memfs_node *node);
void mapping_charge(struct memfs_node *node); /* its quota, with those bytes */
/* Gives an empty file the Memory of another. False: it needs a copy. */
bool mapping_clone(struct memfs_node *from, struct memfs_node *to);
