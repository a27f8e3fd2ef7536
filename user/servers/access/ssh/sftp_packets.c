/* The SFTP packets that libssh cannot make or read for a server: a version with our extensions, and statvfs. */
#include "sftp_packets.h"

#include <endian.h>
#include <errno.h>
#include <libssh/sftp_priv.h>
#include <limits.h>
#include <string.h>
#include <sys/statvfs.h>

#define PROTOCOL_VERSION 3

static bool add_u32(ssh_buffer packet, uint32_t value)
{
    value = htobe32(value);
    return ssh_buffer_add_data(packet, &value, sizeof value) == 0;
}

static bool add_string(ssh_buffer packet, const char *text)
{
    return add_u32(packet, (uint32_t)strlen(text)) && ssh_buffer_add_data(packet, text, (uint32_t)strlen(text)) == 0;
}

static bool take_u32(ssh_buffer packet, uint32_t *value)
{
    bool whole = ssh_buffer_get_data(packet, value, sizeof *value) == sizeof *value;
    *value = whole ? be32toh(*value) : 0;
    return whole;
}

static bool take_string(ssh_buffer packet, char text[PATH_MAX])
{
    uint32_t length;
    if (!take_u32(packet, &length) || length >= PATH_MAX || ssh_buffer_get_data(packet, text, length) != length)
        return false;
    text[length] = 0;
    return true;
}

bool sftp_exchange_versions(sftp_session session)
{
    static const char *const extensions[] = {EXTENSION_RENAME, "1", EXTENSION_HARD_LINK, "1", EXTENSION_STATVFS, "2"};
    sftp_packet request = sftp_packet_read(session); /* the session owns it */
    ssh_buffer reply = request && request->type == SSH_FXP_INIT ? ssh_buffer_new() : NULL;
    bool good = reply && add_u32(reply, PROTOCOL_VERSION);
    for (size_t i = 0; i < sizeof extensions / sizeof *extensions; i++)
        good = good && add_string(reply, extensions[i]);
    good = good && sftp_packet_write(session, SSH_FXP_VERSION, reply) > 0;
    ssh_buffer_free(reply);
    session->version = session->client_version = PROTOCOL_VERSION;
    return good;
}

int sftp_reply_statvfs(sftp_client_message request)
{
    char extension[PATH_MAX], path[PATH_MAX];
    uint32_t id;
    struct statvfs s;
    ssh_buffer message = request->complete_message;
    if (!take_u32(message, &id) || !take_string(message, extension) || !take_string(message, path))
        return EINVAL;
    if (statvfs(path, &s))
        return errno;
    uint64_t flags = (s.f_flag & ST_RDONLY ? SSH_FXE_STATVFS_ST_RDONLY : 0) | SSH_FXE_STATVFS_ST_NOSUID;
    uint64_t fields[] = {s.f_bsize, s.f_frsize, s.f_blocks, s.f_bfree, s.f_bavail, s.f_files,
                         s.f_ffree, s.f_favail, s.f_fsid,   flags,     s.f_namemax};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        fields[i] = htobe64(fields[i]);
    ssh_buffer reply = ssh_buffer_new();
    bool good = reply && add_u32(reply, id) && ssh_buffer_add_data(reply, fields, sizeof fields) == 0 &&
                sftp_packet_write(request->sftp, SSH_FXP_EXTENDED_REPLY, reply) > 0;
    ssh_buffer_free(reply);
    return good ? 0 : ENOMEM;
}
