/* Reports the accounts that have used up their share of a resource. */
#include <os/log.h>
#include <os/shares.h>
#include <os/sync.h>
#include <os/syscall.h>

void os_share_refused(uint32_t user, const char *resource)
{
    static struct os_mutex mutex;
    static struct share_reports reports;
    os_mutex_lock(&mutex);
    const bool is_due = share_report_is_due(&reports, user, resource, os_clock(CLOCK_ID_MONOTONIC_NS));
    os_mutex_unlock(&mutex);
    if (is_due)
        os_log_event(LOG_EVENT_SHARE_REFUSED, LOG_SEVERITY_WARNING, SHARE_LOG_FORMAT, user, resource);
}

bool os_share_grants(uint32_t user, struct share_use use, uint64_t wanted, const char *resource)
{
    const bool is_granted = share_grants(user, use, wanted);
    if (!is_granted)
        os_share_refused(user, resource);
    return is_granted;
}
