/* A root: an image with a private writable layer.
 *
 * The layer is a tree of entries that overlays the image. Looking a name up adds an entry for it, so every operation
 * works on entries; those that only repeat the image are dropped again when there are many. Directories and changed
 * attributes live in their entries. Any other file that is created or written is "stored": it is a file with a number
 * as its name, in the layer's own directory of the node's name space, and programs get that server's handles for it.
 *
 * Rules:
 * - One request at a time works on a layer, under its mutex. Functions that look at the image or at stored files block.
 * - A directory has at most one entry for a name. An entry with a parent is in the hash table and in that parent's
 * list.
 * - A change that fails leaves all names and contents as they were. So it allocates first, or is undone without memory.
 * - A pointer to an entry is valid until the request ends or removes it. `opens` keeps it for longer. */
#pragma once

#include "content.h"

#include <abi/ipc.h>
#include <abi/known_paths.h>
#include <abi/roles.h>
#include <base/hash_table.h>

#define LAYER_PATH_BYTES  1024u
#define STORED_PATH_BYTES 64u

struct entry {
    struct entry *parent;          /* NULL: the root, or an entry that was removed while open */
    struct entry *first, *last;    /* children, in the order of `sequence` */
    struct entry *previous, *next; /* siblings */
    struct hash_link link;
    uint64_t sequence;
    char *name;
    uint32_t opens;
    uint32_t watched;      /* the masks of all watches that it has had */
    bool changed;          /* it differs from the image */
    bool shadows;          /* the image's directory has this name too */
    bool removed;          /* it only hides that name */
    bool mount_point;      /* libc sends its paths to another server */
    bool has_changed_name; /* it, and all below it, is hidden from the known paths */
    uint8_t marked_names;  /* of a directory: see known.c */
    bool offered;          /* its contents are still to be copied from the node: see shared.c */
    uint64_t stored;       /* the number of its stored file, or 0. Of `attributes`, only the kind then counts */
    uint64_t xattrs;       /* of a directory: the stored file that holds its extended attributes, or 0 */
    uint64_t hides_ns;     /* the change time of the node's file that this name hides, or 0: see shared.c */
    uint64_t generated_ns; /* when the system last wrote this file, or 0: see furnish.c */
    struct file_attributes attributes;
    struct erofs_data data; /* in the image; empty for a new directory */
};

/* What a layer has for abi/known_paths.h. */
struct layer_known {
    struct known_changes changes;
    bool is_used;            /* a program has got them */
    struct known_path *walk; /* gets the marks of the walk in progress, or NULL */
};

/* Where the next answer of a save continues. Any change of the tree clears it. */
struct layer_cursor {
    const struct entry *entry; /* or NULL */
    uint32_t depth;
    uint64_t index; /* of the saved entries before it */
};

struct layer {
    struct os_mutex mutex;
    uint32_t badges;         /* its root handle and open files */
    struct content *content; /* NULL while it is suspended */
    handle_t names;          /* the node's name space, with the layer's role */
    uint32_t user;           /* whom `names` stands for */
    uint64_t number;         /* of its directory there; 0: none yet */
    uint64_t sequence;
    uint64_t inode_base; /* the high half of the numbers of the image's files */
    struct entry *root;
    struct hash_table entries; /* by directory and name */
    uint32_t looked_up;
    struct layer_cursor saving;
    struct layer_known *known;
    uint64_t space;          /* of its struct file_key; 0 before the first watch */
    struct entry *forgotten; /* by the last request, linked by `next` */
    char *furnished;         /* of a build: the paths of those files, each with its zero byte, and then an empty one */
    struct site_path *site_paths;
    /* See environments.c. */
    struct environment *environment; /* or NULL */
    struct layer *earlier;
    uint64_t carried; /* its `sequence` when all its files were last carried to a newer layer */
    bool is_discarded;
    uint32_t resolver_crc; /* of the text that the server last wrote to /etc/resolv.conf */
};

static inline bool entry_is_uncarried(const struct layer *l, const struct entry *e)
{
    return e->sequence > l->carried || e->stored > l->carried;
}

static inline bool layer_is_build(const struct layer *l)
{
    return l->furnished != NULL;
}

/* Whether its stored files can have any owner. Otherwise they belong to its user. */
static inline bool layer_keeps_owners(const struct layer *l)
{
    return l->user == OWNER_ADMIN || layer_is_build(l);
}

/* ---- layer.c: the tree ---- */

/* Takes `content` and `names` over. `user` is who `names` stands for. */
err_t layer_create(struct content *content, handle_t names, uint32_t user, struct layer **layer_out);
err_t layer_create_for(struct environment *environment, struct content *content, handle_t names, uint32_t user,
                       struct layer **layer_out);
void layer_destroy(struct layer *l);
/* Releases the image of a layer that has no objects, and all entries that can be looked up again. */
void layer_suspend(struct layer *l);
/* Takes over the same image and a newer handle of the same user. The layer need not be suspended. */
void layer_resume(struct layer *l, struct content *content, handle_t names);
/* Between requests: drops entries that can be looked up again, if there are many. */
void layer_trim(struct layer *l);
uint64_t layer_inode_number(const struct layer *l, uint64_t in_image);

/* The entry that the layer has for a name, also a `removed` one, or NULL. */
struct entry *entry_known(const struct layer *l, const struct entry *directory, const char *name);
/* E_NO_ENTRY. */
err_t entry_child(struct layer *l, struct entry *directory, const char *name, struct entry **entry_out);
/* Adds a name that entry_child did not find. The caller stores the file, unless it is a directory. */
err_t entry_create(struct layer *l, struct entry *directory, const char *name, uint32_t kind, uint32_t mode,
                   struct entry **entry_out);
/* Undoes entry_create after the file could not be stored. */
void entry_withdraw(struct layer *l, struct entry *e);
/* E_NOT_EMPTY, E_BUSY. */
err_t entry_remove(struct layer *l, struct entry *e);
/* Withdraws an offered entry. Pointers to it stay valid until the request ends. */
err_t entry_forget(struct layer *l, struct entry *e);
/* Forgets all changes at and below its name, so that the image shows there again. */
void entry_revert(struct layer *l, struct entry *e);
/* Replaces what has the name, which must not be `e` itself. */
err_t entry_move(struct layer *l, struct entry *e, struct entry *directory, const char *name);
/* Gives each entry the other's name. */
void entry_exchange(struct layer *l, struct entry *a, struct entry *b);
void entry_close(struct entry *e);
/* Written at the end of `buffer`. NULL: it has none, or none that fits. */
const char *entry_path(const struct layer *l, const struct entry *e, char buffer[LAYER_PATH_BYTES]);
/* The directory's entry at or after *position, which starts at 0 and is moved on. E_NO_ENTRY: the end. */
err_t entry_next(struct layer *l, const struct entry *directory, uint64_t *position, const struct entry **hint,
                 struct erofs_entry *out);

/* For a restore: removes all entries and stored files, of which none may be open. */
void layer_clear(struct layer *l);
/* Appends an entry that is to be filled in. `inode` is the number that it had in another layer, or 0, and it keeps
 * that. */
err_t entry_restore(struct layer *l, struct entry *directory, const char *name, uint64_t inode,
                    struct entry **entry_out);

/* An entry without a name for a file of the image. entry_close frees it. */
err_t entry_of_removed(const struct layer *l, uint32_t in_image, struct entry **entry_out);

/* ---- known.c. Each change of an entry calls one of these, which may recall the grants of the layer's programs. ----
 */

/* Its attributes or contents differ from the image's. Sets `changed`. */
void known_change_file(const struct layer *l, struct entry *e);
/* Its name leads to something else than in the image, or is about to. */
void known_change_name(const struct layer *l, struct entry *e);
/* It was loaded from a checkpoint. */
void known_change_restored(const struct layer *l, struct entry *e);

/* ---- stored.c: files in the name space ---- */

/* The user that a handle to this node's name space stands for. E_ACCESS: it is no such handle. */
err_t stored_user_of(handle_t names, uint32_t *user_out);
/* Removes what an earlier server left. */
void stored_clean_up(void);
err_t stored_begin(struct layer *l);
void stored_end(struct layer *l);
void stored_directory(const struct layer *l, char path_out[STORED_PATH_BYTES]);
void stored_path(const struct layer *l, uint64_t number, char path_out[STORED_PATH_BYTES]);
err_t stored_attributes(const struct layer *l, const char *path, struct file_attributes *attributes_out);
void stored_unlink(const struct layer *l, uint64_t number);
/* Copies a file of the image into the layer, unless it is there. `empty` leaves its bytes out. */
err_t stored_copy_up(struct layer *l, struct entry *e, bool empty);
/* Stores a file like the one at `source` in the name space. A regular file is empty until stored_import fills it. */
err_t stored_begin_import(struct layer *l, const char *source, uint32_t kind, uint64_t *number_out);
err_t stored_import(const struct layer *l, const char *source, const struct file_attributes *a, uint64_t number);
/* Deletes a stored file that the present request has made. The entry is as it was before. */
void stored_drop_copy(struct layer *l, struct entry *e);
void stored_drop_xattrs(const struct layer *l, struct entry *e);
/* These work on any entry, stored or not. */
err_t entry_attributes(const struct layer *l, const struct entry *e, struct file_attributes *attributes_out);
err_t entry_change(const struct layer *l, struct entry *e, uint32_t which, const struct file_attributes *values);
err_t entry_readlink(const struct layer *l, const struct entry *e, char target_out[LAYER_PATH_BYTES]);

/* ---- site_paths.c ---- */

/* Takes the present site paths of the NFS mounts, and adds the directories that they need. */
err_t layer_update_site_paths(struct layer *l);
void layer_forget_site_paths(struct layer *l);
/* For a new layer. It also takes those directories away. */
void layer_revert_site_paths(struct layer *l);
/* Whether a name of the directory leads to a mount. `found` is NULL if the layer lacks the name. */
bool layer_leads_to_mount(struct layer *l, const struct entry *directory, const struct entry *found);
/* Changes a stop that lies before such a name into PATH_STOP_SITE. */
struct vfs_stop;
void layer_name_mount(struct layer *l, struct vfs_stop *stop);

/* ---- furnish.c ---- */

/* Adds the mount points, /tmp and the resolver's files. */
err_t layer_furnish(struct layer *l);
/* If the task of that mark is a member of a job, gives the layer the host names of that job. */
err_t layer_name_members(struct layer *l, uint64_t task);
/* Whether the system wrote this file of an environment, and the user has not changed it. */
bool entry_is_generated(const struct layer *l, const struct entry *e);
/* Brings /etc/resolv.conf up to date, unless the user has changed it. */
void layer_refresh_resolver(struct layer *l);
