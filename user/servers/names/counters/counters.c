/* The requests on counters, and the list of armed timers. counters.h has the rules. */
#include "counters.h"

#include "events/events.h"
#include "files/files.h"

#include <abi/saved.h>
#include <base/assert.h>
#include <os/capture.h>
#include <os/syscall.h>
#include <string.h>

#define COUNT_MAX     (UINT64_MAX - 1)
#define DATE_CHECK_NS 250000000ull /* a step of the date is noticed within this time */
#define STEP_MIN_NS   5000000ull
#define SLEW_PART     50u /* the date is steered by at most this part of the time that passes */

static struct open_file *armed;

static uint64_t add_up_to_never(uint64_t a, uint64_t b)
{
    return a < DEADLINE_NEVER - b ? a + b : DEADLINE_NEVER;
}

static void disarm(struct counter *c)
{
    if (!c->link)
        return;
    ASSERT(&(*c->link)->counter == c);
    *c->link = c->next;
    if (c->next)
        c->next->counter.link = c->link;
    c->link = NULL;
}

/* Expirations that fall before the clock's origin are counted at once. */
static void bring_forward(struct counter *c, uint64_t span)
{
    if (span > c->deadline_ns && c->interval_ns) {
        const uint64_t missed = (span - c->deadline_ns - 1) / c->interval_ns + 1;
        c->count += missed;
        c->deadline_ns += missed * c->interval_ns;
    }
    c->deadline_ns = c->deadline_ns > span ? c->deadline_ns - span : 0;
}

/* The second reading of the monotonic clock shows whether the server was preempted in between. */
static int64_t date_offset(void)
{
    for (;;) {
        const uint64_t before = os_clock(CLOCK_ID_MONOTONIC_NS), date = os_clock(CLOCK_ID_REALTIME_NS);
        const uint64_t after = os_clock(CLOCK_ID_MONOTONIC_NS);
        if (after - before < STEP_MIN_NS / 2)
            return (int64_t)(date - after);
    }
}

/* Moves the deadline of a timer that was set to a date. */
static void follow_date(struct counter *c, uint64_t now)
{
    const int64_t offset = date_offset(), shift = offset - c->date_offset_ns;
    const uint64_t distance = shift < 0 ? -(uint64_t)shift : (uint64_t)shift;
    if (c->reports_steps && distance > STEP_MIN_NS + (now - c->checked_ns) / SLEW_PART)
        c->has_step = true;
    c->date_offset_ns = offset;
    c->checked_ns = now;
    if (c->deadline_ns == DEADLINE_NEVER)
        return;
    if (shift < 0)
        c->deadline_ns = add_up_to_never(c->deadline_ns, distance);
    else
        bring_forward(c, distance);
}

static bool is_due(const struct counter *c)
{
    return c->count || c->has_step;
}

static uint64_t next_look(const struct counter *c)
{
    const uint64_t check = c->checked_ns + DATE_CHECK_NS;
    return c->follows_date && check < c->deadline_ns ? check : c->deadline_ns;
}

/* Adds the expirations up to now. */
static void advance(struct counter *c, uint64_t now)
{
    if (c->follows_date)
        follow_date(c, now);
    if (c->deadline_ns == DEADLINE_NEVER || c->deadline_ns > now)
        return;
    uint64_t missed = c->interval_ns ? (now - c->deadline_ns) / c->interval_ns : 0;
    c->count += missed + 1;
    c->deadline_ns =
        c->interval_ns ? add_up_to_never(c->deadline_ns + missed * c->interval_ns, c->interval_ns) : DEADLINE_NEVER;
}

static void changed(struct open_file *file, uint32_t fresh)
{
    struct counter *c = &file->counter;
    disarm(c);
    if (!is_due(c) && c->deadline_ns != DEADLINE_NEVER) {
        c->next = armed;
        c->link = &armed;
        if (armed)
            armed->counter.link = &c->next;
        armed = file;
        names_alarm_by(next_look(c));
    }
    watch_changed(&c->watchers, fresh);
}

void counters_alarm(void)
{
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS), earliest = DEADLINE_NEVER;
    for (struct open_file *file = armed, *next; file; file = next) {
        struct counter *c = &file->counter;
        next = c->next;
        advance(c, now);
        if (is_due(c))
            changed(file, POLL_READABLE);
        else if (next_look(c) < earliest)
            earliest = next_look(c);
    }
    names_alarm_by(earliest);
}

err_t counters_make(struct request *r, const struct names_counter_in *in, struct names_counter_out *out)
{
    struct open_file *file;
    if (in->type < COUNTER_EVENTS || in->type > COUNTER_REALTIME_TIMER)
        return E_INVALID;
    err_t err = open_make(OPEN_COUNTER, 0, OPEN_READ | OPEN_WRITE, &out->file, &file);
    if (err)
        return err;
    file->counter = (struct counter){
        .type = in->type, .inode = names_new_inode(), .count = in->count, .deadline_ns = DEADLINE_NEVER};
    out->file_give = true;
    return E_OK;
}

err_t counters_open_queue(handle_t *handle_out, struct open_file **file_out)
{
    const err_t err = open_make(OPEN_COUNTER, 0, OPEN_READ, handle_out, file_out);
    if (!err)
        (*file_out)->counter =
            (struct counter){.type = COUNTER_INOTIFY, .inode = names_new_inode(), .deadline_ns = DEADLINE_NEVER};
    return err;
}

bool counters_is_queue(const struct open_file *file)
{
    return file && file->kind == OPEN_COUNTER && file->counter.type == COUNTER_INOTIFY;
}

uint64_t counters_inode(const struct open_file *file)
{
    return file->counter.inode;
}

void counters_set_inode(struct open_file *file, uint64_t inode)
{
    file->counter.inode = inode;
}

static bool is_timer(const struct counter *c)
{
    return c->type == COUNTER_TIMER || c->type == COUNTER_REALTIME_TIMER;
}

err_t counters_read(struct open_file *file, uint32_t bytes, struct file_read_out *out)
{
    static uint64_t taken;
    struct counter *c = &file->counter;
    if (c->type == COUNTER_INOTIFY)
        return queues_read(file, bytes, out);
    if (bytes < sizeof taken)
        return E_INVALID;
    if (is_timer(c))
        advance(c, os_clock(CLOCK_ID_MONOTONIC_NS));
    if (c->has_step) {
        c->has_step = false;
        c->count = 0;
        changed(file, 0);
        return E_CANCELLED;
    }
    if (!c->count)
        return E_AGAIN;
    taken = c->type == COUNTER_SEMAPHORE ? 1 : c->count;
    c->count -= taken;
    changed(file, POLL_WRITABLE);
    *out = (struct file_read_out){.data = (const void *)&taken, .data_length = sizeof taken};
    return E_OK;
}

err_t counters_write(struct open_file *file, const struct file_write_in *in, struct file_write_out *out)
{
    struct counter *c = &file->counter;
    uint64_t added;
    if (is_timer(c) || in->data_length != sizeof added)
        return E_INVALID;
    memcpy(&added, in->data, sizeof added);
    if (added > COUNT_MAX - c->count)
        return added > COUNT_MAX ? E_INVALID : E_AGAIN;
    c->count += added;
    changed(file, POLL_READABLE);
    out->written = sizeof added;
    return E_OK;
}

err_t counters_timer(struct request *r, const struct file_timer_in *in, struct file_timer_out *out)
{
    struct open_file *file = open_of_badge(r->badge);
    if (!file || file->kind != OPEN_COUNTER || !is_timer(&file->counter) || in->action > TIMER_SET_AT_UNTIL_STEP)
        return E_INVALID;
    struct counter *c = &file->counter;
    const int64_t offset = date_offset();
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS), calendar = now + (uint64_t)offset, count = c->count;
    advance(c, now);
    out->left_ns = c->deadline_ns == DEADLINE_NEVER ? 0 : c->deadline_ns - now;
    out->was_interval_ns = c->interval_ns;
    if (in->action != TIMER_GET) {
        uint64_t base = calendar;
        if (in->action == TIMER_SET_AFTER)
            base = 0;
        else if (c->type == COUNTER_TIMER)
            base = now + (uint64_t)request_mark(r).clock_offset_ns;
        uint64_t late = in->time_ns < base ? base - in->time_ns : 0;
        if (!in->time_ns)
            c->deadline_ns = DEADLINE_NEVER;
        else if (late)
            c->deadline_ns = late < now ? now - late : 0;
        else
            c->deadline_ns = add_up_to_never(now, in->time_ns - base);
        c->interval_ns = in->interval_ns;
        c->count = count = 0;
        c->follows_date = c->type == COUNTER_REALTIME_TIMER && in->action != TIMER_SET_AFTER;
        c->reports_steps = in->action == TIMER_SET_AT_UNTIL_STEP;
        c->has_step = false;
        c->date_offset_ns = offset;
        c->checked_ns = now;
        advance(c, now);
    }
    changed(file, is_due(c) && !count ? POLL_READABLE : 0);
    return E_OK;
}

uint32_t counters_ready(const struct open_file *file)
{
    const struct counter *c = &file->counter;
    if (c->type == COUNTER_INOTIFY)
        return queues_have_events(file) ? POLL_READABLE : 0;
    uint32_t ready = 0;
    if (is_due(c))
        ready |= POLL_READABLE;
    if (!is_timer(c) && c->count < COUNT_MAX)
        ready |= POLL_WRITABLE;
    return ready;
}

struct watch_source *counters_watchers(struct open_file *file)
{
    return &file->counter.watchers;
}

void counters_closed(struct open_file *file)
{
    if (counters_is_queue(file))
        queues_closed(file);
    disarm(&file->counter);
}

void counters_describe(const struct open_file *file, struct saved_file *saved)
{
    ASSERT(file->kind == OPEN_COUNTER);
    saved->counter_type = file->counter.type;
    saved->count = counters_is_queue(file) ? queues_last_watch(file) : file->counter.count;
    saved->deadline_ns = file->counter.deadline_ns;
    saved->interval_ns = file->counter.interval_ns;
    saved->mode = 0;
    if (file->counter.follows_date)
        saved->mode |= SAVED_FOLLOWS_DATE;
    if (file->counter.reports_steps)
        saved->mode |= SAVED_REPORTS_STEPS;
    if (file->counter.has_step)
        saved->mode |= SAVED_HAS_STEP;
}

/* The counter is new, but a timer is already armed and may have expired since. */
void counters_load(struct open_file *file, const struct saved_file *saved)
{
    ASSERT(file->kind == OPEN_COUNTER && !counters_is_queue(file));
    file->counter.count += saved->count;
    if (saved->mode & SAVED_HAS_STEP)
        file->counter.has_step = true;
}
