/* The queue of <sched/mail.h>. A notice's key has its serial number and its owner.
 *
 *   - The scheduler only counts the notices. The sender deletes them without telling it, so the counts can be too high
 *     until the host recounts.
 *   - Owners share the queue by the rule of <base/shares.h>. A notice that does not fit is dropped. Its owner then gets
 *     one of MAIL_OVERFLOW, which has the highest serial number and needs no share.
 *   - The end of a task must never need space, so no notice is stored while the tables are full. */
#include "stored.h"

#include <base/shares.h>

#define OVERFLOW_SERIAL 0xffffffffffffull
#define SERIALS_PER_S   32768u

static void count_notice(struct sched *s, struct sched_owner *owner, uint64_t serial)
{
    if (serial == OVERFLOW_SERIAL) {
        owner->has_overflow_notice = true;
        return;
    }
    if (serial > s->last_notice)
        s->last_notice = serial;
    s->notices++;
    owner->notices++;
}

void sched_forget_notices(struct sched *s)
{
    ASSERT(!s->batch.count);
    s->notices = 0;
    for (struct sched_owner *owner = s->owners; owner; owner = owner->next) {
        owner->notices = 0;
        owner->has_overflow_notice = false;
    }
}

bool sched_count_notice(struct sched *s, const char *key)
{
    uint64_t serial;
    uint32_t user;
    struct sched_owner *owner = sched_notice_key_read(key, &serial, &user) ? owner_get(s, user) : NULL;
    if (owner)
        count_notice(s, owner, serial);
    return owner;
}

/* The date keeps a new scheduler from reusing a number that a slow sender is still going to delete. */
static uint64_t next_serial(const struct sched *s)
{
    const uint64_t by_date = (uint64_t)(uint32_t)s->now_s * SERIALS_PER_S;
    return by_date > s->last_notice ? by_date : s->last_notice + 1;
}

void notice_queue(struct sched *s, struct sched_owner *owner, struct mail_notice notice)
{
    uint8_t value[MAIL_NOTICE_BYTES];
    const bool are_tables_full = s->now_ms < s->full_until_ms;
    const bool fits = share_grants(owner->user, (struct share_use){MAIL_QUEUE_MAX, s->notices, owner->notices}, 1);
    if (!fits || are_tables_full)
        share_refused(s, owner->user, "the mail queue");
    if (are_tables_full || (!fits && owner->has_overflow_notice))
        return;
    const uint64_t serial = fits ? next_serial(s) : OVERFLOW_SERIAL;
    if (!fits)
        notice.type = MAIL_OVERFLOW;
    count_notice(s, owner, serial);
    store_notice(s, serial, owner->user, value, sched_notice_encode(&notice, value));
}
