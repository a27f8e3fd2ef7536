/* The rules of outbox.h. An allowance is a leaky bucket, which is kept as the time at which it is empty. */
#include "outbox.h"

#include <base/assert.h>
#include <base/compare.h>
#include <stdlib.h>
#include <string.h>

#define BURST_MS (OUTBOX_BURST * OUTBOX_INTERVAL_MS)

static void remove_first(struct outbox *o, struct outbox_route *route)
{
    struct outbox_entry *entry = route->first;
    route->first = entry->next;
    if (!route->first)
        route->end = &route->first;
    free(entry);
    o->count--;
}

void outbox_clear(struct outbox *o)
{
    for (struct outbox_owner *owner = o->owners; owner; owner = owner->next)
        for (struct outbox_route *route = owner->routes; route; route = route->next)
            while (route->first)
                remove_first(o, route);
    ASSERT(!o->count);
}

static struct outbox_owner *owner_of(struct outbox *o, uint32_t user)
{
    struct outbox_owner **link = &o->owners;
    while (*link && (*link)->user != user)
        link = &(*link)->next;
    if (!*link) {
        *link = calloc(1, sizeof **link);
        if (*link)
            (*link)->user = user;
    }
    return *link;
}

static struct outbox_route *route_of(struct outbox_owner *owner, const char *recipient)
{
    struct outbox_route **link = &owner->routes;
    while (*link && strcmp((*link)->recipient, recipient) != 0)
        link = &(*link)->next;
    if (!*link) {
        *link = calloc(1, sizeof **link + strlen(recipient) + 1);
        if (*link) {
            memcpy((*link)->recipient, recipient, strlen(recipient) + 1);
            (*link)->owner = owner;
            (*link)->end = &(*link)->first;
        }
    }
    return *link;
}

err_t outbox_add(struct outbox *o, const char *key, const void *value, uint32_t bytes)
{
    struct mail_notice notice;
    uint32_t user;
    if (!sched_notice_key_read(key, &(uint64_t){0}, &user) || !sched_notice_decode(value, bytes, &notice))
        return E_CORRUPT;
    struct outbox_owner *owner = owner_of(o, user);
    struct outbox_route *route = owner ? route_of(owner, notice.recipient) : NULL;
    struct outbox_entry *entry = route ? calloc(1, sizeof *entry + bytes) : NULL;
    if (!entry)
        return E_NO_MEMORY;
    ASSERT(strlen(key) < sizeof entry->key);
    memcpy(entry->key, key, strlen(key) + 1);
    (void)sched_notice_decode(memcpy(entry->value, value, bytes), bytes, &entry->notice);
    *route->end = entry;
    route->end = &entry->next;
    o->count++;
    return E_OK;
}

static void prune_routes(struct outbox_owner *owner)
{
    for (struct outbox_route **link = &owner->routes, *route;;) {
        route = *link;
        if (!route)
            break;
        if (route->first) {
            link = &route->next;
        } else {
            *link = route->next;
            free(route);
        }
    }
}

void outbox_prune(struct outbox *o, uint64_t now_ms)
{
    for (struct outbox_owner **link = &o->owners, *owner;;) {
        owner = *link;
        if (!owner)
            break;
        prune_routes(owner);
        if (owner->routes || owner->rested_ms > now_ms) {
            link = &owner->next;
        } else {
            *link = owner->next;
            free(owner);
        }
    }
}

void outbox_retry_now(struct outbox *o)
{
    for (struct outbox_owner *owner = o->owners; owner; owner = owner->next)
        for (struct outbox_route *route = owner->routes; route; route = route->next)
            route->due_ms = route->delay_ms = 0;
}

/* From when the owner can send this many mails at once. */
static uint64_t allowed_from(const struct outbox_owner *owner, uint32_t mails)
{
    const uint64_t end_ms = owner->rested_ms + mails * OUTBOX_INTERVAL_MS;
    return end_ms > BURST_MS ? end_ms - BURST_MS : 0;
}

/* An address that was put off does not keep the owner's allowance from the others. */
static bool goes_before(const struct outbox_route *a, const struct outbox_route *b)
{
    if (a->owner != b->owner)
        return a->owner->turn < b->owner->turn;
    if (a->delay_ms != b->delay_ms)
        return a->delay_ms < b->delay_ms;
    return strcmp(a->first->key, b->first->key) < 0;
}

uint64_t outbox_next(const struct outbox *o, uint64_t now_ms, struct outbox_mail *mail_out)
{
    struct outbox_route *best = NULL;
    uint64_t next_ms = UINT64_MAX;
    for (const struct outbox_owner *owner = o->owners; owner; owner = owner->next) {
        for (struct outbox_route *route = owner->routes; route; route = route->next) {
            const uint64_t due_ms = route->first ? larger(route->due_ms, allowed_from(owner, 1)) : UINT64_MAX;
            next_ms = smaller(next_ms, due_ms);
            if (due_ms <= now_ms && (!best || goes_before(route, best)))
                best = route;
        }
    }
    if (!best)
        return next_ms;
    *mail_out = (struct outbox_mail){best, 1};
    if (allowed_from(best->owner, 2) > now_ms)
        for (const struct outbox_entry *entry = best->first->next; entry; entry = entry->next)
            mail_out->count++;
    return next_ms;
}

static void end_turn(struct outbox *o, struct outbox_owner *owner, uint64_t now_ms)
{
    owner->rested_ms = larger(owner->rested_ms, now_ms) + OUTBOX_INTERVAL_MS;
    owner->turn = ++o->turns;
}

bool outbox_defer(struct outbox *o, struct outbox_mail mail, uint64_t now_ms)
{
    struct outbox_route *route = mail.route;
    if (!route->delay_ms)
        route->since_ms = now_ms;
    if (now_ms - route->since_ms >= OUTBOX_PATIENCE_MS)
        return false;
    route->delay_ms = smaller(larger(2 * route->delay_ms, OUTBOX_DELAY_MS), OUTBOX_DELAY_MAX_MS);
    route->due_ms = now_ms + route->delay_ms;
    end_turn(o, route->owner, now_ms);
    return true;
}

void outbox_hold(struct outbox *o, struct outbox_mail mail, uint64_t now_ms)
{
    mail.route->since_ms = now_ms;
    (void)outbox_defer(o, mail, now_ms);
}

void outbox_settle(struct outbox *o, struct outbox_mail mail, uint64_t now_ms)
{
    for (uint32_t i = 0; i < mail.count; i++)
        remove_first(o, mail.route);
    mail.route->due_ms = mail.route->delay_ms = 0;
    end_turn(o, mail.route->owner, now_ms);
}
