/* Between the files of the SSH server. One single-threaded process serves one connection. */
#pragma once

#include "role.h"

#include <libssh/libssh.h>

#define CHANNELS_MAX 10u
/* Bits of the process's Notification. Bit N below CHANNELS_MAX: the program of channel N has ended. */
#define BIT_DESCRIPTOR (1ull << CHANNELS_MAX)

/* server.c */
handle_t server_notification(void);
/* Whether `events` (POLL_*) hold for the descriptor now. If not, the main loop wakes when they do. */
bool server_poll(int fd, uint32_t events);

/* channel.c */
ssh_channel channel_open(ssh_session session, const struct identity *who);
/* Moves data on all channels; `signalled` are the Notification's bits. Returns whether anything happened. */
bool channels_step(uint64_t signalled);
void channels_kill_programs(void);
/* libssh has no callback for eow@openssh.com, so port/libraries.mk makes it pass channel requests through here. */
int on_channel_request(ssh_session session, ssh_channel ssh, ssh_buffer packet, const char *request,
                       uint8_t want_reply);

/* sftp.c */
struct sftp_server;
struct sftp_server *sftp_start(ssh_channel channel);
/* Reads and answers one request. Returns false after a protocol error. */
bool sftp_step(struct sftp_server *server);
void sftp_stop(struct sftp_server *server);
