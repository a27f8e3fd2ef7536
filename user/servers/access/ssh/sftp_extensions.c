/* OpenSSH's extensions of SFTP, as the file PROTOCOL of its source defines them. libssh decodes the arguments of only
 * three, so all are read here, from its copy of the packet. */
#include "sftp_server.h"

#include <base/try.h>
#include <config.h> /* libssh's, for its private headers */
#include <fcntl.h>
#include <libssh/buffer.h>
#include <libssh/priv.h>
#include <libssh/sftp_priv.h>
#include <stdio.h>
#include <sys/statvfs.h>

enum { PROTOCOL_VERSION = 3, TEXTS_MAX = 2 };

struct call {
    struct sftp_server *server;
    sftp_client_message request;
    char *texts[TEXTS_MAX]; /* the leading arguments */
    ssh_buffer rest;
    ssh_buffer reply; /* begins with the request's id */
};

/* `packed` is the result of ssh_buffer_pack. */
static int send_reply(const struct call *c, int packed)
{
    return packed == SSH_OK && sftp_packet_write(c->server->session, SSH_FXP_EXTENDED_REPLY, c->reply) > 0 ? REPLIED
                                                                                                           : ENOMEM;
}

static struct sftp_entry *take_entry(const struct call *c)
{
    ssh_string handle = ssh_buffer_get_ssh_string(c->rest);
    struct sftp_entry *entry = find_entry(c->server, handle);
    ssh_string_free(handle);
    return entry;
}

static int serve_rename(const struct call *c)
{
    return rename_path(c->server, c->texts[0], c->texts[1], true);
}

static int apply_link(const struct sftp_change *c)
{
    return errno_of(link(c->path, c->new_path));
}

static int serve_hard_link(const struct call *c)
{
    return view_change(&c->server->view, (struct sftp_change){apply_link, c->texts[0], .new_path = c->texts[1]});
}

static int reply_space(const struct call *c, const struct statvfs *s)
{
    const uint64_t flags = (s->f_flag & ST_RDONLY ? SSH_FXE_STATVFS_ST_RDONLY : 0) | SSH_FXE_STATVFS_ST_NOSUID;
    const uint64_t fields[] = {s->f_bsize, s->f_frsize, s->f_blocks, s->f_bfree, s->f_bavail, s->f_files,
                               s->f_ffree, s->f_favail, s->f_fsid,   flags,      s->f_namemax};
    int packed = SSH_OK;
    for (size_t i = 0; packed == SSH_OK && i < sizeof fields / sizeof *fields; i++)
        packed = ssh_buffer_pack(c->reply, "q", fields[i]);
    return send_reply(c, packed);
}

static int serve_statvfs(const struct call *c)
{
    struct statvfs s;
    view_choose(&c->server->view, c->texts[0]);
    return statvfs(c->texts[0], &s) ? errno : reply_space(c, &s);
}

static int serve_fstatvfs(const struct call *c)
{
    struct statvfs s;
    const struct sftp_entry *entry = take_entry(c);
    if (!entry)
        return ESTALE;
    return fstatvfs(entry->fd, &s) ? errno : reply_space(c, &s);
}

static int serve_fsync(const struct call *c)
{
    struct sftp_entry *entry = take_entry(c);
    if (!entry)
        return EBADF;
    return sync_entry(entry);
}

static int apply_lsetstat(const struct sftp_change *c)
{
    return set_attributes(c->argument, AT_FDCWD, c->path, AT_SYMLINK_NOFOLLOW);
}

static int serve_lsetstat(const struct call *c)
{
    sftp_attributes wanted = sftp_parse_attr(c->server->session, c->rest, 0);
    const struct sftp_change change = {apply_lsetstat, c->texts[0], .argument = wanted};
    const int result = wanted ? view_change(&c->server->view, change) : EINVAL;
    sftp_attributes_free(wanted);
    return result;
}

static int serve_limits(const struct call *c)
{
    const uint64_t packet = SFTP_PACKET_BYTES, data = SFTP_DATA_BYTES, handles = 0; /* as many as the system allows */
    return send_reply(c, ssh_buffer_pack(c->reply, "qqqq", packet, data, data, handles));
}

/* An empty name is the client's own. Its session stays in the directory where it began. */
static bool find_home(const char *name, char home[PATH_MAX])
{
    return name[0] ? server_home_of(name, home, PATH_MAX) : getcwd(home, PATH_MAX) != NULL;
}

static int serve_home(const struct call *c)
{
    char home[PATH_MAX];
    if (!find_home(c->texts[0], home))
        return ENODATA;
    return reply_path(c->request, home);
}

static int reply_expanded(const struct call *c, const char *path)
{
    view_choose(&c->server->view, path);
    return reply_resolved_path(c->request, path);
}

static int serve_expand_path(const struct call *c)
{
    char home[PATH_MAX], path[PATH_MAX], *rest = c->texts[0];
    if (rest[0] != '~')
        return reply_expanded(c, rest);
    if (!find_home(strsep(&rest, "/") + 1, home))
        return ENOENT;
    if (snprintf(path, sizeof path, "%s/%s", home, rest ? rest : "") >= PATH_MAX)
        return ENAMETOOLONG;
    return reply_expanded(c, path);
}

static int serve_copy(const struct call *c)
{
    struct sftp_copy *copy = &c->server->copy;
    *copy = (struct sftp_copy){.from = take_entry(c)};
    if (ssh_buffer_unpack(c->rest, "qq", &copy->from_offset, &copy->bytes))
        return EINVAL;
    copy->to = take_entry(c);
    if (ssh_buffer_unpack(c->rest, "q", &copy->to_offset))
        return EINVAL;
    if (!copy->from || !copy->to)
        return ESTALE;
    return check_copy(copy);
}

/* Takes a list of ids, and adds the list of their names to the reply. */
static int translate_ids(const struct call *c)
{
    uint32_t bytes, id;
    if (ssh_buffer_unpack(c->rest, "d", &bytes) || bytes % sizeof id || bytes > ssh_buffer_get_len(c->rest))
        return EINVAL;
    ssh_buffer names = ssh_buffer_new();
    bool good = names;
    for (char name[OWNER_NAME_BYTES]; good && bytes; bytes -= sizeof id)
        good = !ssh_buffer_unpack(c->rest, "d", &id) &&
               !ssh_buffer_pack(names, "s", server_owner_name(id, name) ? name : "");
    good =
        good && !ssh_buffer_pack(c->reply, "d", ssh_buffer_get_len(names)) && !ssh_buffer_add_buffer(c->reply, names);
    ssh_buffer_free(names);
    return good ? 0 : ENOMEM;
}

static int serve_names(const struct call *c)
{
    TRY(translate_ids(c)); /* users */
    TRY(translate_ids(c)); /* groups */
    return send_reply(c, SSH_OK);
}

static const struct extension {
    const char *name, *version;
    size_t texts;
    int (*serve)(const struct call *c);
} extensions[] = {
    {"posix-rename@openssh.com", "1", 2, serve_rename},
    {"statvfs@openssh.com", "2", 1, serve_statvfs},
    {"fstatvfs@openssh.com", "2", 0, serve_fstatvfs},
    {"hardlink@openssh.com", "1", 2, serve_hard_link},
    {"fsync@openssh.com", "1", 0, serve_fsync},
    {"lsetstat@openssh.com", "1", 1, serve_lsetstat},
    {"limits@openssh.com", "1", 0, serve_limits},
    {"expand-path@openssh.com", "1", 1, serve_expand_path},
    {"copy-data", "1", 0, serve_copy},
    {"home-directory", "1", 1, serve_home},
    {"users-groups-by-id@openssh.com", "1", 0, serve_names},
    {0},
};

bool sftp_exchange_versions(sftp_session session)
{
    sftp_packet request = sftp_packet_read(session); /* the session owns it */
    ssh_buffer reply = request && request->type == SSH_FXP_INIT ? ssh_buffer_new() : NULL;
    bool good = reply && !ssh_buffer_pack(reply, "d", PROTOCOL_VERSION);
    for (const struct extension *e = extensions; good && e->name; e++)
        good = !ssh_buffer_pack(reply, "ss", e->name, e->version);
    good = good && sftp_packet_write(session, SSH_FXP_VERSION, reply) > 0;
    ssh_buffer_free(reply);
    session->version = session->client_version = PROTOCOL_VERSION;
    return good;
}

static int decode_and_serve(struct call *c, const struct extension *e)
{
    uint32_t id, name_bytes;
    if (ssh_buffer_unpack(c->rest, "dd", &id, &name_bytes) || ssh_buffer_pass_bytes(c->rest, name_bytes) != name_bytes)
        return EINVAL;
    for (size_t i = 0; i < e->texts; i++) {
        ssh_string text = ssh_buffer_get_ssh_string(c->rest);
        c->texts[i] = ssh_string_to_char(text);
        ssh_string_free(text);
        if (!c->texts[i])
            return EINVAL;
    }
    return c->reply && !ssh_buffer_pack(c->reply, "d", id) ? e->serve(c) : ENOMEM;
}

int serve_extension(struct sftp_server *server, sftp_client_message request)
{
    const struct extension *e = extensions;
    while (e->name && strcmp(e->name, request->submessage) != 0)
        e++;
    if (!e->name)
        return ENOSYS;
    struct call c = {
        .server = server, .request = request, .rest = request->complete_message, .reply = ssh_buffer_new()};
    const int result = decode_and_serve(&c, e);
    for (size_t i = 0; i < TEXTS_MAX; i++)
        free(c.texts[i]);
    ssh_buffer_free(c.reply);
    return result;
}
