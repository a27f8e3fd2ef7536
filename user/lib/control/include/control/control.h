/* The one client of the cluster's services. The commands, the HTTPS server and the SDK's <shoal/jobs.h> call it.
 *
 * Rules for the whole library:
 *   - A struct control holds the caller's handle and all state. One thread uses it at a time. Files are opened with
 *     the role of the process.
 *   - Nothing prints to the standard streams, exits, or shares state between threads.
 *   - A function that returns an error has put a sentence for people into `error`. These errors have a fixed meaning:
 *       E_INVALID        bad input                        E_NO_RIGHT        permission denied
 *       E_NO_ENTRY       a job's program is missing       E_CONFLICT        refused in the present state
 *       E_NOT_FOUND      no such job or node              E_NOT_DELIVERED   no answer; nothing was changed
 *       E_IO             a file could not be used         E_UNKNOWN         no answer; a change may have been made
 *   - Every function that takes a struct control can block, except those that end in _json or _text. */
#pragma once

#include <abi/cluster.h>
#include <abi/job.h>
#include <cli/json.h>

#define CONTROL_ERROR_BYTES 1400u
#define CONTROL_TEXT_BYTES  320u

struct control {
    handle_t cluster;
    uint64_t deadline;                             /* of all calls; besides, a failover is awaited for a minute */
    void (*warn)(void *context, const char *text); /* NULL: warnings are dropped */
    void *context;
    char *const *environment; /* what a job gets with inherit-env; NULL: that is refused */
    char error[CONTROL_ERROR_BYTES];

    /* The library's own: */
    handle_t scheduler;
    enum job_intent intent;
    struct cluster_node *members; /* with the next, a struct member_view that is read on first use */
    uint32_t highest_member;
};

/* `cluster` stays the caller's. */
void control_open(struct control *c, handle_t cluster, uint64_t deadline);
void control_close(struct control *c);

/* Sets c->error and returns `err`. */
err_t control_fail(struct control *c, err_t err, const char *format, ...) __attribute__((format(printf, 3, 4)));
void control_warn(struct control *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Words for an error. For a cluster call that came too early, they say what the cluster waits for. */
const char *control_error_text(handle_t cluster, err_t err, char text[CONTROL_TEXT_BYTES]);
