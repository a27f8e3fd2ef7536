/* Keeps one SFTP channel from holding up the others of its connection. libssh reads and writes whole SFTP packets, and
 * would wait for the rest of a request, or for the client's window.
 *
 * 1. A request is served only once all of it has arrived, and all earlier replies are sent.
 * 2. What does not fit the window waits here. By rule 1 that is at most one reply, with its explanation. */
#include "ssh.h"

#include <config.h>
#include <libssh/priv.h>

#include <base/assert.h>
#include <base/compare.h>
#include <libssh/buffer.h>
#include <libssh/bytearray.h>
#include <libssh/channels.h>

/* libssh reopens the client's window only once half of it is read, so a longer request might never arrive whole. */
#define WHOLE_REQUEST_MAX (512u << 10)

enum stream { STREAM_ERRORS, STREAM_REPLIES, STREAM_COUNT };

static struct backlog {
    ssh_channel ssh; /* NULL: this slot is free */
    ssh_buffer unsent[STREAM_COUNT];
} backlogs[CHANNELS_MAX];

static struct backlog *find_backlog(ssh_channel ssh)
{
    for (struct backlog *b = backlogs; b < backlogs + CHANNELS_MAX; b++)
        if (b->ssh == ssh)
            return b;
    return NULL;
}

static void put_off(ssh_channel ssh, enum stream stream, const void *bytes, uint32_t count)
{
    struct backlog *b = find_backlog(ssh);
    if (!b)
        b = find_backlog(NULL);
    ASSERT(b);
    b->ssh = ssh;
    if (!b->unsent[stream])
        b->unsent[stream] = ssh_buffer_new();
    if (!b->unsent[stream] || ssh_buffer_add_data(b->unsent[stream], bytes, count))
        exit(1); /* the client must not miss a reply */
}

int on_sftp_reply(ssh_channel ssh, const void *bytes, uint32_t count)
{
    if (!sftp_flow_is_behind(ssh) && count <= ssh_channel_window_size(ssh))
        return ssh_channel_write(ssh, bytes, count);
    put_off(ssh, STREAM_REPLIES, bytes, count);
    return (int)count;
}

void sftp_flow_explain(ssh_channel ssh, const char *text)
{
    put_off(ssh, STREAM_ERRORS, text, (uint32_t)strlen(text));
    (void)sftp_flow_send(ssh);
}

static uint32_t unsent_bytes(const struct backlog *b, enum stream stream)
{
    return b->unsent[stream] ? ssh_buffer_get_len(b->unsent[stream]) : 0;
}

bool sftp_flow_send(ssh_channel ssh)
{
    struct backlog *b = find_backlog(ssh);
    bool moved = false;
    for (enum stream stream = 0; b && stream < STREAM_COUNT; stream++) {
        const uint32_t count = (uint32_t)smaller(unsent_bytes(b, stream), ssh_channel_window_size(ssh));
        if (!count)
            continue;
        if (stream == STREAM_ERRORS)
            ssh_channel_write_stderr(ssh, ssh_buffer_get(b->unsent[stream]), count);
        else
            ssh_channel_write(ssh, ssh_buffer_get(b->unsent[stream]), count);
        ssh_buffer_pass_bytes(b->unsent[stream], count);
        moved = true;
    }
    if (b && !unsent_bytes(b, STREAM_ERRORS) && !unsent_bytes(b, STREAM_REPLIES))
        sftp_flow_end(ssh);
    return moved;
}

bool sftp_flow_is_behind(ssh_channel ssh)
{
    return find_backlog(ssh) != NULL;
}

void sftp_flow_end(ssh_channel ssh)
{
    struct backlog *b = find_backlog(ssh);
    if (!b)
        return;
    for (enum stream stream = 0; stream < STREAM_COUNT; stream++)
        ssh_buffer_free(b->unsent[stream]);
    *b = (struct backlog){0};
}

bool sftp_flow_has_request(ssh_channel ssh)
{
    const int arrived = ssh_channel_poll(ssh, 0);
    if (arrived < 0 || ssh->remote_eof)
        return true;
    if ((size_t)arrived < sizeof(uint32_t))
        return false;
    const uint32_t length = PULL_BE_U32(ssh_buffer_get(ssh->stdout_buffer), 0);
    return (size_t)arrived - sizeof length >= smaller(length, WHOLE_REQUEST_MAX);
}
