/* The ids of a process that has changed them go with its requests, and the servers apply Linux's rules for modes to
 * them (abi/file_ids.h). The library only says who the process is, and what a call wants of its file.
 *
 * - A process that has dropped the user id 0 (ids_are_dropped) gets all of the rules. One that was started with other
 *   ids gets only those of open, access and chown, because nothing has prepared its directories.
 * - A process with its role's ids sends plain requests, except for access.
 * - A small server, such as that of a terminal, refuses the ids. It gets the plain request, and checks only the role.
 */
#pragma once

#include <abi/file_ids.h>
#include <idl/directory.h>
#include <os/stub.h>
#include <string.h>

#include "files/files.h"
#include "process/ids.h"

/* A call's `needs` are these, and the flags of enum file_ids_flags that precede FILE_IDS_CHOSEN. */
enum {
    NEEDS_OPEN = 0x1000000,     /* the call is open */
    NEEDS_ACCESS = 0x2000000,   /* the call is access */
    NEEDS_CHANGE = 0x4000000,   /* it sets attributes */
    NEEDS_OWNER = 0x8000000,    /* it may create a file */
    NEEDS_REAL_IDS = 0x10000000 /* in place of the effective ones */
};

struct request_ids {
    uint64_t volumes[2];
    uint32_t flags, user, group; /* as in struct file_ids */
};

/* False: a call with these needs certainly sends no ids. */
static inline bool request_ids_may_apply(uint32_t needs)
{
    return ids_are_dropped || (needs & NEEDS_ACCESS && needs & FILE_IDS_WANT_MODE) || needs & FILE_IDS_TOUCH ||
           (needs & (NEEDS_OPEN | NEEDS_CHANGE | NEEDS_OWNER) && ids_are_changed());
}

/* Whether only the role decides about a path. The working directory stands in for NULL. */
bool request_ids_exempt(const char *absolute);
/* Both may block. They return `storage`, or NULL if the request needs no ids. */
const struct request_ids *request_ids_for_paths(uint32_t needs, bool is_exempt, const struct start *starts,
                                                uint32_t count, struct request_ids *storage);
const struct request_ids *request_ids_for_file(uint32_t needs, handle_t file, struct request_ids *storage);

/* stub_call with the ids. */
err_t request_ids_call(handle_t server, const struct request_ids *ids, struct msg *m);

/* Does what the stub of `op` does, with `ids` unless they are NULL. The last arguments initialize the op's `in`. What
 * `out` points to lasts until the thread's next call. The caller includes the service's <idl/NAME_codec.h>. */
#define SEND_REQUEST(op, server, ids, out, ...)                                                                        \
    ({                                                                                                                 \
        struct msg message;                                                                                            \
        err_t sent = stub_begin(&message, DIRECTORY_LEVEL);                                                            \
        if (!sent)                                                                                                     \
            sent = op##_in_encode(&(struct op##_in){__VA_ARGS__}, &message);                                           \
        if (!sent)                                                                                                     \
            sent = (ids) ? request_ids_call(server, ids, &message) : stub_call(server, &message, DEADLINE_NEVER);      \
        if (!sent && (sent = op##_out_decode(&message, out)))                                                          \
            (void)stub_refuse(&message, sent);                                                                         \
        sent;                                                                                                          \
    })

/* For an op whose answer has no fields. */
#define SEND_ORDER(op, server, ids, ...) SEND_REQUEST(op, server, ids, &(struct op##_out){0}, __VA_ARGS__)

/* Initializes a string of an op's `in`. */
#define TEXT_FIELD(name, text) .name = (text), .name##_length = (uint32_t)strlen(text)
