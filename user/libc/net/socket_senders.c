/* The credentials of senders on Unix sockets (SCM_CREDENTIALS). The checks of a sender here only give Linux's errors.
 * A receiver relies on the network server for the owner and the ids, and on the process server for the pid. */
#define _GNU_SOURCE
#include <abi/roles.h>
#include <errno.h>
#include <os/syscall.h>
#include <shoal/network.h>
#include <shoal/process_state.h>
#include <shoal/runtime.h>
#include <string.h>
#include <unistd.h>

#include "process/ids.h"
#include "socket_private.h"

enum { UNKNOWN_ID = 65534, CAPABILITY_FOR_PID = 21 /* CAP_SYS_ADMIN */ };

/* Another account's word counts only if that process is its own. */
pid_t socket_checked_pid(uint32_t pid, uint32_t owner)
{
    struct process_details details;
    if (owner == OWNER_ADMIN || owner == ids_owner())
        return (pid_t)pid;
    return !shoal_process_details((pid_t)pid, &details) && details.owner == owner ? (pid_t)pid : 0;
}

static bool may_claim(const struct inherited_ids *own, uint32_t id, unsigned capability)
{
    return id == own->real || id == own->effective || id == own->saved || shoal_capable(capability);
}

static int import_sender(const struct cmsghdr *c, struct socket_sender *sender_out)
{
    const struct inherited_user *own = shoal_inherited_user();
    struct ucred said;
    if (c->cmsg_len != CMSG_LEN(sizeof said))
        return EINVAL;
    memcpy(&said, CMSG_DATA(c), sizeof said);
    if (said.uid == (uid_t)-1 || said.gid == (gid_t)-1)
        return EINVAL;
    if (!may_claim(&own->user, said.uid, CAP_SETUID) || !may_claim(&own->group, said.gid, CAP_SETGID) ||
        (said.pid != getpid() && !shoal_capable(CAPABILITY_FOR_PID)))
        return EPERM;
    if (said.pid != getpid() && (said.pid <= 0 || shoal_process_details(said.pid, &(struct process_details){0})))
        return ESRCH;
    *sender_out = (struct socket_sender){.pid = (uint32_t)said.pid, .user = said.uid, .group = said.gid};
    return 0;
}

int socket_sender_import(const struct msghdr *message, struct socket_sender *sender_out)
{
    int error = 0;
    for (struct cmsghdr *c = CMSG_FIRSTHDR(message); c && !error; c = CMSG_NXTHDR(message, c))
        if (c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_CREDENTIALS)
            error = import_sender(c, sender_out);
    return error;
}

void socket_sender_export(const struct socket_sender *sender, struct msghdr *message, socklen_t capacity)
{
    struct ucred shown = {0, UNKNOWN_ID, UNKNOWN_ID};
    if (sender->pid)
        shown = (struct ucred){socket_checked_pid(sender->pid, sender->owner), sender->user, sender->group};
    socket_add_control(message, capacity, SOL_SOCKET, SCM_CREDENTIALS, &shown, sizeof shown);
}

/* The handle carries the caller's rights, so no other server may get it. */
handle_t socket_proof_of_owner(const struct open_file *file)
{
    struct handle_info of_service, of_socket;
    handle_t service;
    if (shoal_network(&service))
        return HANDLE_NONE;
    if (!os_handle_info(service, &of_service) && !os_handle_info(file->handle, &of_socket) && !of_socket.remote &&
        of_service.serial == of_socket.serial)
        return service;
    os_handle_close(service);
    return HANDLE_NONE;
}
