/* What lib/sched needs from its host to queue mail. Nothing here waits for the relay or for the sender. */
#include <control/jobs.h>
#include <control/mail.h>

#include "scheduler.h"

#define RECOUNT_MS 5000u

static bool has_relay(void)
{
    return control_has_mail_relay(job_server.cluster);
}

void mail_start(void)
{
    sched->host.has_mail_relay = has_relay;
    sched->host.task_status = control_task_status;
}

static void count_notice(const char *key, const void *value, uint32_t bytes)
{
    (void)sched_count_notice(sched, key);
}

void mail_recount(void)
{
    static uint64_t due_ms;
    if (!sched->notices || sched->now_ms < due_ms)
        return;
    sched_forget_notices(sched);
    tables_each_record(MAIL_QUEUE_PREFIX, count_notice);
    due_ms = sched->now_ms + RECOUNT_MS;
}
