/* How a request for a path finds its server; see docs/internals/paths.md. All functions block. */
#pragma once

#include <abi/net_mounts.h>
#include <shoal/proc_mount.h>

#include "libc.h"

#define LONG_PATH_BYTES 4096

#define IS_UNDER(path, directory)                                                                                      \
    ((path)[0] && (path)[1] == (directory)[1] && strncmp(path, directory, sizeof(directory) - 1) == 0 &&               \
     ((path)[sizeof(directory) - 1] == 0 || (path)[sizeof(directory) - 1] == '/'))

/* OPEN_FILE is no file system: a link in /proc has led to the start's handle, and the path ends there.
 * OTHER_ROOT is the layer of another process, in which the start's directory lies. A mount under /net is NET_FIRST plus
 * its number. */
enum mount { INHERITED_NAMES, LOCAL_NAMES, DATA, ROOT, PROC, OPEN_FILE, OTHER_ROOT, UNKNOWN_MOUNT, NET_FIRST };

/* Whether all nodes have the file system, so that volumes can lie in it. */
static inline bool mount_is_shared(enum mount mount)
{
    return mount == DATA || mount >= NET_FIRST;
}

struct request_ids;

/* A path as one server takes it. */
struct start {
    enum mount mount;
    handle_t directory; /* HANDLE_NONE: the path is absolute, in the server's own naming */
    const char *path;
    const char *name; /* the process's own absolute path, if the mount table has made the start; else NULL */
    bool follow;      /* a final symbolic link */
    bool is_bound;    /* the path leads to a bound file through directories that the process does not see */
    const struct linked_file *file; /* with OPEN_FILE */
    const struct request_ids *ids;  /* to send with the request, or NULL. Of two starts, the first has them */
};

/* directory.msg ignores the directory of an absolute path, so any handle stands for it. */
static inline handle_t start_handle(handle_t server, const struct start *s)
{
    return s->directory ? s->directory : server;
}

/* One message. E_SYMLINK: nothing was done, because the server cannot resolve all of the path. A request with two paths
 * gets an array. */
typedef err_t path_request(handle_t server, const struct start *s, void *context);

/* What a call means by a final symbolic link. */
enum final_link {
    FINAL_NAME,  /* its name, which the call adds or removes */
    FINAL_LINK,  /* the link, unless a slash follows */
    FINAL_TARGET /* what it leads to */
};

/* A program's path, with a descriptor or AT_FDCWD. */
struct path_at {
    int directory;
    const char *text;
    enum final_link final;
};

/* The descriptor itself, for functions that say so. */
extern const char path_of_fd[];
#define PATH_OF_FD(fd) ((struct path_at){fd, path_of_fd, FINAL_TARGET})

/* ---- route.c. E_LOOP: the path has too many links. E_FINAL_LINK: the request refuses the link that it names. ---- */
/* `needs` are those of request_ids.h. With 0, the process's ids must allow only the way to the file. */
err_t path_call(struct path_at path, uint32_t needs, path_request *request, void *context);
/* For the library's own questions. It sends no ids, so only the role counts. */
err_t path_call_as_role(struct path_at path, path_request *request, void *context);
/* E_CROSS_DEVICE: the paths end at different servers. */
err_t path_call_pair(struct path_at from, struct path_at to, path_request *request, void *context);
/* The canonical path without symbolic links, for a program to see. Its last name need not exist. */
err_t path_resolve(struct path_at path, char absolute[PATH_MAX_BYTES]);

/* ---- mounts.c. An `absolute` path has no empty name, and "." only at its end. ---- */
/* Ignores chroot. The caller closes the start's directory. */
err_t mount_find(const char *absolute, struct start *start_out);
enum mount mount_of(handle_t directory);
bool mount_is_proc(const char *absolute);
bool mount_is_in_store(const char *absolute);        /* no volume hides the stores of jobs and images */
err_t mount_move_outside(char path[PATH_MAX_BYTES]); /* puts MOUNT_OUTSIDE before it */
err_t mount_image_service(handle_t *service_out);    /* the caller closes it */
/* E_NOT_SUPPORTED: no server of this process takes paths that start at the directory. */
err_t mount_check(handle_t directory);
err_t mount_send(const struct start *s, path_request *request, void *context);
/* mount_find and mount_send, for a path without links. */
err_t mount_call(const char *absolute, path_request *request, void *context);
/* Whether the process has mounts in that file system that its server does not know. */
bool mount_is_confined(enum mount mount);
/* The directory that the process has as the root of the start's file system, which the caller closes, or HANDLE_NONE.
 */
err_t mount_top(const struct start *s, handle_t *directory_out);
void mount_forget_top(void);
/* What the inherited name space, and so the boot bundle, calls a path. NULL: it belongs to another server. */
const char *mount_inherited_path(const char *absolute);
/* Turns the path that its server gave for an open directory into this process's path. */
err_t mount_path_of(handle_t directory, char path[PATH_MAX_BYTES]);
/* Whether the start is the absolute path of /data, a volume or an NFS mount. */
bool mount_is_top(const struct start *s);
bool name_is_site_path(const struct shown_name *name); /* it begins with the site path of an NFS mount */

/* ---- chroot.c ---- */
extern bool chroot_is_set;
void chroot_start(void);
void chroot_replace(handle_t top); /* takes the handle over; HANDLE_NONE: the usual root */
/* The others need chroot_is_set. The caller closes the start's directory. */
err_t chroot_top(struct start *start_out);
err_t chroot_find(const char *absolute, struct start *start_out);
/* Turns a path from the usual root into one from the present root. E_UNREACHABLE: it lies outside, and is unchanged. */
err_t chroot_shorten(uint64_t deadline, char absolute[PATH_MAX_BYTES]);

/* ---- proc_mount.c ---- */
/* mount_send for PROC and OPEN_FILE. It calls only the two requests below, and gives them no server. */
err_t proc_mount_send(const struct start *s, path_request *request, void *context);
path_request path_open_file, path_enter_directory; /* of files.c and cwd.c */
/* E_OK without a handle: the caller is to duplicate its descriptor. */
struct opening;
err_t linked_file_open(const struct linked_file *file, const struct request_ids *ids, struct opening *o,
                       uint32_t *device_out);

/* ---- other_roots.c ---- */
bool other_root_has(handle_t file); /* it lies in a layer that this process may use */
err_t other_root_send(const struct start *s, path_request *request, void *context);
/* For a path that reaches a mount point from the directory: the name that it has outside any image. */
err_t other_root_leave(handle_t directory, const char *path, char absolute_out[LONG_PATH_BYTES]);

/* ---- binds.c ---- */
void mount_binds_start(void);
void mount_binds_end(void);
bool mount_binds_exist(void);
const char *mount_binds_target(const char *absolute); /* `absolute` itself if it is not bound */
bool mount_binds_are_below(const char *absolute);
bool mount_binds_mention(const char *path); /* one of its names is in a bound path */

/* ---- by_name.c ---- */
/* Appends the names of `path` to a canonical path; "." and ".." work on the text. */
err_t path_name_append(char absolute[ABSOLUTE_BYTES], const char *path);
/* The same, but asks for each name and follows links. `is_bound_out`: the result depends on bound files. */
err_t path_name_walk(char absolute[ABSOLUTE_BYTES], const char *path, bool follow, bool *is_bound_out);
/* Sends the request with the present names of its one or two directories. */
err_t path_name_send(const struct start *starts, uint32_t count, path_request *request, void *context);

/* ---- requests.c: each with the type of its context ---- */
struct opening {
    uint32_t flags, mode, kind;
    handle_t handle;
    uint64_t bytes;
    struct file_loan *loan; /* not NULL: the file is only to be read, and may be lent */
};

struct making {
    uint32_t kind, mode;
    const char *target;
    handle_t endpoint;
};

path_request path_send_open;         /* struct opening */
path_request path_send_open_program; /* the same, also for a program that may only be executed */
path_request path_send_attributes;   /* struct file_attributes */
path_request path_send_make;         /* struct making */
path_request path_send_readlink;     /* char[PATH_MAX_BYTES] */
path_request path_send_remove;       /* bool: it is a directory */
path_request path_send_change;       /* struct file_change_in */
path_request path_send_rename;       /* uint32_t: enum rename_flags */
path_request path_send_link;
/* path_send_change for an open file. `ids` may be NULL. */
struct file_change_in;
err_t handle_change(handle_t file, const struct request_ids *ids, const struct file_change_in *c);
