/* Which mail the sender tries next. It has no clock and does no I/O.
 *
 *   - Owners take turns. Each owner's notices for one address go in the order of their serial numbers.
 *   - An owner can send OUTBOX_BURST mails at once, and then one in OUTBOX_INTERVAL_MS. Every try counts. A mail that
 *     uses up the allowance is a *digest*: it takes all of the owner's notices for its address.
 *   - An address that the relay has put off waits alone, for a time that doubles. It is given up after
 * OUTBOX_PATIENCE_MS.
 *
 * Only the notices are durable. A new sender begins with full allowances, and tries every address at once. */
#pragma once

#include <sched/sched.h>

#define OUTBOX_BURST        100u
#define OUTBOX_INTERVAL_MS  30000ull
#define OUTBOX_DELAY_MS     10000ull
#define OUTBOX_DELAY_MAX_MS 3600000ull
#define OUTBOX_PATIENCE_MS  (5 * 86400000ull)

struct outbox_entry {
    struct outbox_entry *next; /* of its route */
    struct mail_notice notice;
    char key[SCHED_KEY_MAX];
    uint8_t value[];
};

/* The notices of one owner for one address. */
struct outbox_route {
    struct outbox_route *next;
    struct outbox_owner *owner;
    struct outbox_entry *first, **end;
    uint64_t due_ms, delay_ms, since_ms; /* delay_ms 0: it was not put off */
    char recipient[];
};

struct outbox_owner {
    struct outbox_owner *next;
    struct outbox_route *routes;
    uint32_t user;
    uint64_t rested_ms; /* when its allowance is whole again */
    uint64_t turn;      /* its last */
};

/* It begins as zeros. */
struct outbox {
    struct outbox_owner *owners;
    uint64_t turns;
    uint32_t count; /* of entries */
};

/* The first `count` entries of a route. */
struct outbox_mail {
    struct outbox_route *route;
    uint32_t count;
};

/* To read the queue anew: clear, add each record in key order, and prune. */
void outbox_clear(struct outbox *o);
/* E_CORRUPT: it is no notice. */
err_t outbox_add(struct outbox *o, const char *key, const void *value, uint32_t bytes);
/* Forgets the routes and the owners that no longer matter. */
void outbox_prune(struct outbox *o, uint64_t now_ms);
/* After the relay has changed: no address is put off any more. */
void outbox_retry_now(struct outbox *o);

/* Returns when the next mail is due, or UINT64_MAX. If that is not after `now_ms`, it sets *mail_out. */
uint64_t outbox_next(const struct outbox *o, uint64_t now_ms, struct outbox_mail *mail_out);
/* The relay has put it off. False: the address is given up, and the caller settles the mail. */
bool outbox_defer(struct outbox *o, struct outbox_mail mail, uint64_t now_ms);
/* It has failed for a cause other than its address. It waits in the same way, but its patience begins anew. */
void outbox_hold(struct outbox *o, struct outbox_mail mail, uint64_t now_ms);
/* The relay has taken it, or refused it permanently. Frees its entries. */
void outbox_settle(struct outbox *o, struct outbox_mail mail, uint64_t now_ms);
