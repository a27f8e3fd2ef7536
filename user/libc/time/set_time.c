/* Setting the time. The node server sets it for the whole cluster. */
#define _GNU_SOURCE
#include <abi/node.h>
#include <base/time_units.h>
#include <errno.h>
#include <idl/cluster.h>
#include <idl/node.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "process/ids.h"

#define ANSWER_MS   10000u
#define SECONDS_MAX (INT64_MAX / SIGNED_NS_PER_S)

static void record(handle_t server, handle_t cluster, time_t seconds)
{
    char actor[NODE_RECORD_ACTOR_MAX + 1], text[64];
    struct tm civil;
    snprintf(actor, sizeof actor, "%s", getenv(ACTOR_VARIABLE) ? getenv(ACTOR_VARIABLE) : ACTOR_CONSOLE);
    strftime(text, sizeof text, "set the date to %Y-%m-%d %H:%M:%S UTC", gmtime_r(&seconds, &civil));
    (void)node_record(server, os_deadline_ms(ANSWER_MS), 0, actor, text, cluster);
}

static int set_time(const struct timespec *now)
{
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    handle_t server;
    if (((ids_are_changed() || geteuid() == 0) && !shoal_capable(CAP_SYS_TIME)) || !cluster ||
        cluster_node_service(cluster, os_deadline_ms(ANSWER_MS), 0, NODE_OFFER, &server))
        return EPERM;
    const err_t err = node_set_time(server, os_deadline_ms(ANSWER_MS),
                                    (uint64_t)now->tv_sec * SIGNED_NS_PER_S + (uint64_t)now->tv_nsec, cluster);
    if (!err)
        record(server, cluster, now->tv_sec);
    os_handle_close(server);
    if (!err)
        return 0;
    if (err == E_NO_RIGHT)
        return EPERM;
    if (err == E_RANGE)
        return EINVAL;
    return err == E_BUSY ? EBUSY : EAGAIN;
}

int clock_settime(clockid_t clock, const struct timespec *now)
{
    const bool valid = clock == CLOCK_REALTIME && now->tv_sec >= 0 && now->tv_sec < SECONDS_MAX && now->tv_nsec >= 0 &&
                       now->tv_nsec < SIGNED_NS_PER_S;
    int error = EINVAL;
    if (valid)
        error = set_time(now);
    if (error)
        errno = error;
    return error ? -1 : 0;
}
