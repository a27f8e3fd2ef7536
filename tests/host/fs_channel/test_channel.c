/* Both ends of a connection between file servers, on a pair of the host's sockets. */
#include "server/network/channel.h"

#include <idl/socket.h>
#include <os/setting.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <test/check.h>

struct fs the_fs = {.node = 1};
static struct channel dialer, acceptor;
static uint64_t last_offer;
static uint8_t memories[16][2 * CHUNK_BYTES]; /* by handle */

void tasks_unlock(void) {}
void host_wake(struct event *event) {}
void host_wait(struct event *event, uint64_t deadline) {}

err_t tasks_relock(err_t result)
{
    return result;
}

uint64_t host_now(void)
{
    return 0;
}

void *host_resize(void *memory, size_t bytes)
{
    if (bytes)
        return realloc(memory, bytes);
    free(memory);
    return NULL;
}

const char *os_setting(const char *name)
{
    return "aes";
}

void random_bytes(void *to, size_t bytes)
{
    CHECK(getentropy(to, bytes) == 0);
}

err_t cluster_service_key(uint64_t *id, uint8_t key[32])
{
    *id = 1;
    memset(key, 'k', SEAL_KEY_BYTES);
    return E_OK;
}

err_t os_memory_create(uint64_t bytes, uint32_t flags, struct os_memory *memory_out)
{
    static _Atomic handle_t count;
    const handle_t handle = count++;
    CHECK(handle < sizeof memories / sizeof *memories && bytes <= sizeof *memories);
    *memory_out = (struct os_memory){handle, memories[handle], bytes};
    return E_OK;
}

err_t socket_set(handle_t service, uint64_t deadline, uint32_t which, uint32_t value)
{
    return E_OK;
}

err_t socket_send_bulk(handle_t service, uint64_t deadline, uint32_t flags, uint32_t parcel, const void *address,
                       uint32_t address_length, handle_t data_memory, uint64_t data_offset, uint64_t data_length,
                       uint32_t *sent_out)
{
    *sent_out = (uint32_t)send((int)service, memories[data_memory] + data_offset, data_length, 0);
    return *sent_out <= data_length ? E_OK : E_IO;
}

err_t socket_receive_bulk(handle_t service, uint64_t deadline, uint32_t flags, handle_t data_memory,
                          uint64_t data_offset, uint64_t data_length, uint32_t *whole_out, uint32_t *parcel_out,
                          void *address_out, uint32_t address_room, uint32_t *address_length_out)
{
    *whole_out = (uint32_t)recv((int)service, memories[data_memory] + data_offset, data_length, 0);
    return *whole_out <= data_length ? E_OK : E_IO;
}

static void *accept_greeting(void *unused)
{
    CHECK_EQUAL(channel_greet(&acceptor, false), E_OK);
    return NULL;
}

static void connect_ends(void)
{
    int sockets[2];
    pthread_t thread;
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) == 0);
    dialer = (struct channel){.socket = (handle_t)sockets[0], .node = the_fs.node};
    acceptor = (struct channel){.socket = (handle_t)sockets[1]};
    CHECK(pthread_create(&thread, NULL, accept_greeting, NULL) == 0);
    CHECK_EQUAL(channel_greet(&dialer, true), E_OK);
    CHECK(pthread_join(thread, NULL) == 0);
}

/* Whatever precedes the message must be a reply to no call, which every release drops. */
static void pass_message(struct channel *from, struct channel *to)
{
    static const char text[] = "a body";
    struct queue queue = {0};
    struct envelope *e = allocate(sizeof *e);
    *e = (struct envelope){.header.op = RPC_PUT, .body = buffer_join(SLICE_OF(text), NO_BYTES)};
    queue_push(&queue, e);
    CHECK_EQUAL(channel_send(from, &queue), E_OK);
    for (bool has_arrived = false; !has_arrived; envelope_free(e)) {
        CHECK_EQUAL(channel_receive(to, DEADLINE_NEVER, &e), E_OK);
        has_arrived = e->header.op == RPC_PUT;
        if (!has_arrived)
            last_offer = e->header.object;
        if (has_arrived)
            CHECK(slices_equal(buffer_slice(e->body), SLICE_OF(text)));
        else
            CHECK(e->header.op == RPC_REPLY && !e->header.call && !e->header.store && !e->header.err);
    }
}

static bool renews_when_due(struct channel *from, struct channel *to)
{
    const struct record_keys old = to->in.keys;
    from->out.keys.bytes = RENEWAL_BYTES;
    pass_message(from, to);
    pass_message(from, to);
    return memcmp(old.secret, to->in.keys.secret, sizeof old.secret) != 0;
}

static void test_each_end_renews_its_keys(void)
{
    connect_ends();
    CHECK(renews_when_due(&dialer, &acceptor));
    CHECK(renews_when_due(&acceptor, &dialer));
}

/* Without it, a server of release 0.8 would keep its key, and end the connection when that is worn out. */
static void test_the_renewal_is_offered(void)
{
    enum { RENEWAL_OFFER = 0x53464854 };
    connect_ends();
    pass_message(&dialer, &acceptor);
    CHECK_EQUAL(last_offer, RENEWAL_OFFER);
}

static void test_renewal_with_aes_if_the_host_has_it(void)
{
    channel_choose_cipher();
    test_each_end_renews_its_keys();
}

int main(void)
{
    RUN(test_each_end_renews_its_keys);
    RUN(test_the_renewal_is_offered);
    RUN(test_renewal_with_aes_if_the_host_has_it);
    return 0;
}
