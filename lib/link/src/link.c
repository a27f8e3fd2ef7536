/* The link as a whole: opening, and what goes in and out. */
#include "state.h"

err_t link_open(const struct link_config *config, uint64_t now_ns, struct link **link_out)
{
    struct link *l = config->memory.take(config->memory.context, sizeof(*l));
    if (!l)
        return E_NO_MEMORY;
    memset(l, 0, sizeof(*l));
    l->config = *config;
    l->statistics.memory_bytes = sizeof(*l);
    l->reserve = take(l, LINK_MESSAGE_MAX);
    if (!l->reserve || !peers_grow(l)) {
        link_close(l);
        return E_NO_MEMORY;
    }
    seal_cluster_begin(&l->cluster, config->cluster_name);
    seal_random_begin(&l->random, config->random);
    seal_wipe(l->config.random, sizeof(l->config.random));
    seal_random_bytes(&l->random, &l->rate_secret, sizeof(l->rate_secret));
    seal_random_bytes(&l->random, &l->spare.state, sizeof(l->spare.state));
    l->seeking = true;
    l->hello_due_ns = now_ns;
    link_identify(l, &config->self, &config->log_key);
    *link_out = l;
    return E_OK;
}

void link_close(struct link *l)
{
    struct link_event event;
    for (uint32_t i = 0; i < l->peer_end; i++) {
        session_end(l, l->peers[i]);
        seal_wipe(l->peers[i], sizeof(struct peer));
        give(l, l->peers[i], sizeof(struct peer));
    }
    while (link_next_event(l, &event))
        link_event_done(l, &event);
    peers_close(l);
    ASSERT(!l->reserve_used);
    if (l->reserve)
        give(l, l->reserve, LINK_MESSAGE_MAX);
    struct link_memory memory = l->config.memory;
    ASSERT(l->statistics.memory_bytes == sizeof(*l));
    seal_wipe(l, sizeof(*l));
    memory.give(memory.context, l, sizeof(*l));
}

void draw_secret(struct link *l, uint8_t secret[32])
{
    uint8_t fresh[32];
    seal_random_bytes(&l->random, secret, 32);
    if (!l->config.entropy.take || !l->config.entropy.take(l->config.entropy.context, fresh))
        return;
    seal_hkdf(fresh, 32, secret, 32, "", 0, secret, 32);
    seal_wipe(fresh, sizeof(fresh));
}

/* ---- cluster keys ---- */

uint64_t link_key_id(const struct link *l, const uint8_t key[32])
{
    return seal_key_id(&l->cluster, key);
}

err_t link_key_add(struct link *l, const uint8_t key[32])
{
    if (seal_secret_find(&l->cluster, seal_key_id(&l->cluster, key)))
        return E_EXISTS;
    if (l->cluster.secrets[SEAL_SECRETS_MAX - 1].id)
        return E_FULL;
    seal_secret_add(&l->cluster, key);
    l->hello_due_ns = 0;
    return E_OK;
}

void link_key_old(struct link *l, const uint8_t key[32])
{
    seal_secret_old(&l->cluster, key);
}

/* Handshakes under it that were begun are over. */
void link_key_drop(struct link *l, uint64_t now_ns, uint64_t id)
{
    seal_secret_drop(&l->cluster, id);
    l->hello_secret = 0;
    if (l->misled.key_id == id)
        l->misled.to.port = 0;
    for (uint32_t i = 0; i < l->peer_end; i++)
        session_key_dropped(l, agenda_touch(l, l->peers[i]), now_ns, id);
}

void link_identify(struct link *l, const struct seal_identity *self, const struct noise_pair *log_key)
{
    bool another =
        memcmp(l->config.log_key.public, log_key->public, 32) != 0 || !same_id(l->config.self.node_id, self->node_id);
    l->config.self = *self;
    l->config.log_key = *log_key;
    l->config.self.protocol = SEAL_PROTOCOL;
    l->config.self.flags |= l->config.offers;
    l->config.self.attempt = 0;
    for (uint32_t i = 0; another && i < l->peer_end; i++) {
        greet_abandon_all(l->peers[i]);
        session_end(l, l->peers[i]);
    }
}

void link_vet_again(struct link *l)
{
    for (uint32_t i = 0; i < l->peer_end; i++) {
        struct peer *p = l->peers[i];
        greet_vet_again(l, p);
        if (p->session.own && !peer_vetted(l, &p->identity, p->log_key))
            session_end(l, p);
    }
}

void link_seek(struct link *l, bool quickly)
{
    if (quickly && !l->seeking)
        l->hello_due_ns = 0;
    l->seeking = quickly;
}

/* The extra half lets traffic of the same period make keepalives unnecessary. */
void link_stretch(struct link *l, uint32_t factor)
{
    const uint64_t before_ns = l->stretch_ns;
    l->stretch_ns = factor > 1 ? factor * l->config.keepalive_ns - l->config.keepalive_ns / 2 : 0;
    if (l->stretch_ns < before_ns)
        agenda_touch_all(l);
}

void link_greet(struct link *l)
{
    l->hello_due_ns = 0;
}

/* ---- in ---- */

static bool spend(struct rate *r, uint64_t now_ns)
{
    uint64_t earned = (now_ns - r->since_ns) / (1000000000ull / RATE_PER_SECOND);
    if (earned) {
        r->spent = r->spent > earned ? r->spent - (uint32_t)earned : 0;
        r->since_ns = now_ns;
    }
    if (r->spent >= RATE_BURST)
        return false;
    r->spent++;
    return true;
}

/* By lot, about RATE_SPARE a second: who sends at the right moments gets no more than its share. */
static bool draw_lot(struct link *l, uint64_t now_ns)
{
    struct lottery *y = &l->spare;
    if (now_ns - y->since_ns >= 1000000000ull) {
        y->before = now_ns - y->since_ns < 2000000000ull ? y->seen : 0;
        y->seen = 0;
        y->since_ns = now_ns;
    }
    y->seen++;
    y->state = y->state * 6364136223846793005ull + 1442695040888963407ull;
    uint64_t lots = y->seen > y->before ? y->seen : y->before;
    return (y->state >> 32) % (lots > RATE_SPARE ? lots : RATE_SPARE) < RATE_SPARE;
}

/* Each bit of it depends on all of the address: those of one network differ in few. */
uint32_t link_spread(const struct link *l, uint32_t address)
{
    address ^= l->rate_secret;
    address = (address ^ address >> 16) * 0x7feb352du;
    address = (address ^ address >> 15) * 0x846ca68bu;
    return address ^ address >> 16;
}

static struct rate *rate_of(struct link *l, struct link_address from)
{
    for (uint32_t i = 0; i < l->peer_end; i++) {
        if (l->addresses[i] == from.ipv4)
            return &l->peers[i]->rate;
    }
    return &l->rates[link_spread(l, from.ipv4) % RATES];
}

/* Hellos and handshakes cost more to refuse than to send: from one address only so many are looked at. Frames of a
 * session are not held up by it, nor are answers, which must give a number that was drawn. Addresses can be forged, so
 * some more are looked at whoever sent them: whose address is used to flood still gets through, if later. */
static bool within_rate(struct link *l, uint64_t now_ns, struct link_address from, const struct seal_header *header)
{
    struct rate *r = header->kind == SEAL_SECOND ? &peer_by_number(l, header->session)->answers : rate_of(l, from);
    if (spend(r, now_ns) || draw_lot(l, now_ns))
        return true;
    l->statistics.rejected.excess++;
    return false;
}

static void take_frame(struct link *l, uint64_t now_ns, struct link_address from, const struct seal_header *header,
                       uint8_t *frame, size_t bytes)
{
    if (header->kind == SEAL_DATA)
        session_take_frame(l, now_ns, from, header->session, frame, bytes);
    else if (header->kind < SEAL_HELLO || header->kind > SEAL_DATA)
        l->statistics.rejected.damaged++;
    else if (header->kind == SEAL_SECOND && !greet_awaits(l, header->session))
        return; /* to an attempt that is over, or was never made */
    else if (!within_rate(l, now_ns, from, header))
        return;
    else if (header->kind == SEAL_HELLO)
        greet_take_hello(l, now_ns, from, header, frame, bytes);
    else if (header->kind == SEAL_FIRST)
        greet_take_first(l, now_ns, from, header, frame, bytes);
    else
        greet_take_second(l, now_ns, from, header->session, frame, bytes);
}

static void note_rejected(struct link *l, const struct seal_counters *before, struct link_address from)
{
    uint64_t was[SEAL_COUNTERS], is[SEAL_COUNTERS];
    __builtin_memcpy(was, before, sizeof(was));
    __builtin_memcpy(is, &l->statistics.rejected, sizeof(is));
    for (uint32_t i = 0; i < SEAL_COUNTERS; i++) {
        if (is[i] != was[i])
            l->statistics.rejected_from[i] = from;
    }
}

void link_input(struct link *l, uint64_t now_ns, struct link_address from, void *datagram, size_t bytes)
{
    struct seal_header header;
    struct seal_counters before = l->statistics.rejected;
    l->statistics.frames_in++;
    l->statistics.bytes_in += bytes;
    if (seal_header_read(&l->cluster, datagram, bytes, &header, &l->statistics.rejected))
        take_frame(l, now_ns, from, &header, datagram, bytes);
    seal_wipe(datagram, bytes); /* it may be a key */
    note_rejected(l, &before, from);
}

/* ---- out ---- */

/* A peer with more to send goes behind those that were due before. One without anything waits for a later round. */
static size_t output_peer(struct link *l, struct peer *p, uint64_t now_ns, struct link_address *to, uint8_t *frame)
{
    session_check(l, p, now_ns);
    greet_check(p, now_ns);
    size_t bytes = greet_output_peer(l, p, now_ns, to, frame);
    if (!bytes)
        bytes = session_output(l, p, now_ns, to, frame);
    l->addresses[p->slot] = p->address.ipv4;
    agenda_set(l, p->slot, larger(smaller(greet_deadline(p), session_deadline(l, p)), bytes ? now_ns : now_ns + 1));
    return bytes;
}

size_t link_output(struct link *l, uint64_t now_ns, struct link_address *to, uint8_t *frame)
{
    size_t bytes = greet_output(l, now_ns, to, frame);
    for (struct peer *p; !bytes && (p = agenda_next(l, now_ns));)
        bytes = output_peer(l, p, now_ns, to, frame);
    l->statistics.frames_out += bytes > 0;
    l->statistics.bytes_out += bytes;
    return bytes;
}

uint64_t link_deadline(struct link *l)
{
    return l->event_count || l->old_at.port || l->misled.to.port ? 0 : smaller(l->hello_due_ns, agenda_deadline(l));
}

void link_drop(struct link *l, uint32_t peer, uint32_t session)
{
    struct peer *p = peer_at(l, peer, session);
    if (p)
        session_end(l, p);
}

void link_doubt(struct link *l, uint64_t now_ns, uint32_t peer, uint32_t session)
{
    struct peer *p = peer_at(l, peer, session);
    if (p)
        p->session.doubted_ns = now_ns;
}

void link_shun(struct link *l, uint64_t now_ns, uint32_t peer, uint32_t session)
{
    struct peer *p = peer_at(l, peer, session);
    if (!p)
        return;
    memcpy(p->shunned_boot, p->identity.boot_id, sizeof(p->shunned_boot));
    p->shunned_until_ns = now_ns + l->config.silence_ns;
    session_end(l, p);
}

void link_statistics(const struct link *l, struct link_statistics *statistics)
{
    *statistics = l->statistics;
}
