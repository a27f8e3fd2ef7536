/* The wire format. Each side sends a greeting with its half of a Noise NNpsk0 handshake, keyed by the service key. Then
 * come records: a 32-bit length, and the RPC header and body under ChaCha20-Poly1305.
 *   - A side that prefers AES-256-GCM sends an offer as its first record.
 *   - Once it has also received one, it uses AES and sets the top bit of the length. The tag covers the length.
 *   - Each side also offers to renew keys (record_keys.h), since release 0.8 does that only after the offer.
 *   - A large body for several peers is encrypted once, as a parcel, under a random AES key that has no other use. The
 *     record has WITH_PARCEL in its length and the parcel's label as its body, and the parcel's text follows it.
 *   - Records are copied and encrypted without the tasks' lock, so each direction of a connection can use a core. */
#include "server/network/channel.h"

#include <abi/socket.h>
#include <cpuid.h>
#include <idl/socket.h>
#include <os/setting.h>
#include <seal/noise.h>
#include <seal/primitives.h>

#define CHANNEL_MAGIC   0x53464853u /* "SHFS" */
#define CHANNEL_VERSION 1u
#define RECORD_OVERHEAD (sizeof(uint32_t) + sizeof(struct rpc_header) + SEAL_TAG_BYTES)
#define BUFFER_BYTES    (CHUNK_BYTES + 4096u)
#define PARCELS_FROM    16384u /* bytes of a body */
#define UNLOCKS_FROM    2048u  /* bytes received; less is not worth a change of tasks */

struct PACKED label {
    uint8_t key[SEAL_KEY_BYTES], tag[SEAL_TAG_BYTES];
    uint32_t bytes;
};

struct PACKED parcel {
    uint32_t state; /* enum parcel_state */
    struct label label;
    uint8_t text[];
};

enum parcel_state { PARCEL_EMPTY, PARCEL_SEALING, PARCEL_SEALED };

static_assert(BODY_BYTES_MAX + sizeof(struct label) + 3 * RECORD_OVERHEAD <= BUFFER_BYTES,
              "the offers and a record fit in a buffer");

struct PACKED greeting {
    struct PACKED {
        uint32_t magic, version, from, to;
        uint64_t key_id;
    } prologue; /* the dialer's; the answer repeats it */
    uint8_t handshake[SEAL_KEY_BYTES + SEAL_TAG_BYTES];
};

static const struct noise_pattern pattern = {
    .name = "Noise_NNpsk0_25519_ChaChaPoly_SHA256", .psk0 = true, .messages = {{NOISE_E}, {NOISE_E, NOISE_EE}}};

static const struct rpc_header aes_offer = {.version = PROTOCOL_VERSION, .op = RPC_REPLY, .object = CHANNEL_MAGIC};
static const struct rpc_header renewal_offer = {
    .version = PROTOCOL_VERSION, .op = RPC_REPLY, .object = CHANNEL_MAGIC + 1};
static const struct rpc_header farewell = {.version = PROTOCOL_VERSION, .op = RPC_REPLY, .object = CHANNEL_MAGIC + 2};
static enum seal_cipher preferred;

static bool vectors_begin(void)
{
    return true;
}

static void vectors_end(void) {}

void channel_choose_cipher(void)
{
    enum { SSE_AND_AVX_STATE = 6 };
    static const struct seal_vector_unit unit = {vectors_begin, seal_chacha20_avx2, vectors_end};
    uint32_t a, b, c, d;
    if (!__get_cpuid(1, &a, &b, &c, &d) || !(c & bit_OSXSAVE))
        return;
    __asm__("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
    if ((a & SSE_AND_AVX_STATE) == SSE_AND_AVX_STATE && __get_cpuid_count(7, 0, &a, &b, &c, &d) && b & bit_AVX2)
        seal_use_vector_unit(&unit);
    const char *choice = os_setting("link_cipher");
    if (!choice || strcmp(choice, "auto") == 0)
        preferred = seal_fastest_cipher(host_now);
    else if (strcmp(choice, "aes") == 0 && seal_has_aes())
        preferred = SEAL_AES;
}

static uint8_t *at(const struct direction *d, size_t offset)
{
    return (uint8_t *)d->memory.at + offset;
}

/* Without the lock. */
static err_t flush(struct channel *c)
{
    struct direction *d = &c->out;
    for (uint32_t sent; d->start < d->end; d->start += sent) {
        size_t bytes = smaller(d->end - d->start, IPC_LENT_MAX);
        TRY(socket_send_bulk(c->socket, host_now() + PATIENCE, 0, 0, "", 0, d->memory.handle, d->start, bytes, &sent));
    }
    d->start = d->end = 0;
    return E_OK;
}

/* The bytes stay valid until the next call. */
static err_t take(struct channel *c, size_t bytes, uint64_t deadline, uint8_t **taken)
{
    struct direction *d = &c->in;
    if (d->start == d->end || d->start + bytes > BUFFER_BYTES) {
        memmove(at(d, 0), at(d, d->start), d->end - d->start);
        d->end -= d->start;
        d->start = 0;
    }
    for (uint32_t received, length; d->end - d->start < bytes; d->end += received) {
        uint8_t address[SOCKET_RECEIVE_BULK_ADDRESS_MAX];
        size_t capacity = smaller(BUFFER_BYTES - d->end, IPC_LENT_MAX);
        TRY(UNLOCKED(socket_receive_bulk(c->socket, deadline, 0, d->memory.handle, d->end, capacity, &received, NULL,
                                         address, sizeof address, &length)));
        if (!received || received > capacity)
            return E_CONN_RESET;
    }
    *taken = at(d, d->start);
    d->start += bytes;
    return E_OK;
}

static err_t begin_handshake(struct channel *c, struct noise *noise, struct greeting *greeting, bool dialed)
{
    uint8_t key[SEAL_KEY_BYTES];
    TRY(cluster_service_key(&c->key_id, key));
    greeting->prologue.key_id = c->key_id;
    noise_begin(noise, &pattern, &greeting->prologue, sizeof greeting->prologue, key, NULL, dialed);
    seal_wipe(key, sizeof key);
    return E_OK;
}

static err_t send_greeting(struct channel *c, struct noise *noise, struct greeting *greeting, int step)
{
    uint8_t ephemeral[SEAL_KEY_BYTES];
    random_bytes(ephemeral, sizeof ephemeral);
    bool written = noise_write(noise, pattern.messages[step], ephemeral, "", 0, greeting->handshake);
    seal_wipe(ephemeral, sizeof ephemeral);
    memcpy(at(&c->out, 0), greeting, sizeof *greeting);
    c->out.end = sizeof *greeting;
    return written ? UNLOCKED(flush(c)) : E_ACCESS;
}

static err_t shake_hands(struct channel *c, struct noise *noise, bool dialed)
{
    struct greeting greeting = {.prologue = {CHANNEL_MAGIC, CHANNEL_VERSION, the_fs.node, c->node, 0}};
    uint8_t *received, no_payload[1];
    if (dialed) {
        TRY(begin_handshake(c, noise, &greeting, true));
        TRY(send_greeting(c, noise, &greeting, 0));
    }
    TRY(take(c, sizeof greeting, host_now() + RPC_PATIENCE, &received));
    memcpy(&greeting, received, sizeof greeting);
    if (greeting.prologue.magic != CHANNEL_MAGIC || greeting.prologue.version != CHANNEL_VERSION)
        return E_NOT_SUPPORTED;
    if (!dialed) {
        c->node = greeting.prologue.from;
        c->key_id = greeting.prologue.key_id;
        TRY(greeting.prologue.to == the_fs.node ? begin_handshake(c, noise, &greeting, false) : E_ACCESS);
    }
    TRY(noise_read(noise, pattern.messages[dialed], greeting.handshake, sizeof greeting.handshake, no_payload));
    if (dialed)
        return E_OK;
    return send_greeting(c, noise, &greeting, 1);
}

static void add_record(struct direction *d, uint32_t marks, const struct rpc_header *header, struct slice body)
{
    uint8_t *text = at(d, d->end + sizeof(uint32_t));
    memcpy(text, header, sizeof *header);
    memcpy(text + sizeof *header, body.at, body.bytes);
    const uint32_t word = record_seal(&d->keys, (uint32_t)(sizeof *header + body.bytes) | marks, text);
    memcpy(at(d, d->end), &word, sizeof word);
    d->end += RECORD_OVERHEAD + body.bytes;
}

/* The offers leave with the first message. */
static void begin_records(struct channel *c, struct noise *noise, bool dialed)
{
    uint8_t secrets[2][SEAL_KEY_BYTES];
    noise_split(noise, secrets[0], secrets[1]);
    record_keys_start(&c->out.keys, secrets[!dialed], preferred);
    record_keys_start(&c->in.keys, secrets[dialed], preferred);
    seal_wipe(secrets, sizeof secrets);
    if (preferred == SEAL_AES)
        add_record(&c->out, 0, &aes_offer, NO_BYTES);
    add_record(&c->out, 0, &renewal_offer, NO_BYTES);
}

err_t channel_greet(struct channel *c, bool dialed)
{
    struct noise noise;
    TRY(os_memory_create(BUFFER_BYTES, 0, &c->in.memory));
    TRY(os_memory_create(BUFFER_BYTES, 0, &c->out.memory));
    TRY(UNLOCKED(socket_set(c->socket, host_now() + RPC_PATIENCE, SOCKET_NO_DELAY, 1)));
    TRY(UNLOCKED(socket_set(c->socket, host_now() + RPC_PATIENCE, SOCKET_LATE_ACK, 1)));
    err_t err = shake_hands(c, &noise, dialed);
    if (!err)
        begin_records(c, &noise, dialed);
    seal_wipe(&noise, sizeof noise);
    return err;
}

/* ---- parcels ---- */

static struct parcel *parcel_of(const struct envelope *envelope)
{
    return (struct parcel *)envelope->parcel->data;
}

void channel_share_body(struct envelope *envelope, struct envelope *other)
{
    ASSERT(!envelope->parcel && envelope->body == other->body);
    if (buffer_slice(other->body).bytes < PARCELS_FROM)
        return;
    if (!other->parcel) {
        other->parcel = buffer_new(sizeof(struct parcel) + other->body->bytes + SEAL_TAG_BYTES);
        parcel_of(other)->state = PARCEL_EMPTY;
    }
    envelope->parcel = buffer_hold(other->parcel);
}

/* Without the lock. */
static err_t fill_parcel(struct parcel *p, struct slice body)
{
    struct seal_key key;
    seal_key_set(&key, SEAL_AES, p->label.key);
    memcpy(p->text, body.at, body.bytes);
    seal_key_encrypt(&key, 0, "", 0, p->text, body.bytes);
    seal_wipe(&key, sizeof key);
    memcpy(p->label.tag, p->text + body.bytes, SEAL_TAG_BYTES);
    p->label.bytes = (uint32_t)body.bytes;
    return E_OK;
}

/* The first sender does the work, and the others wait for it. */
static void seal_parcel(const struct envelope *envelope)
{
    static struct event sealed;
    struct parcel *p = parcel_of(envelope);
    if (p->state == PARCEL_EMPTY) {
        p->state = PARCEL_SEALING;
        random_bytes(p->label.key, sizeof p->label.key);
        UNLOCKED(fill_parcel(p, buffer_slice(envelope->body)));
        p->state = PARCEL_SEALED;
        host_wake(&sealed);
    }
    while (p->state != PARCEL_SEALED)
        host_wait(&sealed, DEADLINE_NEVER);
}

/* Without the lock. `to` has room for the tag. */
static err_t open_parcel(const struct label *label, const uint8_t *text, uint8_t *to)
{
    struct seal_key key;
    seal_key_set(&key, SEAL_AES, label->key);
    memcpy(to, text, label->bytes);
    memcpy(to + label->bytes, label->tag, SEAL_TAG_BYTES);
    const bool genuine = seal_key_decrypt(&key, 0, "", 0, to, label->bytes);
    seal_wipe(&key, sizeof key);
    return genuine ? E_OK : E_ACCESS;
}

/* Replaces the label with the body. */
static err_t receive_parcel(struct channel *c, uint64_t deadline, struct envelope *envelope)
{
    struct label label;
    uint8_t *text;
    if (c->cipher != SEAL_AES || !slice_get(buffer_slice(envelope->body), &label, sizeof label) ||
        label.bytes > BODY_BYTES_MAX)
        return E_BAD_MESSAGE;
    TRY(take(c, label.bytes, deadline, &text));
    buffer_drop(envelope->body);
    envelope->body = buffer_new(label.bytes + SEAL_TAG_BYTES);
    envelope->body->bytes = label.bytes;
    return UNLOCKED(open_parcel(&label, text, envelope->body->data));
}

/* ---- envelopes ---- */

/* Without the lock. */
static err_t send_records(struct channel *c, enum seal_cipher cipher, const struct queue *taken)
{
    for (const struct envelope *envelope = taken->first; envelope; envelope = envelope->next) {
        if (!envelope->parcel) {
            add_record(&c->out, cipher == SEAL_AES ? UNDER_AES : 0, &envelope->header, buffer_slice(envelope->body));
            continue;
        }
        const struct parcel *p = parcel_of(envelope);
        ASSERT(cipher == SEAL_AES && p->state == PARCEL_SEALED);
        add_record(&c->out, UNDER_AES | WITH_PARCEL, &envelope->header, SLICE_OF(p->label));
        memcpy(at(&c->out, c->out.end), p->text, p->label.bytes);
        c->out.end += p->label.bytes;
    }
    return flush(c);
}

err_t channel_send(struct channel *c, struct queue *queue)
{
    struct queue taken = {0};
    const enum seal_cipher cipher = c->cipher;
    for (size_t end = c->out.end; queue->first; queue_push(&taken, queue_pop(queue))) {
        end += RECORD_OVERHEAD + sizeof(struct label) + buffer_slice(queue->first->body).bytes;
        if (end > BUFFER_BYTES)
            break;
    }
    for (const struct envelope *envelope = taken.first; envelope; envelope = envelope->next)
        if (envelope->parcel)
            seal_parcel(envelope);
    const err_t err = taken.first ? UNLOCKED(send_records(c, cipher, &taken)) : E_TOO_LONG;
    while (taken.first)
        envelope_free(queue_pop(&taken));
    return err;
}

/* Needs no lock. */
static err_t open_record(struct direction *d, uint32_t word, uint8_t *text, struct envelope *to)
{
    if (!record_open(&d->keys, word, text))
        return E_ACCESS;
    memcpy(&to->header, text, sizeof to->header);
    memcpy(to->body->data, text + sizeof to->header, to->body->bytes);
    return E_OK;
}

err_t channel_receive(struct channel *c, uint64_t deadline, struct envelope **envelope)
{
    uint8_t *text;
    uint32_t word;
    TRY(take(c, sizeof word, deadline, &text));
    memcpy(&word, text, sizeof word);
    const uint32_t length = word & RECORD_LENGTH;
    if (length < sizeof(struct rpc_header) || length > sizeof(struct rpc_header) + BODY_BYTES_MAX)
        return E_BAD_MESSAGE;
    if (word & UNDER_AES && c->cipher != SEAL_AES) /* that key is not set */
        return E_ACCESS;
    TRY(take(c, length + SEAL_TAG_BYTES, deadline, &text));
    struct envelope *received = allocate(sizeof *received);
    *received = (struct envelope){.node = c->node, .body = buffer_new(length - sizeof received->header)};
    err_t err;
    if (length < UNLOCKS_FROM)
        err = open_record(&c->in, word, text, received);
    else
        err = UNLOCKED(open_record(&c->in, word, text, received));
    if (!err && word & WITH_PARCEL)
        err = receive_parcel(c, deadline, received);
    if (err) {
        envelope_free(received);
        return err;
    }
    if (slices_equal(SLICE_OF(received->header), SLICE_OF(aes_offer)))
        c->cipher = preferred;
    *envelope = received;
    return E_OK;
}

struct envelope *channel_farewell(const struct channel *c)
{
    struct envelope *envelope = allocate(sizeof *envelope);
    *envelope = (struct envelope){.node = c->node, .header = farewell};
    return envelope;
}

bool channel_is_farewell(const struct envelope *envelope)
{
    return slices_equal(SLICE_OF(envelope->header), SLICE_OF(farewell));
}

void channel_destroy(struct channel *c)
{
    if (c->socket)
        os_handle_close(c->socket);
    if (c->in.memory.at)
        os_memory_destroy(&c->in.memory);
    if (c->out.memory.at)
        os_memory_destroy(&c->out.memory);
    seal_wipe(c, sizeof *c);
}
