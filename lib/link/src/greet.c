/* Hellos and handshakes. Of two nodes the one with the lower node id begins the handshake; the other, on hearing a
 * hello, answers with its own, so that it is found. */
#include "state.h"

#define HELLO_KEY_DROPPED 1u         /* flag of an identity: the key of this hello is not valid any more */
#define HELLO_UNLINKED    (1u << 11) /* another: the sender has no session with the one node that it greets */

#define ATTEMPT_TIMES    5u
#define ATTEMPT_FIRST_NS 200000000ull
#define TURN_NS          1000000ull /* about what a handshake costs */

/* The pause doubles with each repeat, and grows with keepalive_ns. Giving up on a slow peer would waste its work. */
static uint64_t attempt_pause_ns(const struct link *l, uint32_t times)
{
    return larger(ATTEMPT_FIRST_NS, l->config.keepalive_ns / 5) << times;
}

static bool we_begin(const struct link *l, const struct seal_identity *them)
{
    const uint64_t *a = l->config.self.node_id, *b = them->node_id;
    return a[0] != b[0] ? a[0] < b[0] : a[1] < b[1];
}

/* ---- hellos ---- */

static size_t write_hello(struct link *l, const struct seal_secret *secret, uint32_t flags, uint32_t answers,
                          uint8_t *frame)
{
    uint8_t fresh[32];
    struct seal_identity self = l->config.self;
    self.flags |= flags;
    self.attempt = answers;
    self.hello = ++l->hellos;
    draw_secret(l, fresh);
    seal_hello_write(&l->cluster, secret, &self, fresh, frame);
    return SEAL_HELLO_BYTES;
}

/* To who has the key that was dropped: its machine can then say what it lacks. Nothing else is said under that key. */
static size_t tell_old(struct link *l, struct link_address *to, uint8_t *frame)
{
    *to = l->old_at;
    l->old_at.port = 0;
    return write_hello(l, &l->cluster.old, HELLO_KEY_DROPPED, 0, frame);
}

/* To who began a handshake by an old hello, which was played again. */
static size_t tell_misled(struct link *l, struct link_address *to, uint8_t *frame)
{
    const struct seal_secret *secret = seal_secret_find(&l->cluster, l->misled.key_id);
    *to = l->misled.to;
    l->misled.to.port = 0;
    ASSERT(secret);
    return write_hello(l, secret, 0, l->misled.number, frame);
}

void greet_owe(struct peer *p, struct link_address to)
{
    p->hello_owed = true;
    p->hello_to = to;
}

static void end_round(struct link *l, uint64_t now_ns)
{
    const uint32_t settled =
        l->stretch_ns ? 14 : 10; /* every node receives each hello, so a large cluster sends fewer */
    l->hello_due_ns = now_ns + l->config.hello_ns * (l->seeking ? 1 : settled);
    for (uint32_t i = 0; i < l->peer_end; i++) { /* broadcasts do not reach everywhere */
        if (!l->peers[i]->session.own)
            greet_owe(agenda_touch(l, l->peers[i]), l->peers[i]->address);
    }
}

/* A round that was asked for is due at 0. */
static bool round_has_broadcast(const struct link *l, uint64_t now_ns)
{
    return l->cluster.secrets[0].id && (l->seeking || !l->hello_due_ns || now_ns >= l->broadcast_due_ns);
}

/* A round goes out with each key: who has only one of them hears that. */
size_t greet_output(struct link *l, uint64_t now_ns, struct link_address *to, uint8_t *frame)
{
    if (l->old_at.port)
        return tell_old(l, to, frame);
    if (l->misled.to.port)
        return tell_misled(l, to, frame);
    if (now_ns >= l->hello_due_ns && !round_has_broadcast(l, now_ns))
        end_round(l, now_ns);
    if (now_ns < l->hello_due_ns)
        return 0;
    const struct seal_secret *secret = &l->cluster.secrets[l->hello_secret];
    bool last = l->hello_secret + 1 == SEAL_SECRETS_MAX || !secret[1].id;
    *to = (struct link_address){LINK_BROADCAST, l->config.port};
    l->hello_secret = last ? 0 : l->hello_secret + 1;
    if (last) {
        l->broadcast_due_ns = now_ns + l->stretch_ns;
        end_round(l, now_ns);
    }
    return write_hello(l, secret, 0, 0, frame);
}

/* ---- handshakes, what they share ---- */

static enum seal_cipher cipher_with(const struct link *l, const struct seal_identity *them)
{
    return l->config.offers & them->flags & LINK_AES ? SEAL_AES : SEAL_CHACHA;
}

static void make_payload(const struct link *l, const struct seal_identity *them, uint32_t number, uint64_t attempt,
                         struct standing renews, uint8_t payload[HANDSHAKE_PAYLOAD])
{
    struct seal_identity self = l->config.self;
    self.attempt = attempt;
    seal_identity_encode(&self, payload);
    struct wire_writer w = wire_writer(payload + SEAL_IDENTITY_BYTES, HANDSHAKE_PAYLOAD - SEAL_IDENTITY_BYTES);
    wire_put_u32(&w, number);
    wire_put_u32(&w, renews.own);
    wire_put_u32(&w, renews.theirs);
    wire_put_id(&w, them->node_id);
    wire_put_id(&w, them->boot_id);
    wire_put_u64(&w, them->hello);
}

/* `renews` as this side sees it. E_NOT_FOUND: it is for another node; E_GONE: for an earlier boot of this one. */
static err_t read_payload(const struct link *l, const uint8_t payload[HANDSHAKE_PAYLOAD],
                          struct seal_identity *identity, uint32_t *number, struct standing *renews, uint64_t *hello)
{
    struct wire_reader r = wire_reader(payload + SEAL_IDENTITY_BYTES, HANDSHAKE_PAYLOAD - SEAL_IDENTITY_BYTES);
    *number = wire_get_u32(&r);
    renews->theirs = wire_get_u32(&r);
    renews->own = wire_get_u32(&r);
    uint64_t node_id[2] = {wire_get_u64(&r), wire_get_u64(&r)};
    uint64_t boot_id[2] = {wire_get_u64(&r), wire_get_u64(&r)};
    *hello = wire_get_u64(&r);
    err_t err = seal_identity_decode(payload, identity);
    if (err || !same_id(node_id, l->config.self.node_id))
        return err ? err : E_NOT_FOUND;
    return same_id(boot_id, l->config.self.boot_id) ? E_OK : E_GONE;
}

/* ---- beginning one ---- */

/* With that boot of it, as far as is known. */
static void begin_attempt(struct link *l, struct peer *p, uint64_t at_ns, struct link_address to,
                          const struct seal_identity *them)
{
    struct standing renews = {p->session.own, p->session.theirs};
    uint8_t payload[HANDSHAKE_PAYLOAD], fresh[32];
    const struct seal_secret *secret = seal_secret_find(&l->cluster, p->key_id);
    if (!secret)
        secret = &l->cluster.secrets[0];
    if (p->attempt.own || !secret->id)
        return;
    p->attempt.own = peer_new_number(l, p);
    p->attempt.times = 0;
    p->attempt.next_ns = at_ns;
    p->attempt.key_id = secret->id;
    p->attempt.renews = renews;
    p->attempt.to = to;
    seal_handshake_begin(&p->attempt.state, &secret->prepared, &l->config.log_key, true);
    make_payload(l, them, p->attempt.own, ++l->attempts, renews, payload);
    draw_secret(l, fresh);
    seal_first_write(&p->attempt.state, fresh, payload, sizeof(payload), p->attempt.frame + SEAL_HEADER_BYTES);
    seal_wipe(fresh, sizeof(fresh));
    seal_header_write(&l->cluster, (struct seal_header){SEAL_FIRST, p->attempt.own, (uint16_t)secret->id},
                      p->attempt.frame, sizeof(p->attempt.frame));
}

/* All nodes hear a hello at once, and their handshakes would hold up its sender's heartbeats. So each waits for a
 * random turn: two urgent nodes for none, one urgent node for one of the first, and all others for a later one. */
static uint64_t wait_for_turn_ns(const struct link *l, const struct seal_identity *them)
{
    const uint32_t ours = l->config.self.flags, hash = link_spread(l, (uint32_t)(them->node_id[0] >> 8));
    if (l->peer_end <= FEW_PEERS || ours & them->flags & LINK_URGENT)
        return 0;
    if ((ours | them->flags) & LINK_URGENT)
        return hash % l->peer_end * TURN_NS;
    return (l->peer_end + hash % (3 * l->peer_end)) * TURN_NS;
}

static void plan_attempt(struct link *l, struct peer *p, uint64_t at_ns, struct link_address to,
                         const struct seal_identity *them)
{
    const uint64_t wait_ns = wait_for_turn_ns(l, them);
    if (!wait_ns) {
        p->planned.at_ns = 0;
        begin_attempt(l, p, at_ns, to, them);
    } else if (!p->attempt.own) {
        p->planned.at_ns = p->planned.at_ns ? smaller(p->planned.at_ns, at_ns + wait_ns) : at_ns + wait_ns;
        p->planned.to = to;
        p->planned.them = *them;
    }
}

static void end_attempt(struct peer *p)
{
    p->attempt.own = 0;
    seal_wipe(&p->attempt.state, sizeof(p->attempt.state));
}

void greet_renew(struct link *l, struct peer *p, uint64_t now_ns)
{
    if (we_begin(l, &p->identity) && !p->planned.at_ns)
        plan_attempt(l, p, now_ns, p->address, &p->identity);
}

void greet_abandon(struct peer *p, uint64_t key_id)
{
    if (p->attempt.own && p->attempt.key_id == key_id)
        end_attempt(p);
    for (uint32_t i = 0; i < BOOTS; i++) {
        if (p->pending[i].own && p->pending[i].key_id == key_id)
            seal_wipe(&p->pending[i], sizeof(p->pending[i]));
    }
    if (p->key_id == key_id)
        p->key_id = 0;
}

void greet_abandon_all(struct peer *p)
{
    end_attempt(p);
    p->planned.at_ns = 0;
    seal_wipe(p->pending, sizeof(p->pending));
}

/* Who never showed that it has the keys may have been anybody with the cluster key: its number makes no others old. */
static void forget_answer(struct peer *p, enum boots boot)
{
    seal_wipe(&p->pending[boot], sizeof(p->pending[boot]));
    p->attempts[boot].highest = p->attempts[boot].proven;
}

void greet_vet_again(struct link *l, struct peer *p)
{
    for (uint32_t i = 0; i < BOOTS; i++) {
        if (p->pending[i].own && !peer_vetted(l, &p->pending[i].identity, p->pending[i].log_key))
            forget_answer(p, i);
    }
}

void greet_check(struct peer *p, uint64_t now_ns)
{
    for (uint32_t i = 0; i < BOOTS; i++) {
        if (p->pending[i].own && now_ns >= p->pending[i].end_ns)
            forget_answer(p, i);
    }
}

void greet_proven_attempt(struct peer *p, const struct seal_identity *identity)
{
    if (same_id(p->attempts[BOOT_PROVEN].boot, identity->boot_id))
        p->attempts[BOOT_PROVEN].highest = p->attempts[BOOT_PROVEN].proven = identity->attempt;
}

static enum boots boot_of(const struct peer *p, const uint64_t boot_id[2])
{
    return same_id(p->attempts[BOOT_PROVEN].boot, boot_id) ? BOOT_PROVEN : BOOT_OTHER;
}

void greet_proven(struct link *l, struct peer *p, const uint64_t boot_id[2])
{
    if (boot_of(p, boot_id) == BOOT_PROVEN)
        return;
    bool known = same_id(p->attempts[BOOT_OTHER].boot, boot_id);
    memcpy(p->attempts[BOOT_PROVEN].boot, boot_id, sizeof(p->attempts[BOOT_PROVEN].boot));
    p->attempts[BOOT_PROVEN].highest = known ? p->attempts[BOOT_OTHER].highest : 0;
    p->attempts[BOOT_PROVEN].proven = 0;
    p->first_hello = l->hellos + 1;
    seal_wipe(&p->pending[BOOT_PROVEN], sizeof(p->pending[BOOT_PROVEN])); /* of the boot that is over */
}

/* ---- hellos that come ---- */

/* That it has the newer of two keys is known from one hello; that it has only the older one, from nothing. */
static void note_key(const struct link *l, struct peer *p, const struct seal_secret *secret)
{
    if (p->key_id != l->cluster.secrets[0].id)
        p->key_id = secret->id;
}

static void take_old_hello(struct link *l, struct link_address from, const struct seal_identity *identity)
{
    l->statistics.rejected.old_key++;
    if (identity->flags & HELLO_KEY_DROPPED) /* of another one that has dropped it: not to us */
        return;
    peer_refuse(l, identity, LINK_OLD_KEY);
    l->old_at = from; /* one answer to each, no longer than it: a stranger with that key keeps none from another */
}

/* Somebody has the cluster key, or something that was made with it once: no sign that this node is there. */
static void note_seen(struct peer *p, uint64_t now_ns, struct link_address from)
{
    p->seen_ns = now_ns;
    if (!p->heard_ns)
        p->address = from; /* there is no better */
}

static bool is_shunned(const struct peer *p, uint64_t now_ns, const struct seal_identity *identity)
{
    return now_ns < p->shunned_until_ns && same_id(p->shunned_boot, identity->boot_id);
}

/* A hello can be an old one played again: it starts a handshake at most, and changes nothing of a session that stands.
 * The handshake names that session: who has not restarted gives it fresh keys, and nothing is lost. It also replaces a
 * session that only the peer has ended, whose silence a large cluster would notice after minutes. */
static void take_good_hello(struct link *l, uint64_t now_ns, struct link_address from, const struct seal_secret *secret,
                            const struct seal_identity *identity)
{
    struct peer *p = peer_acceptable(l, identity) ? peer_make(l, identity) : NULL;
    if (!p || is_shunned(p, now_ns, identity))
        return;
    bool same_boot = same_id(p->identity.boot_id, identity->boot_id);
    if (!p->session.own || same_boot)
        note_key(l, p, secret);
    if (p->session.own && same_boot && !(identity->flags & HELLO_UNLINKED))
        return;
    if (!p->session.own)
        p->identity = *identity;
    note_seen(p, now_ns, from);
    uint64_t at_ns = session_ask(p, now_ns, identity);
    if (we_begin(l, identity))
        plan_attempt(l, p, at_ns, from, identity);
    else if (now_ns - p->greeted_ns >= l->config.hello_ns / 2)
        greet_owe(p, from);
}

/* It names what we just sent, so it is no old one: now the boot that lives is known for sure. */
static void take_directions(struct link *l, uint64_t now_ns, struct link_address from,
                            const struct seal_identity *identity)
{
    struct peer *p = peer_acceptable(l, identity) ? peer_find(l, identity->node_id) : NULL;
    if (!p || p->attempt.own != identity->attempt)
        return;
    end_attempt(p);
    begin_attempt(l, p, session_ask(p, now_ns, identity), from, identity);
}

void greet_take_hello(struct link *l, uint64_t now_ns, struct link_address from, const struct seal_header *header,
                      const uint8_t *frame, size_t bytes)
{
    struct seal_identity identity;
    const struct seal_secret *secret;
    err_t err = seal_hello_read(&l->cluster, header, frame, bytes, &secret, &identity);
    if (err == E_ACCESS)
        l->statistics.rejected.wrong_key += l->cluster.secrets[0].id != 0;
    else if (err)
        l->statistics.rejected.damaged++;
    else if (secret == &l->cluster.old)
        take_old_hello(l, from, &identity);
    else if (identity.flags & HELLO_KEY_DROPPED)
        peer_refuse(l, &identity, LINK_KEY_DROPPED);
    else if (identity.attempt)
        take_directions(l, now_ns, from, &identity);
    else
        take_good_hello(l, now_ns, from, secret, &identity);
}

/* ---- answering a handshake ---- */

static bool attempt_is_new(const struct peer *p, const struct seal_identity *identity)
{
    enum boots boot = boot_of(p, identity->boot_id);
    return !same_id(p->attempts[boot].boot, identity->boot_id) || identity->attempt > p->attempts[boot].highest;
}

static bool gives_way(struct link *l, struct peer *p, uint64_t now_ns, const struct seal_identity *another)
{
    if (is_shunned(p, now_ns, another))
        return false;
    if (session_gives_way(p, now_ns, another))
        return true;
    if (p->session.has_twin) {
        l->statistics.rejected.foreign++;
        peer_refuse(l, another, LINK_TWIN);
    }
    return false;
}

/* A handshake that was read, before it is answered. */
struct first {
    struct noise h;
    const struct seal_secret *secret;
    struct seal_identity identity;
    uint32_t theirs;
    struct standing renews;
    uint64_t hello; /* of this node, that it follows */
};

/* Fresh keys for a session are for who began it: the same boot, of the same log. */
static bool same_end(const struct peer *p, const struct seal_identity *identity, const uint8_t log_key[32])
{
    return same_id(p->identity.boot_id, identity->boot_id) && !memcmp(p->log_key, log_key, sizeof(p->log_key));
}

/* An answer may arrive until the peer gives up its attempt. The peer then changes to the new keys, and would lose a
 * session that stands if they were forgotten here. */
static uint64_t answer_end_ns(const struct link *l, const struct pending *answered, uint64_t now_ns)
{
    return now_ns + l->config.silence_ns + (answered->renews.own ? attempt_pause_ns(l, ATTEMPT_TIMES) : 0);
}

/* It takes the place of the last one of that boot, or, of those that no session proved, of any. */
static void answer(struct link *l, struct peer *p, uint64_t now_ns, struct first *f)
{
    uint8_t payload[HANDSHAKE_PAYLOAD], fresh[32];
    struct seal_keys keys;
    enum boots boot = boot_of(p, f->identity.boot_id);
    struct pending *to = &p->pending[boot];
    bool renews = session_stands(p, f->renews) && same_end(p, &f->identity, f->h.peer);
    seal_wipe(to, sizeof(*to));
    if (!same_id(p->attempts[boot].boot, f->identity.boot_id))
        p->attempts[boot].proven = 0;
    memcpy(p->attempts[boot].boot, f->identity.boot_id, sizeof(p->attempts[boot].boot));
    p->attempts[boot].highest = f->identity.attempt;
    if (boot == BOOT_OTHER)
        p->first_hello = f->hello;
    memcpy(to->log_key, f->h.peer, sizeof(to->log_key));
    to->renews = renews ? f->renews : (struct standing){0, 0};
    uint32_t own = peer_new_number(l, p);
    make_payload(l, &f->identity, own, 0, to->renews, payload);
    draw_secret(l, fresh);
    err_t err = seal_second_write(&f->h, fresh, payload, sizeof(payload), to->answer + SEAL_HEADER_BYTES, &keys);
    seal_wipe(fresh, sizeof(fresh));
    if (err)
        return;
    seal_header_write(&l->cluster, (struct seal_header){SEAL_SECOND, f->theirs, (uint16_t)f->secret->id}, to->answer,
                      sizeof(to->answer));
    seal_session_begin(&to->seal, &keys, cipher_with(l, &f->identity));
    seal_wipe(&keys, sizeof(keys));
    to->identity = f->identity;
    to->own = own;
    to->theirs = f->theirs;
    to->key_id = f->secret->id;
    to->end_ns = answer_end_ns(l, to, now_ns);
    to->answer_owed = true;
}

/* Who names the numbers of our last answer has opened it, so it has those keys, although nothing came under them yet.
 */
static void confirm_named(struct link *l, struct peer *p, uint64_t now_ns, struct link_address from,
                          const struct first *f)
{
    struct pending *last = &p->pending[boot_of(p, f->identity.boot_id)];
    if (last->own && f->renews.own == last->own && f->renews.theirs == last->theirs &&
        session_confirm(l, p, now_ns, last))
        p->address = from;
}

/* The answer was lost, or somebody copies what it answers: who asks from two places at once is answered everywhere. */
static void answer_again(struct link *l, struct pending *last, uint64_t now_ns, struct link_address from)
{
    bool elsewhere = last->answer_owed && (last->to.ipv4 != from.ipv4 || last->to.port != from.port);
    last->answer_owed = true;
    last->to = elsewhere ? (struct link_address){LINK_BROADCAST, l->config.port} : from;
    last->end_ns = answer_end_ns(l, last, now_ns); /* it may be this time that it arrives */
}

/* A recording, or of who was misled by one: that will come back with what this tells it. */
static void take_misled(struct link *l, struct link_address from, const struct first *f)
{
    l->statistics.rejected.replayed++;
    if (l->misled.to.port)
        return;
    l->misled.to = from;
    l->misled.number = f->theirs;
    l->misled.key_id = f->secret->id;
}

/* Each boot of the peer has heard only hellos that were made after the boots before it were heard of. */
static bool is_outdated(const struct link *l, const struct peer *p, const struct first *f)
{
    bool possible = f->hello >= p->first_hello && f->hello <= l->hellos;
    return boot_of(p, f->identity.boot_id) == BOOT_OTHER && !possible;
}

/* What is an old one played again changes nothing but that an answer that is still awaited goes out once more. */
static void take_proven_first(struct link *l, uint64_t now_ns, struct link_address from, struct first *f)
{
    struct peer *p = peer_vetted(l, &f->identity, f->h.peer) ? peer_make(l, &f->identity) : NULL;
    if (!p)
        return;
    if (is_outdated(l, p, f)) {
        take_misled(l, from, f);
        return;
    }
    if (attempt_is_new(p, &f->identity)) {
        if (!gives_way(l, p, now_ns, &f->identity))
            return; /* it comes again */
        note_seen(p, now_ns, from);
        note_key(l, p, f->secret);
        confirm_named(l, p, now_ns, from, f);
        answer(l, p, now_ns, f);
        p->pending[boot_of(p, f->identity.boot_id)].to = from;
        return;
    }
    struct pending *last = &p->pending[boot_of(p, f->identity.boot_id)];
    if (last->own && last->theirs == f->theirs)
        answer_again(l, last, now_ns, from);
    else
        l->statistics.rejected.replayed++;
}

static bool open_first(struct link *l, const struct seal_header *header, const uint8_t *frame, struct first *f,
                       uint8_t payload[HANDSHAKE_PAYLOAD])
{
    for (uint32_t i = 0; i < SEAL_SECRETS_MAX; i++) {
        f->secret = &l->cluster.secrets[i];
        if (!f->secret->id || (uint16_t)f->secret->id != header->key)
            continue;
        seal_handshake_begin(&f->h, &f->secret->prepared, &l->config.log_key, false);
        if (!seal_first_read(&f->h, frame + SEAL_HEADER_BYTES, HANDSHAKE_FRAME - SEAL_HEADER_BYTES, payload))
            return true;
    }
    return false;
}

static void count_closed(struct link *l, const struct seal_header *header)
{
    bool old = l->cluster.old.id && (uint16_t)l->cluster.old.id == header->key; /* or so it says */
    l->statistics.rejected.old_key += old;
    l->statistics.rejected.wrong_key += !old && l->cluster.secrets[0].id;
}

void greet_take_first(struct link *l, uint64_t now_ns, struct link_address from, const struct seal_header *header,
                      const uint8_t *frame, size_t bytes)
{
    struct first f;
    uint8_t payload[HANDSHAKE_PAYLOAD];
    if (bytes != HANDSHAKE_FRAME) {
        l->statistics.rejected.damaged++;
        return;
    }
    err_t err = open_first(l, header, frame, &f, payload)
                    ? read_payload(l, payload, &f.identity, &f.theirs, &f.renews, &f.hello)
                    : E_ACCESS;
    if (err == E_ACCESS) {
        count_closed(l, header);
    } else if (err == E_NOT_FOUND) {
        /* sent to all, since it is not known for sure where that node is */
    } else if (err == E_GONE) {
        take_misled(l, from, &f);
    } else if (err || f.theirs != header->session) {
        l->statistics.rejected.damaged++;
    } else {
        take_proven_first(l, now_ns, from, &f);
    }
    seal_wipe(&f, sizeof(f));
}

/* ---- and its answer ---- */

/* An answer that was opened. */
struct second {
    struct seal_identity identity;
    uint8_t log_key[32]; /* proven */
    struct seal_keys keys;
    uint32_t theirs;
    struct standing renews;
};

static void use_answer(struct link *l, struct peer *p, uint64_t now_ns, const struct second *a)
{
    struct seal_session seal;
    uint64_t key_id = p->attempt.key_id;
    bool same = session_stands(p, p->attempt.renews) && same_end(p, &a->identity, a->log_key);
    if (a->renews.own && !(same && session_stands(p, a->renews)))
        return; /* the session that it was for is over */
    seal_session_begin(&seal, &a->keys, cipher_with(l, &a->identity));
    if (a->renews.own)
        session_renew(l, p, now_ns, &seal, p->attempt.own, a->theirs);
    else
        session_start(l, p, now_ns, &seal, p->attempt.own, a->theirs, &a->identity, a->log_key);
    seal_wipe(&seal, sizeof(seal));
    p->session.key_id = key_id;
}

bool greet_awaits(struct link *l, uint32_t session)
{
    const struct peer *p = peer_by_number(l, session);
    return p && p->attempt.own && p->attempt.own == session;
}

void greet_take_second(struct link *l, uint64_t now_ns, struct link_address from, uint32_t session,
                       const uint8_t *frame, size_t bytes)
{
    struct peer *p = peer_by_number(l, session);
    struct second a;
    uint8_t payload[HANDSHAKE_PAYLOAD];
    uint64_t hello; /* means nothing here */
    if (bytes != HANDSHAKE_FRAME) {
        l->statistics.rejected.damaged++;
        return;
    }
    if (seal_second_read(&p->attempt.state, frame + SEAL_HEADER_BYTES, bytes - SEAL_HEADER_BYTES, payload, a.log_key,
                         &a.keys)) {
        l->statistics.rejected.wrong_key++;
        return;
    }
    if (read_payload(l, payload, &a.identity, &a.theirs, &a.renews, &hello)) {
        l->statistics.rejected.damaged++;
    } else if (same_id(a.identity.node_id, p->identity.node_id) && peer_vetted(l, &a.identity, a.log_key) &&
               gives_way(l, p, now_ns, &a.identity)) {
        p->address = from; /* the one that is known to be its own */
        use_answer(l, p, now_ns, &a);
    }
    end_attempt(p);
    seal_wipe(&a, sizeof(a));
}

static size_t put_frame(uint8_t *to, const uint8_t *frame, size_t bytes)
{
    memcpy(to, frame, bytes);
    return bytes;
}

/* Nobody answers: the next hello, or the age of the keys, begins another, maybe with another key. */
static void give_up_attempt(struct link *l, struct peer *p, uint64_t now_ns)
{
    const struct seal_secret *s = l->cluster.secrets;
    p->key_id = s[1].id && p->attempt.key_id == s[0].id ? s[1].id : 0;
    end_attempt(p);
    session_check_keys(l, p, now_ns);
}

/* The hello may have been played again from elsewhere, and the node may have moved since its last session. In a large
 * cluster a broadcast is dear, and silence mostly means that the node is busy. */
static struct link_address next_place(const struct link *l, const struct peer *p)
{
    if (p->attempt.times % 4 == 0)
        return p->attempt.to;
    if (p->attempt.times % 4 == 2 || p->session.own || (p->attempt.times == 1 && l->peer_end > FEW_PEERS))
        return p->address;
    return (struct link_address){LINK_BROADCAST, l->config.port};
}

static size_t output_attempt(struct link *l, struct peer *p, uint64_t now_ns, struct link_address *to, uint8_t *frame)
{
    *to = next_place(l, p);
    p->attempt.next_ns = now_ns + attempt_pause_ns(l, p->attempt.times++);
    return put_frame(frame, p->attempt.frame, sizeof(p->attempt.frame));
}

/* With the key that it has, as far as that is known. */
static size_t greet_one(struct link *l, struct peer *p, uint64_t now_ns, uint8_t *frame)
{
    const struct seal_secret *secret = seal_secret_find(&l->cluster, p->key_id);
    p->hello_owed = false;
    p->greeted_ns = now_ns;
    secret = secret ? secret : &l->cluster.secrets[0];
    const uint32_t flags = p->session.own ? 0 : HELLO_UNLINKED;
    return secret->id ? write_hello(l, secret, flags, 0, frame) : 0;
}

size_t greet_output_peer(struct link *l, struct peer *p, uint64_t now_ns, struct link_address *to, uint8_t *frame)
{
    for (uint32_t i = 0; i < BOOTS; i++) {
        struct pending *answered = &p->pending[i];
        if (!answered->answer_owed)
            continue;
        answered->answer_owed = false;
        *to = answered->to;
        return put_frame(frame, answered->answer, sizeof(answered->answer));
    }
    if (p->planned.at_ns && p->planned.at_ns <= now_ns) {
        p->planned.at_ns = 0;
        begin_attempt(l, p, now_ns, p->planned.to, &p->planned.them);
    }
    if (p->attempt.own && p->attempt.next_ns <= now_ns && p->attempt.times >= ATTEMPT_TIMES)
        give_up_attempt(l, p, now_ns);
    if (p->attempt.own && p->attempt.next_ns <= now_ns)
        return output_attempt(l, p, now_ns, to, frame);
    if (!p->hello_owed || !p->hello_to.port)
        return 0;
    *to = p->hello_to;
    return greet_one(l, p, now_ns, frame);
}

uint64_t greet_deadline(const struct peer *p)
{
    uint64_t due = p->attempt.own ? p->attempt.next_ns : UINT64_MAX;
    if (p->planned.at_ns)
        due = smaller(due, p->planned.at_ns);
    if (p->hello_owed && p->hello_to.port)
        return 0;
    for (uint32_t i = 0; i < BOOTS; i++) {
        if (p->pending[i].answer_owed)
            return 0;
        if (p->pending[i].own && p->pending[i].end_ns < due)
            due = p->pending[i].end_ns;
    }
    return due;
}
