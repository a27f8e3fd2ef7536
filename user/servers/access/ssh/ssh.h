/* Between the files of the SSH server. One single-threaded process serves one connection. */
#pragma once

#include "accounts/role.h"

#include <control/images.h>
#include <libssh/libssh.h>
#include <netinet/in.h>
#include <os/account.h>

#define CHANNELS_MAX 10u
/* Bits of the process's Notification. Bit N below CHANNELS_MAX: the program of channel N has ended. */
#define BIT_DESCRIPTOR (1ull << CHANNELS_MAX)

/* server.c */
handle_t server_notification(void);
const struct identity *server_client(void);
bool server_is_rescue(void);
/* The line that tells a session why it does not start in its home. NULL: it does start there. */
const char *server_home_notice(void);
/* False: the client has none, or its login name asks for Shoal's own shell. */
bool server_default_image(control_image_name name_out);
/* Whether `events` (POLL_*) hold for the descriptor now. If not, the main loop wakes when they do. */
bool server_poll(int fd, uint32_t events);
/* The name of a user or group, and a user's home. False: there is none. Only admins could use getpwuid() here. */
#define OWNER_NAME_BYTES (ACCOUNT_NAME_MAX + 1)
bool server_owner_name(uint32_t id, char name_out[OWNER_NAME_BYTES]);
bool server_home_of(const char *name, char *home_out, size_t capacity);

/* release_stack.c */
void release_unused_stack(void);

/* input.c */
struct input { /* received, and not yet written */
    char *bytes;
    size_t count, written;
};
enum flow { FLOW_WAITS, FLOW_MOVED, FLOW_ENDED };
enum flow input_move(struct input *input, ssh_channel ssh, int fd);

/* variables.c. False or NULL: there is no memory, or a client's variable is refused. */
struct variables {
    char **list;
    size_t count;
};
bool variables_set(struct variables *v, const char *name, const char *value);
bool variables_accept(struct variables *v, const char *name, const char *value); /* from the client */
char **variables_complete(struct variables *v); /* the whole environment, until variables_free() */
void variables_free(struct variables *v);

/* agent_socket.c */
const char *agent_socket_path(ssh_session session); /* creates the socket on first use; NULL after a failure */
int agent_socket_accept(ssh_session *session_out);  /* -1: no program is waiting */

/* remote_ports.c */
#define REMOTE_ADDRESS_BYTES 256
struct arrival { /* a connection to a forwarded port */
    ssh_session session;
    char address[REMOTE_ADDRESS_BYTES], origin[INET6_ADDRSTRLEN]; /* the first as the client has named it */
    uint16_t port, origin_port;
};
bool remote_port_request(ssh_message message);       /* a global request. False: the caller is to refuse it */
int remote_port_accept(struct arrival *arrival_out); /* -1: no program is waiting */

/* forward.c */
void forward_open(ssh_message message);
bool forwards_step(void); /* returns whether anything happened */

/* open_request.c. A copy takes the message's strings, and is freed with ssh_message_free(). */
ssh_message open_request_copy(ssh_message message);
ssh_session open_request_session(ssh_message message);
void open_request_refuse(ssh_message message, uint32_t reason, const char *text);
void open_request_explain(ssh_message message, const char *text); /* `ssh -v` shows it */

/* signals.c */
void signal_send(handle_t control, const char *name);             /* to the program's process group */
void signal_report(ssh_channel ssh, const struct spawn_end *end); /* if a signal has ended the program */

/* channel.c */
ssh_channel channel_open(ssh_session session, const struct identity *who);
/* Moves data on all channels; `signalled` are the Notification's bits. Returns whether anything happened. */
bool channels_step(uint64_t signalled);
void channels_kill_programs(void);
/* libssh has no callback for eow@openssh.com, so port/archive.sh makes it pass channel requests through here. */
int on_channel_request(ssh_session session, ssh_channel ssh, ssh_buffer packet, const char *request,
                       uint8_t want_reply);

/* sftp_flow.c. Nothing here waits for the client's window or for its next bytes. */
bool sftp_flow_has_request(ssh_channel ssh); /* a whole one; also true at the end of the input, and after an error */
void sftp_flow_explain(ssh_channel ssh, const char *text); /* on standard error */
bool sftp_flow_send(ssh_channel ssh);                      /* what fits; returns whether that was anything */
bool sftp_flow_is_behind(ssh_channel ssh);
void sftp_flow_end(ssh_channel ssh);
/* port/archive.sh makes libssh pass its SFTP replies through here. */
int on_sftp_reply(ssh_channel ssh, const void *bytes, uint32_t count);

/* sftp.c */
struct sftp_server;
struct sftp_server *sftp_start(ssh_channel channel);
/* Copies one block. Returns false if no copy was in flight; only then may sftp_step follow. */
bool sftp_continue_copy(struct sftp_server *server);
/* Reads one request, and answers it or begins its copy. Returns false after a protocol error. */
bool sftp_step(struct sftp_server *server);
void sftp_stop(struct sftp_server *server);
