/* The SFTP subsystem (version 3), which `sftp` and `scp` use. libssh decodes the requests; this file carries them out.
 */
#include "sftp_packets.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* libssh 0.11 deprecates parts of its server interface, but 0.10 has no replacement. */
#pragma clang diagnostic ignored "-Wdeprecated-declarations"

enum { OPEN_MAX_FILES = 64, READ_BYTES_MAX = 65536, NAMES_PER_REPLY = 64 };
/* A request's handler returns 0, an errno value or one of these. */
enum { REPLIED = -1, END_OF_FILE = -2 };

struct sftp_entry {
    char *path; /* NULL: this entry is free */
    int fd;     /* -1 for a directory */
    DIR *directory;
    bool append, was_empty;
    int failure;         /* of a write. Later ones fail too, or they would leave a hole */
    uint64_t good_bytes; /* where that write stopped */
};

struct sftp_server {
    sftp_session session;
    bool initialised;
    int explained; /* the last errno value reported on standard error */
    struct sftp_entry entries[OPEN_MAX_FILES];
};

static int errno_of(int result)
{
    return result < 0 ? errno : 0;
}

/* ---- attributes ---- */

static struct sftp_attributes_struct attributes_of(const struct stat *s)
{
    return (struct sftp_attributes_struct){.flags = SSH_FILEXFER_ATTR_SIZE | SSH_FILEXFER_ATTR_UIDGID |
                                                    SSH_FILEXFER_ATTR_PERMISSIONS | SSH_FILEXFER_ATTR_ACMODTIME,
                                           .size = (uint64_t)s->st_size,
                                           .uid = s->st_uid,
                                           .gid = s->st_gid,
                                           .permissions = s->st_mode,
                                           .atime = (uint32_t)s->st_atime,
                                           .mtime = (uint32_t)s->st_mtime};
}

static int reply_attributes(sftp_client_message request, const struct stat *s)
{
    struct sftp_attributes_struct attributes = attributes_of(s);
    sftp_reply_attr(request, &attributes);
    return REPLIED;
}

static mode_t requested_mode(sftp_client_message request, mode_t otherwise)
{
    return request->attr->flags & SSH_FILEXFER_ATTR_PERMISSIONS ? request->attr->permissions & 0777 : otherwise;
}

/* For the user role, chown to another user succeeds without effect. A client must be told. */
static int set_owner(sftp_attributes wanted, const char *path, int fd)
{
    struct stat s;
    if (fd < 0 ? chown(path, wanted->uid, wanted->gid) || stat(path, &s)
               : fchown(fd, wanted->uid, wanted->gid) || fstat(fd, &s))
        return errno;
    return wanted->uid == (uint32_t)-1 || s.st_uid == wanted->uid ? 0 : EPERM;
}

/* `fd` is -1 if the request names a path. */
static int set_attributes(sftp_client_message request, const char *path, int fd)
{
    sftp_attributes wanted = request->attr;
    off_t size = (off_t)wanted->size;
    mode_t mode = requested_mode(request, 0);
    const struct timespec times[] = {{.tv_sec = wanted->atime}, {.tv_sec = wanted->mtime}};
    if (wanted->flags & SSH_FILEXFER_ATTR_SIZE && (fd < 0 ? truncate(path, size) : ftruncate(fd, size)))
        return errno;
    if (wanted->flags & SSH_FILEXFER_ATTR_PERMISSIONS && (fd < 0 ? chmod(path, mode) : fchmod(fd, mode)))
        return errno;
    if (wanted->flags & SSH_FILEXFER_ATTR_ACMODTIME &&
        (fd < 0 ? utimensat(AT_FDCWD, path, times, 0) : futimens(fd, times)))
        return errno;
    return wanted->flags & SSH_FILEXFER_ATTR_UIDGID ? set_owner(wanted, path, fd) : 0;
}

/* ---- open files and directories ---- */

static int open_flags(uint32_t flags)
{
    int direction = O_RDONLY;
    if (flags & SSH_FXF_WRITE)
        direction = flags & SSH_FXF_READ ? O_RDWR : O_WRONLY;
    return direction | (flags & SSH_FXF_APPEND ? O_APPEND : 0) | (flags & SSH_FXF_CREAT ? O_CREAT : 0) |
           (flags & SSH_FXF_TRUNC ? O_TRUNC : 0) | (flags & SSH_FXF_EXCL ? O_EXCL : 0);
}

static bool lacks_space(int error)
{
    return error == ENOSPC || error == EDQUOT;
}

static int close_entry(struct sftp_entry *entry)
{
    int error = errno_of(entry->directory ? closedir(entry->directory) : close(entry->fd));
    if ((lacks_space(entry->failure) || lacks_space(error)) && entry->was_empty)
        unlink(entry->path); /* a useless part would keep the file system full */
    free(entry->path);
    entry->path = NULL;
    return error;
}

static int open_entry(struct sftp_server *server, sftp_client_message request)
{
    struct sftp_entry *entry = server->entries;
    while (entry->path)
        if (++entry == server->entries + OPEN_MAX_FILES)
            return EMFILE;
    *entry = (struct sftp_entry){.fd = -1, .append = request->flags & SSH_FXF_APPEND};
    if (request->type == SSH_FXP_OPENDIR)
        entry->directory = opendir(request->filename);
    else
        entry->fd = open(request->filename, open_flags(request->flags), requested_mode(request, 0644));
    struct stat s;
    if (entry->fd < 0 && !entry->directory)
        return errno == EISDIR && stat(request->filename, &s) ? ENOENT : errno; /* the name ends with a slash */
    entry->was_empty = request->flags & SSH_FXF_CREAT && !entry->append && lstat(request->filename, &s) == 0 &&
                       S_ISREG(s.st_mode) && s.st_size == 0;
    entry->path = strdup(request->filename);
    ssh_string handle = entry->path ? sftp_handle_alloc(server->session, entry) : NULL;
    if (!handle) {
        close_entry(entry);
        return ENOMEM;
    }
    sftp_reply_handle(request, handle);
    ssh_string_free(handle);
    return REPLIED;
}

static int read_file(sftp_client_message request, const struct sftp_entry *entry)
{
    static char data[READ_BYTES_MAX];
    ssize_t bytes =
        pread(entry->fd, data, request->len < sizeof data ? request->len : sizeof data, (off_t)request->offset);
    if (bytes <= 0)
        return bytes ? errno : END_OF_FILE;
    sftp_reply_data(request, data, (int)bytes);
    return REPLIED;
}

static int write_file(sftp_client_message request, struct sftp_entry *entry)
{
    const char *data = ssh_string_data(request->data);
    for (size_t done = 0, bytes = ssh_string_len(request->data); done < bytes && !entry->failure;) {
        ssize_t written = entry->append ? write(entry->fd, data + done, bytes - done)
                                        : pwrite(entry->fd, data + done, bytes - done, (off_t)(request->offset + done));
        if (written < 0)
            entry->failure = errno;
        else
            done += (size_t)written;
        entry->good_bytes = request->offset + done;
    }
    return entry->failure;
}

struct id_text {
    char text[12];
};

static struct id_text id_text(uint32_t id)
{
    struct id_text result = {"root"};
    if (id)
        snprintf(result.text, sizeof result.text, "%u", id);
    return result;
}

/* Adds a name with its line for `ls -l`. */
static void add_name(sftp_client_message request, const char *name, const struct stat *s)
{
    char mode[] = "-rwxrwxrwx", date[16] = "", line[NAME_MAX + 80];
    struct sftp_attributes_struct attributes = attributes_of(s);
    if (S_ISDIR(s->st_mode))
        mode[0] = 'd';
    else if (S_ISLNK(s->st_mode))
        mode[0] = 'l';
    for (int bit = 0; bit < 9; bit++)
        if (!(s->st_mode & S_IRUSR >> bit))
            mode[bit + 1] = '-';
    strftime(date, sizeof date, "%b %e %H:%M", gmtime(&s->st_mtime));
    snprintf(line, sizeof line, "%s %3u %-8s %-8s %10lld %s %s", mode, (unsigned)s->st_nlink, id_text(s->st_uid).text,
             id_text(s->st_gid).text, (long long)s->st_size, date, name);
    sftp_reply_names_add(request, name, line, &attributes);
}

static int read_directory(sftp_client_message request, const struct sftp_entry *entry)
{
    int count = 0;
    if (!entry->directory)
        return ENOTDIR;
    for (; count < NAMES_PER_REPLY; count++) {
        char path[PATH_MAX + NAME_MAX + 2];
        struct stat s = {0};
        errno = 0;
        const struct dirent *found = readdir(entry->directory);
        if (!found)
            break;
        snprintf(path, sizeof path, "%s/%s", entry->path, found->d_name);
        lstat(path, &s);
        add_name(request, found->d_name, &s);
    }
    if (count == 0)
        return errno ? errno : END_OF_FILE;
    sftp_reply_names(request);
    return REPLIED;
}

static int serve_handle(struct sftp_server *server, sftp_client_message request)
{
    struct stat s;
    struct sftp_entry *entry = sftp_handle(server->session, request->handle);
    if (entry < server->entries || entry >= server->entries + OPEN_MAX_FILES)
        return EBADF;
    switch (request->type) {
    case SSH_FXP_READ:
        return read_file(request, entry);
    case SSH_FXP_WRITE:
        return write_file(request, entry);
    case SSH_FXP_READDIR:
        return read_directory(request, entry);
    case SSH_FXP_FSTAT:
        return fstat(entry->fd, &s) ? errno : reply_attributes(request, &s);
    case SSH_FXP_FSETSTAT:
        if (entry->failure && request->attr->size > entry->good_bytes) /* scp sets the full size even after a failure */
            request->attr->size = entry->good_bytes;
        return set_attributes(request, entry->path, entry->fd);
    case SSH_FXP_CLOSE:
        sftp_handle_remove(server->session, entry);
        return close_entry(entry);
    default:
        return ENOSYS;
    }
}

/* ---- paths ---- */

static int reply_path(sftp_client_message request, const char *path)
{
    sftp_reply_name(request, path, &(struct sftp_attributes_struct){0});
    return REPLIED;
}

/* `scp -r` resolves its target before it creates it, so the last component need not exist. */
static int resolve_path(sftp_client_message request)
{
    char resolved[PATH_MAX], *path = request->filename;
    if (realpath(path[0] ? path : ".", resolved))
        return reply_path(request, resolved);
    if (errno != ENOENT)
        return errno;
    for (size_t length = strlen(path); length > 1 && path[length - 1] == '/'; length--)
        path[length - 1] = 0;
    char *slash = strrchr(path, '/');
    const char *parent = ".", *last_name = path;
    if (slash) {
        *slash = 0;
        parent = slash == path ? "/" : path;
        last_name = slash + 1;
    }
    if (!realpath(parent, resolved))
        return errno;
    strlcat(resolved, resolved[1] ? "/" : "", sizeof resolved);
    if (strlcat(resolved, last_name, sizeof resolved) >= sizeof resolved)
        return ENAMETOOLONG;
    return reply_path(request, resolved);
}

static int read_link(sftp_client_message request)
{
    char target[PATH_MAX] = "";
    return readlink(request->filename, target, sizeof target - 1) < 0 ? errno : reply_path(request, target);
}

static int serve_extension(sftp_client_message request)
{
    if (strcmp(request->submessage, EXTENSION_RENAME) == 0)
        return errno_of(rename(request->filename, sftp_client_message_get_data(request)));
    if (strcmp(request->submessage, EXTENSION_HARD_LINK) == 0)
        return errno_of(link(request->filename, sftp_client_message_get_data(request)));
    int error = strcmp(request->submessage, EXTENSION_STATVFS) == 0 ? sftp_reply_statvfs(request) : ENOSYS;
    return error ? error : REPLIED;
}

static int serve_path(struct sftp_server *server, sftp_client_message request)
{
    struct stat s;
    const char *path = request->filename;
    switch (request->type) {
    case SSH_FXP_OPEN:
    case SSH_FXP_OPENDIR:
        return open_entry(server, request);
    case SSH_FXP_STAT:
        return stat(path, &s) ? errno : reply_attributes(request, &s);
    case SSH_FXP_LSTAT:
        return lstat(path, &s) ? errno : reply_attributes(request, &s);
    case SSH_FXP_SETSTAT:
        return set_attributes(request, path, -1);
    case SSH_FXP_REMOVE:
        return errno_of(unlink(path));
    case SSH_FXP_MKDIR:
        return errno_of(mkdir(path, requested_mode(request, 0755)));
    case SSH_FXP_RMDIR:
        return errno_of(rmdir(path));
    case SSH_FXP_RENAME:
        return lstat(sftp_client_message_get_data(request), &s) == 0
                   ? EEXIST
                   : errno_of(rename(path, sftp_client_message_get_data(request)));
    case SSH_FXP_SYMLINK: /* OpenSSH sends the target first */
        return errno_of(symlink(path, sftp_client_message_get_data(request)));
    case SSH_FXP_READLINK:
        return read_link(request);
    case SSH_FXP_REALPATH:
        return resolve_path(request);
    case SSH_FXP_EXTENDED:
        return serve_extension(request);
    default:
        return ENOSYS;
    }
}

/* ---- the session ---- */

static uint32_t status_of(int result)
{
    switch (result) {
    case 0:
        return SSH_FX_OK;
    case END_OF_FILE:
        return SSH_FX_EOF;
    case ENOENT:
    case ENOTDIR:
        return SSH_FX_NO_SUCH_FILE;
    case EACCES:
    case EPERM:
    case EROFS:
        return SSH_FX_PERMISSION_DENIED;
    case ENOSYS:
        return SSH_FX_OP_UNSUPPORTED;
    default:
        return SSH_FX_FAILURE;
    }
}

/* OpenSSH shows only "Failure" for a full or failing file system, so the cause goes to standard error, once. */
static void explain_failure(struct sftp_server *server, int error)
{
    char line[128];
    if (error == server->explained || (!lacks_space(error) && error != EFBIG && error != EIO && error != ENOMEM))
        return;
    server->explained = error;
    snprintf(line, sizeof line, "sftp: %s%s\n", strerror(error),
             error == ENOSPC ? "; `df` shows the space in /tmp and /data" : "");
    ssh_channel_write_stderr(server->session->channel, line, (uint32_t)strlen(line));
}

bool sftp_step(struct sftp_server *server)
{
    if (!server->initialised) {
        server->initialised = sftp_exchange_versions(server->session);
        return server->initialised;
    }
    sftp_client_message request = sftp_get_client_message(server->session);
    if (!request)
        return false;
    int result = request->handle ? serve_handle(server, request) : serve_path(server, request);
    explain_failure(server, result);
    if (result != REPLIED)
        sftp_reply_status(request, status_of(result), result > 0 ? strerror(result) : "");
    sftp_client_message_free(request);
    return true;
}

struct sftp_server *sftp_start(ssh_channel channel)
{
    struct sftp_server *server = calloc(1, sizeof *server);
    if (!server)
        return NULL;
    server->session = sftp_server_new(ssh_channel_get_session(channel), channel);
    if (server->session)
        return server;
    free(server);
    return NULL;
}

void sftp_stop(struct sftp_server *server)
{
    for (size_t i = 0; i < OPEN_MAX_FILES; i++)
        if (server->entries[i].path)
            close_entry(&server->entries[i]);
    sftp_server_free(server->session);
    free(server);
}
