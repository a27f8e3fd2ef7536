/* Between the files of the SFTP subsystem. */
#pragma once

#include "ssh.h"

#include <dirent.h>
#include <errno.h>
#include <libssh/sftp.h>
#include <limits.h>
#include <sys/stat.h>

/* libssh 0.11 deprecates parts of its server interface, but 0.10 has no replacement. */
#pragma clang diagnostic ignored "-Wdeprecated-declarations"

/* OpenSSH's sizes. Some clients rely on them without asking, and take a shorter read for the end of the file. */
enum { SFTP_PACKET_BYTES = 256 << 10, SFTP_DATA_BYTES = SFTP_PACKET_BYTES - 1024 };
/* A request's handler returns 0, an errno value or one of these. */
enum { REPLIED = -1, END_OF_FILE = -2, COPYING = -3 };

struct sftp_entry {
    char *path; /* NULL: this entry is free */
    int fd;
    DIR *directory;
    bool is_inside;  /* it was opened in the environment */
    bool is_in_both; /* a directory whose listing has the node's names, and then the environment's */
    bool is_upload;  /* a file of the node that is open for writing */
    bool append;
    bool is_disposable;  /* it was empty, and the client has not synced it */
    int failure;         /* of a write. Later ones fail too, or they would leave a hole */
    uint64_t good_bytes; /* where that write stopped */
};

/* A copy proceeds by blocks, so that the connection still serves its other channels and keepalives. The channel's later
 * requests wait, so the entries stay in place. */
struct sftp_copy {
    const struct sftp_entry *from;
    struct sftp_entry *to;
    uint64_t from_offset, to_offset;
    uint64_t bytes; /* 0: up to the end of the file */
    uint64_t done;
};

struct sftp_view {
    control_image_name image; /* empty: all paths are the node's */
    char directory[PATH_MAX];
    handle_t root;        /* of the environment, once it was needed */
    const char *obstacle; /* why the last attempt to enter it failed, or NULL */
};

/* A request that changes names or attributes. It may be applied in both views. */
struct sftp_change {
    int (*apply)(const struct sftp_change *change);
    const char *path, *new_path; /* only a rename and a hard link have the second */
    bool moves, replaces;
    void *argument;
};

struct sftp_server {
    struct sftp_view view;
    bool has_warned; /* of the view's obstacle */
    sftp_session session;
    bool initialised;
    int explained;              /* the last errno value reported on standard error */
    struct sftp_entry *entries; /* a handle is an index */
    uint32_t entry_count;
    sftp_client_message copy_request; /* NULL: no copy is in flight */
    struct sftp_copy copy;
};

static inline int errno_of(int result)
{
    return result < 0 ? errno : 0;
}

static inline bool lacks_space(int error)
{
    return error == ENOSPC || error == EDQUOT;
}

/* sftp.c */
int rename_path(struct sftp_server *server, const char *from, const char *to, bool replaces);
int reply_path(sftp_client_message request, const char *path);
int reply_resolved_path(sftp_client_message request, const char *given);

/* sftp_view.c. All block. */
void view_begin(struct sftp_view *view);
void view_end(struct sftp_view *view);
/* Enters the environment if it serves this path. It stays entered for the request's other paths, until view_leave. */
void view_choose(struct sftp_view *view, const char *path);
/* In place of view_choose, for a file that gets new contents. Its end passes the node's file on to the environment. */
void view_begin_upload(struct sftp_view *view, const char *path);
int view_end_upload(const struct sftp_view *view, const char *path);
/* Applies it in each view that it concerns. */
int view_change(struct sftp_view *view, struct sftp_change c);
bool view_enter(struct sftp_view *view);
bool view_is_inside(void);
void view_leave(void);
/* Whether the directory has names from both sides, and whether the environment serves one of those. */
bool view_is_in_both(const struct sftp_view *view, const char *directory);
bool view_has_temporary(const struct sftp_view *view, const char *directory, const char *name);

/* sftp_attributes.c */
int reply_attributes(sftp_client_message request, const struct stat *s);
mode_t requested_mode(sftp_client_message request, mode_t otherwise);
/* Changes `fd` if `path` is NULL. `flags` is 0 or AT_SYMLINK_NOFOLLOW. */
int set_attributes(sftp_attributes wanted, int fd, const char *path, int flags);
/* Adds a name to the reply, with its line for `ls -l`. */
void add_listed_name(sftp_client_message request, const char *name, const struct stat *s);

/* sftp_handles.c */
int open_entry(struct sftp_server *server, sftp_client_message request);
int close_entry(struct sftp_server *server, struct sftp_entry *entry);
struct sftp_entry *find_entry(const struct sftp_server *server, ssh_string handle); /* NULL: it is not open */
int serve_handle(struct sftp_server *server, sftp_client_message request);
int sync_entry(struct sftp_entry *entry);
/* Both return COPYING if copy_block has to follow. */
int check_copy(const struct sftp_copy *copy);
int copy_block(struct sftp_copy *copy);

/* sftp_extensions.c */
bool sftp_exchange_versions(sftp_session session); /* reads the client's first packet and answers it; blocks */
int serve_extension(struct sftp_server *server, sftp_client_message request);
