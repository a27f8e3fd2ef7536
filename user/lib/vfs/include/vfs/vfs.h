/* The path walk and the POSIX rules of every file system. Pure; a call blocks if its back end does.
 *
 * A server calls one function for a request. E_OK means that the request is allowed, and the places say where it
 * applies. The server then stores the change, and may still refuse it for lack of space or with E_NOT_EMPTY.
 *
 * - The server stores the change on the objects that it has described. Nothing may change them in between, or the
 *   server must notice that and start again.
 * - Each step of a walk needs the permission to search its directory.
 * - The caller's role always counts. The ids that its process has chosen can refuse more; see ids.c.
 * - E_SYMLINK hands the path back to the caller, who knows the mounts. A walk ends so at a link that it cannot follow,
 *   and at a mount point that it has reached from an open directory or through a link.
 * - Where several errors apply, the result is Linux's. */
#pragma once

#include <abi/directory.h>
#include <abi/file_ids.h>
#include <abi/path_stop.h>

#define VFS_ROOT         0u /* the id at which absolute paths start */
#define VFS_NAME_MAX     255u
#define VFS_TARGET_BYTES 1024u /* of a symbolic link, with the ending 0 */

enum vfs_trait {
    VFS_READ_ONLY = 1,    /* its contents and attributes cannot change */
    VFS_FIXED = 2,        /* its name cannot be removed */
    VFS_CLOSED = 4,       /* a directory that takes no new names */
    VFS_REMOVED = 8,      /* a directory that is only still open */
    VFS_MOUNT_POINT = 16, /* the caller may have another file system here */
    VFS_SHARED = 32,      /* a directory in which another user may have planted a name */
    VFS_REDIRECTS = 64,   /* a directory for vfs_ops.redirect */
    /* The next three come with a name; see vfs_ops.traits_of_name. */
    VFS_RESERVED = 128,        /* only the admin role adds the name */
    VFS_STORE = 256,           /* a directory that anybody may create, and that then belongs to the admin role */
    VFS_DROP_BOX = 512,        /* the same, and anybody may add regular files to it, but not list it */
    VFS_FIRST_OWN_TRAIT = 1024 /* this bit and the higher ones are the back end's */
};

struct vfs_node {
    uint64_t id; /* the back end's own */
    uint32_t kind, mode, user, group;
    uint32_t traits;
};

/* One name that is looked up. It has no terminator. */
struct vfs_step {
    struct vfs_node *directory;
    const char *name;
    size_t bytes;
    bool is_last;
};

struct vfs_path {
    uint64_t start; /* a directory, or VFS_ROOT. Leading slashes mean nothing */
    const char *text;
    bool follow;      /* a final symbolic link. If the walk cannot, that gives E_SYMLINK */
    uint32_t use;     /* for vfs_ops.redirect */
    bool is_confined; /* any link or ".." gives E_SYMLINK */
};

struct vfs;

struct vfs_ops {
    /* Of VFS_ROOT, or of the start of a path. */
    err_t (*describe)(const struct vfs *v, uint64_t id, struct vfs_node *node_out);
    /* E_NO_ENTRY. Never gets "." or "..". */
    err_t (*lookup)(const struct vfs *v, const struct vfs_step *step, struct vfs_node *node_out);
    err_t (*parent)(const struct vfs *v, const struct vfs_node *directory, struct vfs_node *node_out);
    err_t (*readlink)(const struct vfs *v, const struct vfs_node *link, char target_out[VFS_TARGET_BYTES]);
    /* Whether two names lead to one file. */
    err_t (*is_same)(const struct vfs *v, const struct vfs_node *a, const struct vfs_node *b, bool *is_same_out);
    /* Whether `inner` is the directory `outer`, or lies below it. */
    err_t (*contains)(const struct vfs *v, const struct vfs_node *outer, const struct vfs_node *inner,
                      bool *contains_out);
    /* May replace the step's directory and name, and returns whether it has. */
    bool (*redirect)(const struct vfs *v, const struct vfs_path *path, struct vfs_step *step);
    /* Also of a missing name. Only called in a directory that has VFS_STORE or a higher trait. */
    uint32_t (*traits_of_name)(const struct vfs_step *step);
    /* For a request with ids. May be NULL if a node has the file's present mode and owners, and its inode as the id. */
    err_t (*attributes)(const struct vfs *v, const struct vfs_node *node, struct file_attributes *attributes_out);
    bool opens_programs; /* the server applies vfs_check_program to each file that it opens with OPEN_PROGRAM */
};

/* A file system, as one request sees it. */
struct vfs {
    const struct vfs_ops *ops;
    void *tree;     /* the back end's own */
    uint32_t user;  /* whose permissions count; 0, the admin role, may do anything */
    uint32_t owner; /* of new files */
    /* Its root is the caller's, so any walk can follow any link. Otherwise only a walk from an open directory follows
     * links, and only relative ones. */
    bool is_callers_root;
    const struct file_ids *ids; /* that came with the request, or NULL */
};

/* Whether an account is in a group of os/account_groups.h. The rules ask only where that decides. A server sets it at
 * its start; with NULL, groups have no members. No other request may run during the call. */
extern bool (*vfs_has_member)(uint32_t group, uint32_t user);
/* The one for a server whose cluster handle can read GROUP_LIST_KEYS. */
bool vfs_cluster_has_member(uint32_t group, uint32_t user);
/* Until when that would answer true without asking again. 0: the user is no member. */
uint64_t vfs_cluster_member_until(uint32_t group, uint32_t user);
/* `wanted` is MAY_* of os/owners.h. */
bool vfs_permits(uint32_t user, const struct vfs_node *node, uint32_t wanted);

enum vfs_ending { VFS_ENDS_IN_NAME, VFS_ENDS_IN_DOT, VFS_ENDS_IN_DOTS, VFS_ENDS_AT_ROOT };

/* Where a path leads. */
struct vfs_place {
    struct vfs_node node; /* for a name that is to be created: its kind, mode, user and group */
    bool exists;
    bool has_final_slash;
    enum vfs_ending ending;
    /* Only with VFS_ENDS_IN_NAME: */
    struct vfs_node directory;
    uint32_t name_traits;
    size_t name_bytes;
    char name[VFS_NAME_MAX + 1];
};

/* Succeeds also if only the last name is missing. It stops at a final link. */
err_t vfs_walk(const struct vfs *v, const struct vfs_path *path, struct vfs_place *place_out);
/* A file that exists. */
err_t vfs_find(const struct vfs *v, const struct vfs_path *path, struct vfs_place *place_out);
/* `flags` are enum open_flags. If the place does not exist, a regular file is to be created. With
 * OPEN_UNNAMED it has a directory and no name. */
err_t vfs_open(const struct vfs *v, const struct vfs_path *path, uint32_t flags, uint32_t mode,
               struct vfs_place *place_out);
bool vfs_may_open(uint32_t user, const struct vfs_node *node, uint32_t flags);
/* For the first bytes of a file. A script or any other data stays secret without the permission to read it. */
#define VFS_PROGRAM_HEAD_BYTES 4u
err_t vfs_check_program(const void *head, uint32_t bytes);
err_t vfs_create(const struct vfs *v, const struct vfs_path *path, uint32_t kind, uint32_t mode,
                 struct vfs_place *place_out);
err_t vfs_remove(const struct vfs *v, const struct vfs_path *path, bool is_directory, struct vfs_place *place_out);

/* Where a path continues: at `directory` if it has one, with `head` and then `rest`. */
struct vfs_stop {
    enum path_stop kind;
    bool has_directory;
    uint64_t directory;
    char *head;       /* the caller supplies 2 * VFS_TARGET_BYTES */
    const char *rest; /* in the path's text */
};

/* For directory.advance. The text is shorter than VFS_TARGET_BYTES. `top` is a directory, or VFS_ROOT. */
err_t vfs_advance(const struct vfs *v, const struct vfs_path *path, uint64_t top, struct vfs_stop *stop);

struct vfs_pair {
    struct vfs_place from, to;
    bool is_same; /* a rename has nothing to do */
};

err_t vfs_link(const struct vfs *v, const struct vfs_path *from, const struct vfs_path *to, struct vfs_pair *pair_out);
/* For an open file with these open flags, which has `links` names. */
err_t vfs_link_file(const struct vfs *v, const struct vfs_node *file, uint32_t links, uint32_t flags,
                    const struct vfs_path *to, struct vfs_place *to_out);
/* For an open file of another server. E_CROSS_DEVICE, unless the path fails first or leads elsewhere. */
err_t vfs_link_foreign(const struct vfs *v, const struct vfs_path *to);
/* `flags` are enum rename_flags. */
err_t vfs_rename(const struct vfs *v, const struct vfs_path *from, const struct vfs_path *to, uint32_t flags,
                 struct vfs_pair *pair_out);

/* The mode after a change of the owner, or of the contents without the admin role. */
uint32_t vfs_without_set_ids(uint32_t mode);

/* Applies to `file` those of the values that `which` selects (enum file_change). After an error it is unchanged. */
err_t vfs_change(uint32_t user, uint32_t which, const struct file_attributes *values, uint64_t now_ns,
                 struct file_attributes *file);

/* Before vfs_change, for a request's ids, which may be NULL. May adjust `which` and `values`. */
err_t vfs_ids_check_change(const struct file_ids *ids, const struct file_attributes *file, uint32_t *which,
                           struct file_attributes *values);
/* Whether a change makes these ids, which may be NULL, the owner of an image's file. The change copies the file into
 * the layer, where root's files do restrict. */
bool vfs_ids_take_over(const struct file_ids *ids, const struct file_attributes *file);

/* Whether locks with this owner belong to the open file through which they were taken. */
static inline bool vfs_lock_is_open_files(uint64_t owner)
{
    return owner == FILE_LOCK_FLOCK || owner == FILE_LOCK_OPEN_FILE;
}

/* The enum file_lock_type of a request. */
static inline uint32_t vfs_lock_type(uint32_t type)
{
    return type & ~FILE_LOCK_OF_OPEN_FILE;
}
