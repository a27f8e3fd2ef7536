/* The SFTP subsystem (version 3), which `sftp` and `scp` use. libssh decodes the requests; this file dispatches them,
 * and carries out those on paths. Each request gets one reply, in order, with the status that OpenSSH's server gives.
 */
#include "sftp_server.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LINKS_MAX = 40 };

/* ---- paths ---- */

int reply_path(sftp_client_message request, const char *path)
{
    sftp_reply_name(request, path, &(struct sftp_attributes_struct){0});
    return REPLIED;
}

/* `scp -r` resolves its target before it creates it, so the last component need not exist. */
static int resolve_path(char *path, char resolved[PATH_MAX])
{
    if (realpath(path[0] ? path : ".", resolved))
        return 0;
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
    strlcat(resolved, resolved[1] ? "/" : "", PATH_MAX);
    return strlcat(resolved, last_name, PATH_MAX) < PATH_MAX ? 0 : ENAMETOOLONG;
}

/* The loop follows symbolic links whose target is missing. */
int reply_resolved_path(sftp_client_message request, const char *given)
{
    char path[2 * PATH_MAX], resolved[PATH_MAX];
    if (strlcpy(path, given, sizeof path) >= PATH_MAX)
        return ENAMETOOLONG;
    for (int links = 0; links < LINKS_MAX; links++) {
        char target[PATH_MAX] = "";
        const int error = resolve_path(path, resolved);
        if (error)
            return error;
        if (readlink(resolved, target, sizeof target - 1) < 0)
            return reply_path(request, resolved);
        const int parent_bytes = target[0] == '/' ? 0 : (int)(strrchr(resolved, '/') + 1 - resolved);
        snprintf(path, sizeof path, "%.*s%s", parent_bytes, resolved, target);
    }
    return ELOOP;
}

static int read_link(sftp_client_message request)
{
    char target[PATH_MAX] = "";
    return readlink(request->filename, target, sizeof target - 1) < 0 ? errno : reply_path(request, target);
}

static int apply_rename(const struct sftp_change *c)
{
    struct stat s;
    if (!c->replaces && lstat(c->new_path, &s) == 0)
        return EEXIST;
    return errno_of(rename(c->path, c->new_path));
}

int rename_path(struct sftp_server *server, const char *from, const char *to, bool replaces)
{
    return view_change(&server->view,
                       (struct sftp_change){apply_rename, from, to, .moves = true, .replaces = replaces});
}

static int apply_request(const struct sftp_change *c)
{
    sftp_client_message request = c->argument;
    switch (request->type) {
    case SSH_FXP_SETSTAT:
        return set_attributes(request->attr, AT_FDCWD, c->path, 0);
    case SSH_FXP_REMOVE:
        return errno_of(unlink(c->path));
    case SSH_FXP_MKDIR:
        return errno_of(mkdir(c->path, requested_mode(request, 0777)));
    case SSH_FXP_RMDIR:
        return errno_of(rmdir(c->path));
    case SSH_FXP_SYMLINK:
        return errno_of(symlink(request->filename, c->path));
    default:
        return ENOSYS;
    }
}

/* scp does not truncate a file until it has written it. */
static bool brings_new_contents(uint32_t flags)
{
    return flags & SSH_FXF_WRITE &&
           (flags & SSH_FXF_TRUNC || (flags & SSH_FXF_CREAT && !(flags & (SSH_FXF_READ | SSH_FXF_APPEND))));
}

static int serve_in_one_view(struct sftp_server *server, sftp_client_message request)
{
    struct stat s;
    const char *path = request->filename;
    if (request->type == SSH_FXP_OPEN && brings_new_contents(request->flags))
        view_begin_upload(&server->view, path);
    else
        view_choose(&server->view, path);
    switch (request->type) {
    case SSH_FXP_OPEN:
    case SSH_FXP_OPENDIR:
        return open_entry(server, request);
    case SSH_FXP_STAT:
        return stat(path, &s) ? errno : reply_attributes(request, &s);
    case SSH_FXP_LSTAT:
        return lstat(path, &s) ? errno : reply_attributes(request, &s);
    case SSH_FXP_READLINK:
        return read_link(request);
    case SSH_FXP_REALPATH:
        return reply_resolved_path(request, path);
    default:
        return ENOSYS;
    }
}

static int serve_path(struct sftp_server *server, sftp_client_message request)
{
    struct sftp_change change = {apply_request, request->filename, .argument = request};
    switch (request->type) {
    case SSH_FXP_SETSTAT:
    case SSH_FXP_REMOVE:
    case SSH_FXP_MKDIR:
    case SSH_FXP_RMDIR:
        return view_change(&server->view, change);
    case SSH_FXP_SYMLINK: /* OpenSSH sends the target first */
        change.path = sftp_client_message_get_data(request);
        return view_change(&server->view, change);
    case SSH_FXP_RENAME:
        return rename_path(server, request->filename, sftp_client_message_get_data(request), false);
    case SSH_FXP_EXTENDED:
        return serve_extension(server, request);
    default:
        return serve_in_one_view(server, request);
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
    case EBADF:
    case ELOOP:
        return SSH_FX_NO_SUCH_FILE;
    case EACCES:
    case EPERM:
    case EROFS:
        return SSH_FX_PERMISSION_DENIED;
    case EINVAL:
    case ENAMETOOLONG:
        return SSH_FX_BAD_MESSAGE;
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
    sftp_flow_explain(server->session->channel, line);
}

static void explain_obstacle(struct sftp_server *server)
{
    char line[320];
    if (!server->view.obstacle || server->has_warned)
        return;
    server->has_warned = true;
    snprintf(line, sizeof line, "sftp: the default image %s: %s; these are the node's own files\n", server->view.image,
             server->view.obstacle);
    sftp_flow_explain(server->session->channel, line);
}

static void conclude(struct sftp_server *server, sftp_client_message request, int result)
{
    view_leave();
    explain_obstacle(server);
    server->copy_request = result == COPYING ? request : NULL;
    if (result == COPYING)
        return;
    explain_failure(server, result);
    if (result != REPLIED)
        sftp_reply_status(request, status_of(result), result > 0 ? strerror(result) : "");
    sftp_client_message_free(request);
}

bool sftp_continue_copy(struct sftp_server *server)
{
    if (!server->copy_request)
        return false;
    conclude(server, server->copy_request, copy_block(&server->copy));
    return true;
}

bool sftp_step(struct sftp_server *server)
{
    if (!server->initialised) {
        view_begin(&server->view);
        server->initialised = sftp_exchange_versions(server->session);
        return server->initialised;
    }
    sftp_client_message request = sftp_get_client_message(server->session);
    if (!request)
        return false;
    conclude(server, request, request->handle ? serve_handle(server, request) : serve_path(server, request));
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
    for (size_t i = 0; i < server->entry_count; i++)
        if (server->entries[i].path)
            close_entry(server, &server->entries[i]);
    view_end(&server->view);
    free(server->entries);
    sftp_client_message_free(server->copy_request);
    sftp_server_free(server->session);
    free(server);
}
