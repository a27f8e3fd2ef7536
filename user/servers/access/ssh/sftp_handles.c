/* SFTP's open files and directories. */
#include "sftp_server.h"

#include <base/try.h>
#include <base/vector.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

enum { NAMES_PER_REPLY = 100 };

static char block[SFTP_DATA_BYTES];

static int open_flags(uint32_t flags)
{
    int direction = O_RDONLY;
    if (flags & SSH_FXF_WRITE)
        direction = flags & SSH_FXF_READ ? O_RDWR : O_WRONLY;
    return direction | (flags & SSH_FXF_APPEND ? O_APPEND : 0) | (flags & SSH_FXF_CREAT ? O_CREAT : 0) |
           (flags & SSH_FXF_TRUNC ? O_TRUNC : 0) | (flags & SSH_FXF_EXCL ? O_EXCL : 0);
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static bool return_to_view(struct sftp_server *server, const struct sftp_entry *entry)
{
    view_leave();
    return !entry->is_inside || view_enter(&server->view);
}

int close_entry(struct sftp_server *server, struct sftp_entry *entry)
{
    struct stat opened, named;
    const bool is_disposable = entry->is_disposable && fstat(entry->fd, &opened) == 0;
    int error = errno_of(entry->directory ? closedir(entry->directory) : close(entry->fd));
    if ((lacks_space(entry->failure) || lacks_space(error)) && is_disposable && return_to_view(server, entry) &&
        lstat(entry->path, &named) == 0 && is_same_file(&opened, &named))
        unlink(entry->path); /* a useless part would keep the file system full */
    free(entry->path);
    entry->path = NULL;
    return error;
}

static struct sftp_entry *unused_entry(struct sftp_server *server)
{
    for (uint32_t i = 0; i < server->entry_count; i++)
        if (!server->entries[i].path)
            return &server->entries[i];
    if (!GROW_ARRAY(&server->entries, server->entry_count, 1, realloc))
        return NULL;
    return &server->entries[server->entry_count++];
}

int open_entry(struct sftp_server *server, sftp_client_message request)
{
    struct sftp_entry *entry = unused_entry(server);
    if (!entry)
        return ENOMEM;
    *entry = (struct sftp_entry){.fd = -1, .is_inside = view_is_inside(), .append = request->flags & SSH_FXF_APPEND};
    if (request->type == SSH_FXP_OPENDIR)
        entry->directory = opendir(request->filename);
    else
        entry->fd = open(request->filename, open_flags(request->flags), requested_mode(request, 0666));
    if (entry->directory)
        entry->fd = dirfd(entry->directory);
    entry->is_upload = !entry->directory && !entry->is_inside && request->flags & SSH_FXF_WRITE;
    entry->is_in_both = entry->directory && view_is_in_both(&server->view, request->filename);
    struct stat s;
    if (entry->fd < 0)
        return errno == EISDIR && stat(request->filename, &s) ? ENOENT : errno; /* the name ends with a slash */
    const uint32_t index = (uint32_t)(entry - server->entries);
    entry->path = strdup(request->filename);
    ssh_string handle = entry->path ? ssh_string_new(sizeof index) : NULL;
    if (!handle) {
        close_entry(server, entry);
        return ENOMEM;
    }
    entry->is_disposable = request->flags & SSH_FXF_CREAT && !entry->append && fstat(entry->fd, &s) == 0 &&
                           S_ISREG(s.st_mode) && s.st_size == 0;
    ssh_string_fill(handle, &index, sizeof index);
    sftp_reply_handle(request, handle);
    ssh_string_free(handle);
    return REPLIED;
}

struct sftp_entry *find_entry(const struct sftp_server *server, ssh_string handle)
{
    uint32_t index;
    if (ssh_string_len(handle) != sizeof index)
        return NULL;
    memcpy(&index, ssh_string_data(handle), sizeof index);
    return index < server->entry_count && server->entries[index].path ? &server->entries[index] : NULL;
}

/* Fills `block` with up to `wanted` bytes. It reads less only at the end of the file. */
static int read_block(const struct sftp_entry *entry, uint64_t offset, uint64_t wanted, size_t *bytes_out)
{
    wanted = MIN(wanted, sizeof block);
    for (*bytes_out = 0; *bytes_out < wanted;) {
        const ssize_t got = pread(entry->fd, block + *bytes_out, wanted - *bytes_out, (off_t)(offset + *bytes_out));
        if (got < 0)
            return errno;
        if (got == 0)
            return *bytes_out ? 0 : END_OF_FILE;
        *bytes_out += (size_t)got;
    }
    return 0;
}

static int read_file(sftp_client_message request, const struct sftp_entry *entry)
{
    size_t bytes;
    const int result = read_block(entry, request->offset, request->len, &bytes);
    if (result)
        return result;
    return sftp_reply_data(request, block, (int)bytes) ? ENOMEM : REPLIED;
}

static int write_file(struct sftp_entry *entry, uint64_t offset, const char *data, size_t bytes)
{
    for (size_t done = 0; done < bytes && !entry->failure;) {
        ssize_t written;
        if (entry->append)
            written = write(entry->fd, data + done, bytes - done);
        else
            written = pwrite(entry->fd, data + done, bytes - done, (off_t)(offset + done));
        if (written < 0)
            entry->failure = errno;
        else
            done += (size_t)written;
        entry->good_bytes = offset + done;
    }
    return entry->failure;
}

int sync_entry(struct sftp_entry *entry)
{
    if (fsync(entry->fd))
        return errno;
    if (!entry->failure)
        entry->is_disposable = false;
    return entry->failure;
}

int check_copy(const struct sftp_copy *copy)
{
    struct stat source, target;
    if (fstat(copy->from->fd, &source) || fstat(copy->to->fd, &target))
        return errno;
    if (!S_ISREG(source.st_mode) || is_same_file(&source, &target)) /* such a copy might never end */
        return ENOTSUP;
    return COPYING;
}

int copy_block(struct sftp_copy *copy)
{
    const uint64_t wanted = copy->bytes ? copy->bytes - copy->done : sizeof block;
    size_t part;
    int result = read_block(copy->from, copy->from_offset + copy->done, wanted, &part);
    if (!result)
        result = write_file(copy->to, copy->to_offset + copy->done, block, part);
    if (result)
        return result == END_OF_FILE && !copy->bytes ? 0 : result;
    copy->done += part;
    return copy->done == copy->bytes ? 0 : COPYING;
}

/* As readdir. A directory that is in both views lists each name from the view that serves it. */
static const struct dirent *next_name(struct sftp_server *server, struct sftp_entry *entry)
{
    for (;;) {
        errno = 0;
        const struct dirent *found = readdir(entry->directory);
        if (!entry->is_in_both ||
            (found ? view_has_temporary(&server->view, entry->path, found->d_name) == entry->is_inside
                   : errno || entry->is_inside))
            return found;
        if (found)
            continue;
        DIR *inside = view_enter(&server->view) ? opendir(entry->path) : NULL;
        if (!inside) {
            errno = 0;
            return NULL;
        }
        closedir(entry->directory);
        entry->directory = inside;
        entry->fd = dirfd(inside);
        entry->is_inside = true;
    }
}

static int read_directory(struct sftp_server *server, sftp_client_message request, struct sftp_entry *entry)
{
    int count = 0;
    if (!entry->directory)
        return ENOTSUP;
    if (!return_to_view(server, entry))
        return EIO;
    while (count < NAMES_PER_REPLY) {
        struct stat s = {0};
        const struct dirent *found = next_name(server, entry);
        if (!found)
            break;
        if (fstatat(entry->fd, found->d_name, &s, AT_SYMLINK_NOFOLLOW) && errno == ENOENT)
            continue;
        add_listed_name(request, found->d_name, &s);
        count++;
    }
    if (count == 0)
        return errno ? errno : END_OF_FILE;
    sftp_reply_names(request);
    return REPLIED;
}

static int serve_close(struct sftp_server *server, struct sftp_entry *entry)
{
    int copy_error = 0;
    if (entry->is_upload && !entry->failure)
        copy_error = view_end_upload(&server->view, entry->path);
    TRY(close_entry(server, entry));
    return copy_error;
}

int serve_handle(struct sftp_server *server, sftp_client_message request)
{
    struct stat s;
    struct sftp_entry *entry = find_entry(server, request->handle);
    if (!entry)
        return request->type == SSH_FXP_CLOSE ? EBADF : ESTALE;
    switch (request->type) {
    case SSH_FXP_READ:
        return read_file(request, entry);
    case SSH_FXP_WRITE:
        return write_file(entry, request->offset, ssh_string_data(request->data), ssh_string_len(request->data));
    case SSH_FXP_READDIR:
        return read_directory(server, request, entry);
    case SSH_FXP_FSTAT:
        return fstat(entry->fd, &s) ? errno : reply_attributes(request, &s);
    case SSH_FXP_FSETSTAT:
        if (entry->failure && request->attr->size > entry->good_bytes) /* scp sets the full size even after a failure */
            request->attr->size = entry->good_bytes;
        return set_attributes(request->attr, entry->fd, NULL, 0);
    case SSH_FXP_CLOSE:
        return serve_close(server, entry);
    default:
        return ENOSYS;
    }
}
