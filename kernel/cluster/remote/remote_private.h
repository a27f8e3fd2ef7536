/* What the files of remote calls share. Kernel lock held for everything. */
#pragma once

#include "../service/authority.h"
#include "remote.h"
#include "remote_map.h"
#include "remote_wire.h"

#include <base/list.h>
#include <kernel/debug.h>
#include <kernel/ipc.h>
#include <kernel/object.h>

#define REMOTE_FINDS       4096u
#define REMOTE_OFFERS      16u
#define REMOTE_PUBLISHED   256u
#define REMOTE_QUEUE_BYTES (1024u * 1024u) /* calls wait while this much is queued */
#define REMOTE_QUEUE_MOST  (4096u * 1024u) /* of messages that must not be lost; then the session ends */
#define REMOTE_SPARES      64u             /* short messages that have room without any memory */
#define REMOTE_SPARE_BYTES 32u             /* a refusal and a release fit */

/* A number that outlives links: see remote_publish(). */
#define REMOTE_PUBLISHED_BIT (1ull << 63)

/* Slots are named by index and a generation that changes with each use, so that a late message names nothing. */
static inline uint32_t remote_name(uint32_t slot, uint32_t generation)
{
    return slot | generation << 16;
}
static inline uint32_t remote_slot(uint32_t name)
{
    return name & 0xffff;
}

struct remote_export {
    struct remote_entry entry; /* by the number that the peer knows */
    struct remote_entry by_object;
    struct handle_ref ref;
    uint32_t passings; /* how often the peer was given it and has not let go */
};

/* A stand-in for an object of the peer. */
struct remote_import {
    struct remote_entry entry; /* by target */
    struct object *object;     /* the reference that object_drop gives back */
    struct remote_peer *peer;
    uint64_t target;
    uint32_t passings;
    uint8_t type;
    struct remote_queued *signal; /* a SIGNAL that waits to be sent: further bits join it */
};

struct remote_call_out {
    struct remote_entry entry; /* by its number */
    struct list waiting;       /* in remote_peer.waiting until it is started */
    struct call *call;
    struct remote_queued *queued; /* not fetched yet */
    struct remote_peer *peer;
    uint64_t target;
    uint32_t cost, caller; /* see remote_share.c */
    bool bulk, started;
};

struct remote_call_in {
    struct remote_entry entry; /* by the peer's number of the call */
    struct call call;
    struct timer second_look; /* after REMOTE_INTERRUPT */
    struct remote_peer *peer;
    uint64_t far_target;          /* if it stands for a Reply that was passed to us */
    uint8_t *inline_bytes, *lent; /* lent: the range, then which of it was written */
    uint32_t inline_length, lent_bytes;
};

struct remote_find_slot {
    struct remote_entry entry; /* by its number */
    remote_found_fn *done;     /* NULL: given up; a handle in the answer is released */
    void *context;
};

/* Callers and targets are counted by hash: those that collide have one share between them. */
struct remote_shares {
    uint32_t total_bytes, caller_bytes[1u << REMOTE_MAP_BITS];
    uint32_t bulk_bytes[1u << REMOTE_MAP_BITS];
};

struct remote_queued {
    struct list node;
    struct remote_call_out *call; /* the call it carries, to be told when it is fetched */
    struct remote_import *signal;
    size_t bytes, room;
    bool vital;    /* it must not be lost */
    uint8_t *data; /* behind it, but for a spare one; NULL: that is free */
};

struct remote_spare {
    struct remote_queued queued;
    uint8_t data[REMOTE_SPARE_BYTES];
};

struct remote_peer {
    uint32_t node;
    bool up;
    bool broken; /* something that must not be lost was: the session has to end */
    uint64_t boot[2];
    struct list queue;
    struct timer release_delay;    /* armed while the queue holds only releases, which wait */
    struct remote_queued *fetched; /* handed to the link, not yet taken over by it */
    struct remote_spare spares[REMOTE_SPARES];
    size_t queued_bytes, vital_bytes;
    struct remote_map exports, exported_objects, imports, out, in, finds;
    struct remote_export *spare_exports[IPC_HANDLES_MAX]; /* see remote_can_export() */
    uint32_t spare_export_count;
    struct list waiting; /* calls that wait for capacity, oldest first */
    bool capacity_grew;
    struct remote_shares shares;
};

/* ---- remote_peer.c ---- */
struct remote_peer *remote_peer_get(uint32_t node); /* NULL: never had a session */
struct budget *remote_budget(void);
void remote_wake_thread(struct remote_peer *p);   /* it has something to send */
void remote_capacity_grew(struct remote_peer *p); /* its waiting calls are looked at in the next round */
void *remote_alloc(size_t bytes);                 /* zeroed, charged; NULL when out */
void remote_free(void *p, size_t bytes);
bool remote_is_self(uint32_t node);
uint64_t remote_call_capacity(void);   /* bytes of unanswered calls to one peer */
uint32_t remote_handle_capacity(void); /* exports to one peer, and imports from it */

/* ---- remote_share.c ---- */
void remote_share_describe(struct remote_call_out *o);
bool remote_share_allows(const struct remote_call_out *o);
void remote_share_count(const struct remote_call_out *o, int32_t calls); /* 1 when it starts, -1 when it ends */

/* ---- remote_queue.c ---- */
/* A message with room for `data_room` bytes that the caller fills in behind what is encoded (m->data NULL). What must
 * not be lost (`always`) goes out without memory if it is short. NULL: refused; with `always` the session is broken,
 * and ends soon. */
struct remote_queued *remote_enqueue(struct remote_peer *p, const struct remote_message *m, bool always);
/* What a call came to, with the handles that were exported for it: bounded by the calls under way, so it has no
 * limit of its own. False: there is no memory for it, and its exports are taken back. */
bool remote_enqueue_answer(struct remote_peer *p, const struct remote_message *m);
void remote_dequeue(struct remote_peer *p, struct remote_queued *q);
void remote_queue_clear(struct remote_peer *p);

/* ---- remote_export.c: what the peer may name ---- */
/* Says how *ref travels to the peer; on E_OK the reference is kept as an export, unless one stands already or the
 * object is the peer's own, or the cluster service: then it stays in *ref, to be dropped once the message is queued,
 * lest a RELEASE that this brings about overtake it. E_NODE_BOUND, E_FULL: *ref is untouched. */
err_t remote_export(struct remote_peer *p, struct handle_ref *ref, struct remote_handle *out);
/* Takes back what remote_export() gave, for a message that is not sent after all. */
void remote_unexport(struct remote_peer *p, const struct remote_handle *handles, uint32_t count);
/* True: the next `count` exports cannot fail for lack of capacity or memory. */
bool remote_can_export(struct remote_peer *p, uint32_t count);
/* What the peer means by `target`; NULL: nothing (any more). The reference stays the table's. */
struct handle_ref *remote_export_find(struct remote_peer *p, uint64_t target);
/* The export itself leaves the table and is moved to *out. False: it is not there. */
bool remote_export_take(struct remote_peer *p, uint64_t target, struct handle_ref *out);
bool remote_export_release(struct remote_peer *p, uint64_t target, uint32_t count); /* false: malformed */
void remote_exports_clear(struct remote_peer *p);

/* ---- remote_import.c: stand-ins ---- */
/* A handle for what arrived as *h. E_GONE, E_FULL, E_NO_MEMORY: the passing has been let go of. */
err_t remote_import_handle(struct remote_peer *p, const struct remote_handle *h, struct handle_ref *out);
/* All of a message's handles, or none. */
err_t remote_import_all(struct remote_peer *p, const struct remote_message *m, struct handle_ref out[IPC_HANDLES_MAX]);
void remote_imports_release(struct remote_peer *p, const struct remote_message *m); /* unseen: let all go */
err_t remote_import_target(struct remote_peer *p, uint64_t target, uint8_t type, uint32_t rights, bool passed,
                           struct handle_ref *out);
/* If `o` is a stand-in of an object of `p`: its target there. */
bool remote_import_target_of(const struct remote_peer *p, const struct object *o, uint64_t *target_out);
void remote_imports_clear(struct remote_peer *p);
void remote_refs_drop(struct handle_ref *refs, uint32_t count);

/* ---- remote_out.c: calls of ours ---- */
err_t remote_call_begin(struct remote_import *target, struct call *c);
bool remote_call_cancelled(struct call *c); /* false: it was still waiting here */
void remote_call_interrupt(struct call *c);
void remote_calls_admit(struct remote_peer *p); /* starts waiting calls */
bool remote_receive_answer(struct remote_peer *p, const struct remote_message *m);
void remote_calls_out_end(struct remote_peer *p);

/* ---- remote_in.c: calls of the peer ---- */
bool remote_receive_call(struct remote_peer *p, const struct remote_message *m);
bool remote_receive_cancel(struct remote_peer *p, const struct remote_message *m);
bool remote_receive_interrupt(struct remote_peer *p, const struct remote_message *m);
bool remote_receive_reply(struct remote_peer *p, const struct remote_message *m);
err_t remote_reply_import(struct remote_peer *p, uint64_t target, struct handle_ref *out);
void remote_calls_in_end(struct remote_peer *p);

/* ---- remote_find.c and remote_names.c ---- */
bool remote_receive_find(struct remote_peer *p, const struct remote_message *m);
bool remote_receive_found(struct remote_peer *p, const struct remote_message *m);
void remote_finds_end(struct remote_peer *p);
struct handle_ref *remote_published_find(uint64_t number);
struct handle_ref *remote_offer_find(const char *name);
