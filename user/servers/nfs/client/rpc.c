/* The sender thread connects, and sends what would block. The receiver thread hands out the replies.
 * Either of them or the clock may break a connection. The sender closes its socket once the receiver has left it. */
#include "rpc.h"

#include <arpa/inet.h>
#include <base/assert.h>
#include <base/compare.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "host.h"

#define PATIENCE_NS      (60 * NS_PER_S) /* times the number of attempts */
#define ATTEMPTS_COUNTED 10u
#define SILENCE_NS       (10 * NS_PER_S) /* until the server is reported as not answering */
#define RETRY_NS         (NS_PER_S / 2)  /* that is, until the next tick */
#define DIRECT_BYTES_MAX (16u << 10)     /* of the data that the calling thread sends itself */

uint64_t rpc_next_number = 1;

static void report(struct link *link, const char *problem)
{
    if (link->changed && (problem || link->has_problem))
        link->changed(problem);
    link->has_problem = problem != NULL;
}

/* The server may remember the xids of an earlier process on this port. */
static void give_xid(struct call *call)
{
    static uint32_t next;
    if (!next) {
        struct timespec now;
        clock_gettime(CLOCK_REALTIME, &now);
        next = (uint32_t)now.tv_nsec * 2654435761u ^ (uint32_t)now.tv_sec;
    }
    call->xid = next++;
    memcpy(call->text + XID_OFFSET, &call->xid, sizeof call->xid);
}

static void destroy(struct call *call)
{
    zdr_destroy(&call->zdr);
    pthread_cond_destroy(&call->answered);
    free(call->reply);
    free(call);
}

void rpc_free(struct call **scoped)
{
    struct call *call = *scoped;
    *scoped = NULL;
    if (!call)
        return;
    list_remove(&call->in_link);
    call->is_abandoned = true;
    if (call != call->link->sending)
        destroy(call);
}

/* ---- replies ---- */

static bool is_put_off(struct call *call)
{
    ZDR ahead = call->zdr;
    uint32_t status;
    if (call->err)
        return call->err == E_AGAIN && !call->procedure->program;
    return call->link->program == &nfs_program && zdr_u_int(&ahead, &status) && status == NFS3ERR_JUKEBOX;
}

static void deliver(struct call *call)
{
    call->err = message_decode_header(&call->zdr);
    if (call->link->is_soft && call->err == E_AGAIN)
        call->err = E_NOT_FOUND;
    call->link->is_answered = call->err != E_NOT_FOUND;
    if (is_put_off(call)) {
        free(call->reply);
        call->reply = NULL;
        call->attempts--;
        give_xid(call);
        list_append(&call->link->put_off, &call->in_link);
        return;
    }
    call->is_answered = true;
    if (call->done) {
        call->done(call);
        destroy(call);
    } else {
        pthread_cond_signal(&call->answered);
    }
}

static void take_reply(struct link *link, char *reply, uint32_t bytes)
{
    link->heard_ns = host_now();
    link->connect_at_ns = 0;
    report(link, NULL);
    list_for_each(item, &link->sent)
    {
        struct call *call = container_of(item, struct call, in_link);
        if (memcmp(reply, &call->xid, sizeof call->xid) != 0)
            continue;
        list_remove(item);
        call->reply = reply;
        zdrmem_create(&call->zdr, reply, bytes, ZDR_DECODE);
        if (call != link->sending)
            deliver(call);
        return;
    }
    free(reply);
}

static void break_connection(struct link *link)
{
    if (link->is_connected && !link->is_broken) {
        (void)shutdown(link->socket, SHUT_RDWR);
        link->breaks++;
    }
    link->is_broken = link->is_connected;
    pthread_cond_signal(&link->has_work);
}

static void receiver_thread(void *argument)
{
    struct link *link = argument;
    client_enter();
    for (;;) {
        while (!link->is_receiving)
            (void)client_wait(&link->has_socket);
        uint32_t bytes;
        client_leave();
        char *reply = record_receive(link->socket, &bytes);
        client_enter();
        if (reply) {
            take_reply(link, reply, bytes);
        } else {
            link->is_receiving = false;
            break_connection(link);
        }
    }
}

/* ---- sending ---- */

static void enqueue(struct call *call, bool is_first)
{
    struct list *queue = call->data_bytes ? &call->link->queued_data : &call->link->queued;
    list_insert_before(is_first ? queue->next : queue, &call->in_link);
    pthread_cond_signal(&call->link->has_work);
}

static bool has_queue(const struct link *link)
{
    return !list_empty(&link->queued) || !list_empty(&link->queued_data);
}

static void begin_sending(struct call *call)
{
    call->attempts++;
    call->sent_bytes = 0;
    call->since_ns = host_now();
    list_append(&call->link->sent, &call->in_link);
}

static bool send_rest(struct call *call, int flags)
{
    return record_send(call->link->socket, call->text, call->bytes, call->data, call->data_bytes, flags,
                       &call->sent_bytes);
}

static void finish_sending(struct link *link)
{
    struct call *call = link->sending;
    client_leave();
    const bool is_sent = send_rest(call, 0);
    client_enter();
    link->sending = NULL;
    if (!is_sent)
        break_connection(link);
    if (call->is_abandoned)
        destroy(call);
    else if (call->reply)
        deliver(call);
}

/* Ends the queued calls of a soft link that began before this number. */
static void give_up(struct link *link, uint64_t number, err_t err)
{
    list_for_each_safe(item, &link->queued)
    {
        struct call *call = container_of(item, struct call, in_link);
        if (call->number >= number)
            continue;
        ASSERT(!call->done);
        list_remove(item);
        call->err = err;
        call->is_answered = true;
        pthread_cond_signal(&call->answered);
    }
}

static void disconnect(struct link *link)
{
    close(link->socket);
    link->is_connected = link->is_broken = false;
    while (!list_empty(&link->sent)) {
        struct call *call = container_of(link->sent.prev, struct call, in_link);
        list_remove(&call->in_link);
        enqueue(call, true);
    }
    if (link->is_soft)
        give_up(link, rpc_next_number, link->is_answered ? E_UNKNOWN : E_UNREACHABLE);
}

static void try_to_connect(struct link *link)
{
    const uint64_t number = rpc_next_number;
    uint16_t port = 0;
    client_leave();
    const err_t err = exchange_port(link->program, &port);
    const int socket = err ? -1 : host_connect(port, &link->source_port);
    client_enter();
    link->connect_at_ns = host_now() + RETRY_NS;
    link->port = port;
    if (socket < 0 && link->is_soft)
        give_up(link, number, err == E_NOT_FOUND ? err : E_UNREACHABLE);
    if (socket < 0) {
        report(link, err == E_NOT_FOUND ? "runs no NFS version 3 server" : "does not answer");
        return;
    }
    link->socket = socket;
    link->connections++;
    link->is_answered = false;
    link->is_connected = link->is_receiving = true;
    pthread_cond_signal(&link->has_socket);
}

static void sender_thread(void *argument)
{
    struct link *link = argument;
    client_enter();
    for (;;) {
        if (link->sending) {
            finish_sending(link);
        } else if (link->is_broken && !link->is_receiving) {
            disconnect(link);
        } else if (!link->is_connected && has_queue(link) && host_now() >= link->connect_at_ns) {
            try_to_connect(link);
        } else if (link->is_connected && !link->is_broken && has_queue(link)) {
            struct list *queue = list_empty(&link->queued) ? &link->queued_data : &link->queued;
            link->sending = container_of(list_pop(queue), struct call, in_link);
            begin_sending(link->sending);
        } else {
            (void)client_wait(&link->has_work);
        }
    }
}

static bool start_threads(struct link *link)
{
    if (!link->queued.next) {
        list_init(&link->queued);
        list_init(&link->queued_data);
        list_init(&link->sent);
        list_init(&link->put_off);
        pthread_cond_init(&link->has_work, NULL);
        pthread_cond_init(&link->has_socket, NULL);
    }
    while (link->threads < 2 && host_start_thread(link->threads ? sender_thread : receiver_thread, link))
        link->threads++;
    return link->threads == 2;
}

struct call *rpc_start(struct link *link, const struct call_text *text, void (*done)(struct call *), void *context)
{
    alignas(4) char encoded[CALL_BYTES_MAX];
    ASSERT(done || !text->data_bytes);
    const uint32_t bytes = message_encode_call(link->program, text, encoded);
    struct call *call = bytes && start_threads(link) ? malloc(sizeof *call + bytes) : NULL;
    if (!call)
        return NULL;
    *call = (struct call){.link = link,
                          .procedure = text->procedure,
                          .done = done,
                          .context = context,
                          .number = rpc_next_number++,
                          .data = text->data,
                          .data_bytes = text->data_bytes,
                          .bytes = bytes};
    memcpy(call->text, encoded, bytes);
    pthread_cond_init(&call->answered, NULL);
    give_xid(call);
    if (!link->is_connected || link->is_broken || link->sending || has_queue(link) ||
        call->data_bytes > DIRECT_BYTES_MAX) {
        enqueue(call, false);
        return call;
    }
    begin_sending(call);
    if (!send_rest(call, MSG_DONTWAIT)) {
        link->sending = call;
        pthread_cond_signal(&link->has_work);
    }
    return call;
}

err_t rpc_result(struct call *call, void *result_out)
{
    ASSERT(call->is_answered);
    return call->err ? call->err : message_decode_result(&call->zdr, call->procedure, result_out);
}

err_t rpc_call(struct link *link, const struct call_text *text, struct call **call_out, void *result_out)
{
    rpc_free(call_out);
    struct call *call = *call_out = rpc_start(link, text, NULL, NULL);
    if (!call)
        return E_NO_MEMORY;
    while (!call->is_answered)
        TRY(client_wait(&call->answered));
    return rpc_result(call, result_out);
}

void rpc_tick(struct link *link)
{
    if (link->threads < 2)
        return;
    while (!list_empty(&link->put_off))
        enqueue(container_of(list_pop(&link->put_off), struct call, in_link), false);
    if (!link->is_connected && has_queue(link))
        pthread_cond_signal(&link->has_work);
    if (list_empty(&link->sent))
        return;
    const struct call *oldest = container_of(link->sent.next, struct call, in_link);
    const uint64_t now = host_now();
    const bool is_silent = now - larger(oldest->since_ns, link->heard_ns) >= SILENCE_NS;
    if (is_silent)
        report(link, "does not answer");
    if ((is_silent && link->is_soft) ||
        now - oldest->since_ns >= PATIENCE_NS * smaller(oldest->attempts, ATTEMPTS_COUNTED))
        break_connection(link);
}
