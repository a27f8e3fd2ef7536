/* Calls over TCP, as on a hard mount.
 *
 * 1. A call ends only with its reply, or when its owner frees it.
 * 2. After a lost connection, each unanswered call is sent again under the same xid, and from the same port if that is
 *    free. The server can so recognise a call that it has carried out already.
 * 3. A connection on which a call gets no reply for a minute counts as lost. Each further attempt gets more time.
 * 4. A call that the server has put off (NFS3ERR_JUKEBOX) was not carried out, and is repeated under a new xid.
 * 5. Calls without data overtake those with data that are still queued.
 *
 * On a *soft* link, rules 1 to 4 do not apply. A connection counts as lost after 10 s of silence, and its calls then
 * end with E_UNKNOWN. They end with E_UNREACHABLE if a new connection fails or is never answered, and with E_NOT_FOUND
 * if the host does not run the program. */
#pragma once

#include <base/list.h>

#include "messages.h"
#include "waits.h"

/* The connection to one program. Its two threads start with the first call. */
struct link {
    const struct program *program;
    void (*changed)(const char *problem); /* NULL: it answers again. May be NULL */
    bool is_soft;
    uint16_t port; /* at which the host last had the program, or 0 */
    /* The rest is private, and starts as zero. */
    struct list queued, queued_data, sent, put_off;
    struct call *sending; /* the sender thread is reading it, without the global mutex */
    pthread_cond_t has_work, has_socket;
    int socket;
    uint16_t source_port;
    uint32_t threads;
    uint64_t connections, breaks, connect_at_ns, heard_ns;
    bool is_connected, is_broken, is_receiving, is_answered, has_problem;
};

struct call {
    struct list in_link;
    struct link *link;
    const struct procedure *procedure;
    /* Gets the reply in one of the link's threads, and must not block. The call is freed afterwards. */
    void (*done)(struct call *call);
    void *context;
    pthread_cond_t answered;
    uint64_t number; /* calls are numbered in the order of their start */
    uint64_t since_ns;
    uint32_t xid, attempts, sent_bytes;
    bool is_answered, is_abandoned;
    err_t err; /* of the reply's header */
    char *reply;
    ZDR zdr;
    const void *data;
    uint32_t data_bytes, bytes;
    alignas(4) char text[];
};

extern uint64_t rpc_next_number;

/* NULL without memory. With `done`, the text's data must last until that runs. */
struct call *rpc_start(struct link *link, const struct call_text *text, void (*done)(struct call *), void *context);
/* The result points into the call. */
err_t rpc_result(struct call *call, void *result_out);
/* Blocks. Starts a call, and waits for its result. *call_out is to be freed also after an error. */
err_t rpc_call(struct link *link, const struct call_text *text, struct call **call_out, void *result_out);
void rpc_free(struct call **call);
#define SCOPED_CALL __attribute__((cleanup(rpc_free))) struct call *

/* Whether the server may have carried the call out twice. */
static inline bool rpc_was_repeated(const struct call *call)
{
    return call->attempts > 1;
}

/* Once a second. */
void rpc_tick(struct link *link);

/* ---- exchange.c: single calls on connections of their own. All block, and run without the global mutex. ---- */

/* The reply is to be freed. */
struct exchange {
    char *reply;
    ZDR zdr;
};

/* E_UNREACHABLE, E_CONN_REFUSED, or E_NOT_FOUND if the host does not run the program. */
err_t exchange_port(const struct program *program, uint16_t *port_out);
err_t exchange_call(const struct program *program, const struct call_text *text, struct exchange *e, void *result_out);
void exchange_end(struct exchange *e);

/* Sends what follows the first *sent bytes of a call. False after an error, and if MSG_DONTWAIT has cut it short. */
bool record_send(int socket, const char *text, uint32_t bytes, const void *data, uint32_t data_bytes, int flags,
                 uint32_t *sent);
/* An allocated record of at least 8 bytes, or NULL. */
char *record_receive(int socket, uint32_t *bytes_out);
