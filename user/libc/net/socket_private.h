/* Shared by the C library's socket files, and used by read, write and ioctl. */
#pragma once

#include <abi/socket.h>
#include <shoal/socket_credentials.h>
#include <sys/socket.h>

#include "libc.h"

/* A held socket, or NULL with errno. */
struct open_file *socket_of(int fd);
int socket_errno(err_t err);
/* Releases the socket. Returns 0 if `error` is 0; otherwise sets errno and returns -1. */
int socket_finish(struct open_file *file, int error);
uint32_t socket_setting(const struct open_file *file, enum socket_setting which); /* 0 after an error */
uint32_t socket_wait_flags(const struct open_file *file);

/* These three return 0 or an errno value. */
int socket_address_import(const struct sockaddr *address, socklen_t length, struct socket_address *address_out);
int socket_destination(const struct open_file *file, const struct sockaddr *address, socklen_t length,
                       struct socket_address *address_out);
int socket_create_path(struct open_file *file, const struct socket_address *address);
void socket_address_export(const struct socket_address *address, struct sockaddr *to, socklen_t *length);

/* Checks the lengths of all control messages, and puts those about the IP header into the destination. A connected
 * socket gets its peer as destination for that. Returns 0 or an errno value. */
int socket_details_import(struct open_file *file, const struct msghdr *message, struct socket_address *to);
void socket_details_export(const struct socket_address *from, struct msghdr *message);
/* Appends to the msg_controllen bytes that are there, or sets MSG_CTRUNC. */
void socket_add_control(struct msghdr *message, socklen_t capacity, int level, int type, const void *data,
                        size_t bytes);

/* SCM_RIGHTS. socket_pack returns 0 or an errno value; socket_unpack closes what does not fit into the message. */
int socket_pack(struct open_file *file, const struct msghdr *message, uint32_t *parcel_out);
void socket_unpack(struct open_file *file, uint32_t parcel, struct msghdr *message, socklen_t capacity, int flags);

/* SCM_CREDENTIALS. The import returns 0 or an errno value, and leaves the sender as it is if the message names none. */
int socket_sender_import(const struct msghdr *message, struct socket_sender *sender_out);
void socket_sender_export(const struct socket_sender *sender, struct msghdr *message, socklen_t capacity);
pid_t socket_checked_pid(uint32_t pid, uint32_t owner);
/* For socket.send_signed; the caller closes it. HANDLE_NONE: the socket is not of this process's network server. */
handle_t socket_proof_of_owner(const struct open_file *file);

ssize_t socket_receive_error(struct open_file *file, struct msghdr *message);

/* As readv, writev and ioctl(FIONREAD). The caller keeps its reference. */
ssize_t socket_readv(struct open_file *file, const struct iovec *pieces, int count);
ssize_t socket_writev(struct open_file *file, const struct iovec *pieces, int count);
int socket_pending(struct open_file *file, int *bytes_out);
