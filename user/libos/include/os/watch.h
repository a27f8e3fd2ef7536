/* Readiness, for servers whose files can make a caller wait: file.poll, file.watch and file.collect.
 *
 * The server keeps a struct watch_source in each such object, and calls watch_changed whenever the object may have
 * become ready or ceased to be. Everything else happens here, on the thread that serves. */
#pragma once

#include <abi/file.h>
#include <idl/file.h>
#include <os/serve.h>

struct watch_source {
    struct watch *first; /* zero to begin with */
};

struct watch_ops {
    uint32_t (*ready)(uint64_t badge); /* POLL_* that hold for the open file */
    void (*starved)(uint64_t badge);   /* its program is about to wait for input; may be NULL */
    /* The rest is for files with shared rings, and may be NULL. */
    uint32_t (*directions)(uint64_t badge); /* which of POLL_READABLE and POLL_WRITABLE can ever hold */
    void (*recall)(uint64_t badge);         /* takes its rings back, with watch_take_back */
};

/* Before os_serve. Badges with WATCH_SET_BADGE then never reach the server's own handlers. */
err_t watches_start(struct server *server, const struct watch_ops *ops);
#define WATCH_SET_BADGE (1ull << 61)

/* The rest of file.poll, if nothing that was asked for holds now. */
err_t watch_poll(struct watch_source *source, struct request *r, const struct file_poll_in *in);
err_t watch_serve(struct watch_source *source, struct request *r, const struct file_watch_in *in,
                  struct file_watch_out *out);

/* `fresh`: POLL_* that are an edge even if they held before, as when more input arrives. WATCH_SEVERAL
 * may be added: there is more than one event, so no subscription is exclusive. */
void watch_changed(struct watch_source *source, uint32_t fresh);
#define WATCH_SEVERAL (1u << 31)
/* The open file has closed: ends its subscriptions, and wakes those who poll it. */
void watch_forget(struct watch_source *source, uint64_t badge);
void watch_forget_all(struct watch_source *source);
/* As os_signal. Returns whether that has woken a thread of this node. */
bool watch_signal(handle_t notification, uint64_t bits);

/* ---- for os/ring_server.h. A direction is POLL_READABLE or POLL_WRITABLE. ---- */

/* Whether a subscription that is not claimed asks for it. */
bool watch_is_wanted(const struct watch_source *source, uint32_t direction);
/* Fills in the subscription that has the key. False unless it depends on exactly these directions and may be claimed.
 */
bool watch_claim(struct watch_source *source, uint64_t badge, uint64_t token, uint32_t directions,
                 struct watch_event *subscription);
/* Ends the claims on a direction, and has its subscribers ask again. It does not test the readiness. */
void watch_take_back(struct watch_source *source, uint32_t direction,
                     void (*claim_ended)(uint64_t badge, uint32_t events));
