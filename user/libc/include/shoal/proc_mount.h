/* How the runtime for Linux programs mounts /proc and /sys, which it serves inside the process. Not a stable interface
 * of the SDK. All functions block. */
#pragma once

#include <abi/file.h>
#include <abi/open_files.h>
#include <abi/path_stop.h>

#define FILE_DEVICE_PROC 0xfffu

/* An open file that a link leads to, whatever its name is. */
struct linked_file {
    handle_t handle; /* the receiver closes it */
    int descriptor;  /* -1: it is another process's */
    int flags;       /* O_* */
};

/* The path continues with `rest`: after the file if it has a handle, else after the absolute path `head`. */
struct proc_stop {
    enum path_stop kind;
    struct linked_file file;
    const char *rest;
    char head[2 * SHOWN_NAME_BYTES];
};

/* As directory.msg, with absolute paths. */
struct proc_mount {
    err_t (*advance)(const char *path, bool follow, struct proc_stop *stop_out);
    err_t (*attributes)(const char *path, bool follow, struct file_attributes *attributes_out);
    err_t (*readlink)(const char *path, char target_out[SHOWN_NAME_BYTES]);
    /* `flags` are enum open_flags. With E_OK, the result is a descriptor, or -1 and errno. */
    err_t (*open)(const char *path, bool follow, uint32_t flags, bool close_on_exec, int *result_out);
    /* NULL: the descriptor is no directory of this mount. */
    const char *(*directory_path)(int fd);
};
extern const struct proc_mount *shoal_proc_mount; /* NULL in other programs */

/* For a call to the file. Another process's file may have a server that never answers. */
uint64_t shoal_linked_deadline(const struct linked_file *file);
err_t shoal_linked_attributes(const struct linked_file *file, struct file_attributes *attributes_out);
/* The descriptor of this process to which the path leads through /proc, or -1. A directory has a path, and gives -1. */
int shoal_path_descriptor(int directory, const char *path);
/* Turns the answer of file.name into the path that this process has for the file. */
void shoal_name_as_seen(struct shown_name *name);
/* A root of the layer that has this root or open file, which the caller closes. E_ACCESS: it is another user's. */
err_t shoal_root_visit(handle_t in_layer, handle_t *root_out);
/* As shoal_name_as_seen, for the processes of such a root. */
void shoal_name_in_root(handle_t root, struct shown_name *name);
/* The root directory of a root or a name space. HANDLE_NONE stands for this node's. The caller closes it. */
err_t shoal_open_top(handle_t root, handle_t *directory_out);
/* Sets the fields about descriptors. */
void shoal_show_descriptors(struct shown_files *files);
/* From now on the library treats the open file as read-only. Its handle can still write. */
void shoal_fd_forbid_writes(int fd);
/* chroot. Returns -1 and sets errno on failure. */
int shoal_change_root(const char *path);
