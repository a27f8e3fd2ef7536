/* Only the leader reviews the certificate: when it changes, and every ten minutes of the calendar. A worker does that,
 * so the listener spends no memory on OpenSSL. Between reviews, it asks no other node.
 *
 * The same thread starts the leader's sender of mail. */
#include "review.h"
#include "access.h"
#include "credentials/credentials.h"
#include <mail/sender.h>

#include <idl/cluster.h>
#include <os/syscall.h>
#include <time.h>
#include <unistd.h>

enum { LOOK_S = 5, PERIOD_S = 600 };

uint64_t revision_if_leading(const char *key)
{
    char value[SHOAL_VALUE_MAX];
    struct cluster_status status;
    uint64_t revision;
    if (shoal_cluster_status(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), &status) || status.cannot_commit ||
        status.leader != status.node ||
        cluster_get_local(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), key, &revision, value, sizeof value, NULL))
        return 0;
    return revision;
}

static bool run_review(void)
{
    struct spawn spawn = {.arguments = (char *[]){ACCESS_PROGRAM, "--listen", REVIEW_OPTION, NULL}};
    struct spawned worker;
    struct spawn_end end;
    if (role_spawn_admin(&spawn, &worker))
        return false;
    const err_t err = os_spawn_wait(&worker, DEADLINE_NEVER, &end);
    os_handle_close(worker.control);
    return !err && os_spawn_status(&end) == 0;
}

void *review_schedule(void *unused)
{
    uint64_t reviewed_revision = 0;
    time_t reviewed_period = 0;
    for (;;) {
        sleep(LOOK_S);
        sender_supervise();
        const uint64_t revision = revision_if_leading(SECRET_TLS_CUSTOM);
        const time_t period = time(NULL) / PERIOD_S;
        if (revision && (revision != reviewed_revision || period != reviewed_period) && run_review()) {
            reviewed_revision = revision;
            reviewed_period = period;
        }
    }
}
