/* recvmsg with MSG_ERRQUEUE: the ICMP errors that IP_RECVERR and IPV6_RECVERR ask for. */
#include <errno.h>
#include <idl/socket.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/param.h>

#include "socket_private.h"

static void put_control(const struct socket_report *report, struct msghdr *message)
{
    struct {
        struct sock_extended_err error;
        struct sockaddr_in6 offender;
    } data = {{(uint32_t)socket_errno(report->error), report->is_ipv6 ? SO_EE_ORIGIN_ICMP6 : SO_EE_ORIGIN_ICMP,
               report->type, report->code, 0, 0, 0},
              {0}};
    const bool ipv6 = report->destination.family == SOCKET_IPV6;
    socklen_t offender_bytes = sizeof data.offender;
    socket_address_export(&report->offender, (struct sockaddr *)&data.offender, &offender_bytes);
    const socklen_t capacity = message->msg_controllen;
    message->msg_controllen = 0;
    socket_add_control(message, capacity, ipv6 ? IPPROTO_IPV6 : IPPROTO_IP, ipv6 ? IPV6_RECVERR : IP_RECVERR, &data,
                       sizeof data.error + offender_bytes);
}

ssize_t socket_receive_error(struct open_file *file, struct msghdr *message)
{
    struct socket_report report;
    const err_t err = socket_take_report(file->handle, DEADLINE_NEVER, &report, sizeof report, NULL);
    if (err) {
        errno = socket_errno(err);
        return -1;
    }
    size_t done = 0;
    const size_t bytes = MIN(report.bytes, sizeof report.data);
    for (int i = 0; i < message->msg_iovlen; i++) {
        const size_t part = MIN(message->msg_iov[i].iov_len, bytes - done);
        memcpy(message->msg_iov[i].iov_base, report.data + done, part);
        done += part;
    }
    message->msg_flags = MSG_ERRQUEUE | (done < bytes ? MSG_TRUNC : 0);
    socket_address_export(&report.destination, message->msg_name, &message->msg_namelen);
    put_control(&report, message);
    return (ssize_t)done;
}
