#include "linear.h"

#include <stdlib.h>
#include <string.h>

#define HOLDERS_MAX  16u
#define LOOKS_A_STEP 64u

/* ---- states ---- */

struct state {
    uint64_t value; /* register: the value; queue: the hash; lock: the newest fence granted */
    uint32_t count; /* queue: elements; lock: holders */
    bool shared;
    uint64_t cells[LINEAR_CELLS]; /* group */
    struct {
        uint64_t fence; /* 0: not known */
        uint32_t client, op;
    } holders[HOLDERS_MAX]; /* in order of their operations */
};

static bool has_lock(enum linear_kind kind)
{
    return kind == LINEAR_LOCK || kind == LINEAR_GROUP;
}

static uint64_t mix(uint64_t z)
{
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9ull;
    z = (z ^ z >> 27) * 0x94d049bb133111ebull;
    return z ^ z >> 31;
}

uint64_t linear_queue_hash(uint64_t before, uint64_t element)
{
    return mix(before * 0x9e3779b97f4a7c15ull + element + 1);
}

static uint64_t state_hash(enum linear_kind kind, const struct state *s, uint64_t salt)
{
    uint64_t hash = mix(s->value + salt) + s->count * 31 + s->shared;
    for (uint32_t i = 0; has_lock(kind) && i < s->count; i++)
        hash = mix(hash ^ s->holders[i].fence) + s->holders[i].op;
    for (uint32_t i = 0; kind == LINEAR_GROUP && i < LINEAR_CELLS; i++)
        hash = mix(hash + s->cells[i]);
    return mix(hash ^ salt);
}

/* ---- what an operation does; false: it cannot come now ---- */

static bool step_register(struct state *s, const struct linear_op *op)
{
    bool fits;
    switch (op->call) {
    case LINEAR_READ:
        return s->value == op->a;
    case LINEAR_WRITE:
        s->value = op->b;
        return op->outcome != LINEAR_FAIL;
    case LINEAR_CAS:
        fits = s->value == op->a;
        break;
    case LINEAR_DELETE:
        fits = s->value != 0;
        break;
    default:
        return false;
    }
    if ((op->outcome == LINEAR_OK && !fits) || (op->outcome == LINEAR_FAIL && fits))
        return false;
    if (fits)
        s->value = op->call == LINEAR_CAS ? op->b : 0;
    return true;
}

static bool step_queue(struct state *s, const struct linear_op *op)
{
    if (op->call == LINEAR_READ)
        return s->count == op->a && s->value == op->b;
    if (op->call != LINEAR_APPEND || op->outcome == LINEAR_FAIL)
        return op->call == LINEAR_APPEND; /* refused: nothing happened */
    if (op->a != 0 && op->a != s->count + 1)
        return false;
    s->value = linear_queue_hash(s->value, op->b);
    s->count++;
    return true;
}

static void drop_holder(struct state *s, uint32_t at)
{
    s->count--;
    s->shared = s->shared && s->count > 0;
    memmove(&s->holders[at], &s->holders[at + 1], (s->count - at) * sizeof(s->holders[0]));
}

static bool has_room(const struct state *s, const struct linear_op *op)
{
    if (op->permits > 0)
        return s->count < op->permits;
    return s->count == 0 || (s->shared && op->shared);
}

static bool grant(struct state *s, const struct linear_op *op, uint32_t number)
{
    if (!has_room(s, op))
        return false;
    if (op->outcome == LINEAR_OK && op->a <= s->value)
        return false; /* a fence never goes back */
    if (s->count == HOLDERS_MAX)
        return false;
    uint32_t at = s->count++;
    while (at > 0 && s->holders[at - 1].op > number) {
        s->holders[at] = s->holders[at - 1];
        at--;
    }
    s->holders[at].fence = op->outcome == LINEAR_OK ? op->a : 0;
    s->holders[at].client = op->client;
    s->holders[at].op = number;
    s->shared = op->shared;
    if (op->outcome == LINEAR_OK)
        s->value = op->a;
    return true;
}

static bool release(struct state *s, const struct linear_op *op)
{
    uint32_t at = 0;
    while (at < s->count && !(s->holders[at].fence == op->a && op->a != 0))
        at++;
    bool held = at < s->count;
    if ((op->outcome == LINEAR_OK && !held) || (op->outcome == LINEAR_FAIL && held))
        return false;
    if (held && op->call == LINEAR_RELEASE)
        drop_holder(s, at);
    return true;
}

static bool ends(const struct linear_op *ops, uint32_t number, uint32_t acquire)
{
    uint32_t ender = ops[acquire].ender;
    while (ender != LINEAR_NOBODY && ender != number)
        ender = ops[ender].ender;
    return ender == number;
}

static void give_up(struct state *s, const struct linear_op *ops, uint32_t number)
{
    for (uint32_t i = s->count; i-- > 0;)
        if (ops[number].call == LINEAR_END ? s->holders[i].client == ops[number].client
                                           : ends(ops, number, s->holders[i].op))
            drop_holder(s, i);
}

/* Whichever of them comes first: one that was asked for may be done long before another that comes by itself. */
static bool is_given_up(const struct linear_op *ops, uint32_t acquire, const bool *done)
{
    uint32_t ender = ops[acquire].ender;
    while (ender != LINEAR_NOBODY && !done[ender])
        ender = ops[ender].ender;
    return ender != LINEAR_NOBODY;
}

/* Who reads is refused beside other readers for a writer that stands in line, or for one of them that may have died:
 * its lock can be kept from others for a while. */
static bool has_cause(const struct state *s, const struct linear_op *ops, uint32_t count, uint32_t refused,
                      const bool *done)
{
    for (uint32_t i = 0; i < count; i++)
        if (ops[i].call == LINEAR_ACQUIRE && !ops[i].shared && !done[i] && ops[i].outcome != LINEAR_FAIL &&
            ops[i].invoked < ops[refused].completed)
            return true;
    for (uint32_t i = 0; i < s->count; i++)
        if (ops[s->holders[i].op].ender != LINEAR_NOBODY && !is_given_up(ops, s->holders[i].op, done))
            return true;
    return false;
}

static bool may_refuse(const struct state *s, const struct linear_op *ops, uint32_t count, uint32_t refused,
                       const bool *done)
{
    if (ops[refused].permits > 0)
        return s->count >= ops[refused].permits;
    return s->count > 0 && (!s->shared || !ops[refused].shared || has_cause(s, ops, count, refused, done));
}

/* `way`: 0 and, for an acquiring whose outcome is not known, 1: it came to nothing. */
static bool step_lock(struct state *s, const struct linear_op *ops, uint32_t count, uint32_t number, uint32_t way,
                      const bool *done)
{
    const struct linear_op *op = &ops[number];
    switch (op->call) {
    case LINEAR_ACQUIRE:
        if (op->outcome == LINEAR_FAIL)
            return may_refuse(s, ops, count, number, done);
        if (way == 1)
            return true;
        return !is_given_up(ops, number, done) && grant(s, op, number);
    case LINEAR_RELEASE:
    case LINEAR_RENEW:
        return release(s, op);
    case LINEAR_CANCEL:
    case LINEAR_END:
        give_up(s, ops, number);
        return true;
    default:
        return false;
    }
}

static bool holds(const struct state *s, const struct linear_step *step)
{
    uint32_t at = 0;
    switch (step->kind) {
    case LINEAR_IS:
        return s->cells[step->cell] == step->value;
    case LINEAR_PRESENT:
        return s->cells[step->cell] != 0;
    default:
        while (at < s->count && s->holders[at].fence != step->value)
            at++;
        return at < s->count && step->value != 0;
    }
}

static bool step_txn(struct state *s, const struct linear_op *op)
{
    const struct linear_txn *txn = op->txn;
    bool held = true;
    if (op->outcome == LINEAR_FAIL)
        return true; /* refused: nothing happened */
    for (uint32_t i = 0; i < txn->ifs; i++)
        held = held && holds(s, &txn->steps[i]);
    if (op->outcome == LINEAR_OK && held != (op->a != 0))
        return false;
    const struct linear_step *done = &txn->steps[txn->ifs + (held ? 0u : txn->thens)];
    for (uint32_t i = 0; i < (held ? txn->thens : txn->elses); i++)
        s->cells[done[i].cell] = done[i].value;
    return true;
}

static uint32_t ways_of(const struct linear_op *op)
{
    return op->call == LINEAR_ACQUIRE && op->outcome == LINEAR_DONE ? 2 : 1;
}

/* ---- what was tried already ---- */

/* Where the search stood: the state, the operations that had to come and were done, and the open ones that were. An
 * open one that is left never has to be taken; so where another stood at the same with fewer of them, nothing new can
 * come. */
struct stand {
    uint64_t high, low; /* of the state, and of the operations that `open` does not tell */
    uint64_t open;      /* a bit for each of the first 64 open ones */
};

struct memory {
    struct stand *slots;
    size_t room, used; /* room: a power of two */
    uint64_t looked;   /* at so many slots: those of one state stand in a row */
};

static bool remember(struct memory *m, struct stand stand);

static void grow(struct memory *m)
{
    struct memory bigger = {.room = m->room ? 2 * m->room : 1024, .looked = m->looked};
    bigger.slots = calloc(bigger.room, sizeof(*bigger.slots));
    for (size_t i = 0; i < m->room; i++)
        if (m->slots[i].high != 0)
            remember(&bigger, m->slots[i]);
    free(m->slots);
    *m = bigger;
}

/* True: it is new. */
static bool remember(struct memory *m, struct stand stand)
{
    if (2 * (m->used + 1) > m->room)
        grow(m);
    stand.high |= 1; /* 0 is an empty slot */
    for (size_t at = stand.low;; at++) {
        struct stand *slot = &m->slots[at & (m->room - 1)];
        m->looked++;
        bool same = slot->high == stand.high && slot->low == stand.low;
        if (same && (slot->open & ~stand.open) == 0)
            return false;
        if (slot->high == 0)
            m->used++;
        else if (!same || (stand.open & ~slot->open) != 0)
            continue;
        *slot = stand;
        return true;
    }
}

/* ---- the search ---- */

/* Beginnings and ends, in order, linked so that an operation can be taken out and put back. */
struct moment {
    uint64_t at;
    uint32_t op;
    bool end;
};

struct place { /* in the list; 0 is its head */
    uint32_t next, before, op;
    bool end;
};

struct frame {
    struct state state; /* before it */
    uint32_t begin, way;
};

struct search {
    enum linear_kind kind;
    const struct linear_op *ops;
    uint32_t count, places_count, left; /* left: operations that must still be placed */
    struct place *places;
    uint32_t *begin_of, *end_of; /* places of an operation; end 0: none */
    bool *done;
    struct frame *frames;
    uint32_t depth, deepest, stuck;
    uint32_t *by_fence, fence_count, fences_done; /* acquirings whose fence is known, in its order */
    uint32_t *earlier;                            /* the operation that must be taken before; LINEAR_NOBODY: none */
    uint8_t *open_bit;                            /* 1 to 64: an open operation's bit, from 1 on; 0: it has none */
    struct stand stand;                           /* the operations that are done, without the state */
    struct memory memory;
    /* It is open, and can do nothing but end a grant whose fence is known. The state tells whether that has ended, and
     * by which operation does not matter: so these are no part of a stand. One that ends nothing leads nowhere new. */
    bool *lets_go;
};

static int by_time(const void *a, const void *b)
{
    const struct moment *x = a, *y = b;
    return x->at < y->at ? -1 : x->at > y->at;
}

static void link_places(struct search *s)
{
    struct moment *moments = malloc((2 * (size_t)s->count + 1) * sizeof(*moments));
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        moments[count++] = (struct moment){s->ops[i].invoked, i, false};
        if (s->ops[i].outcome != LINEAR_OPEN) {
            moments[count++] = (struct moment){s->ops[i].completed, i, true};
            s->left++;
        }
    }
    qsort(moments, count, sizeof(*moments), by_time);
    s->places[0] = (struct place){.next = count > 0 ? 1 : 0};
    for (uint32_t i = 0; i < count; i++) {
        s->places[i + 1] =
            (struct place){.next = i + 1 < count ? i + 2 : 0, .before = i, .op = moments[i].op, .end = moments[i].end};
        (moments[i].end ? s->end_of : s->begin_of)[moments[i].op] = i + 1;
    }
    free(moments);
}

static void unlink_place(struct search *s, uint32_t at)
{
    s->places[s->places[at].before].next = s->places[at].next;
    if (s->places[at].next != 0)
        s->places[s->places[at].next].before = s->places[at].before;
}

static void relink_place(struct search *s, uint32_t at)
{
    s->places[s->places[at].before].next = at;
    if (s->places[at].next != 0)
        s->places[s->places[at].next].before = at;
}

static bool has_fence(const struct linear_op *op)
{
    return op->call == LINEAR_ACQUIRE && op->outcome == LINEAR_OK;
}

static void sort_fences(struct search *s)
{
    s->by_fence = malloc((s->count + 1) * sizeof(*s->by_fence));
    for (uint32_t i = 0; has_lock(s->kind) && i < s->count; i++) {
        if (!has_fence(&s->ops[i]))
            continue;
        uint32_t at = s->fence_count++;
        for (; at > 0 && s->ops[s->by_fence[at - 1]].a > s->ops[i].a; at--)
            s->by_fence[at] = s->by_fence[at - 1];
        s->by_fence[at] = i;
    }
}

static void find_letting_go(struct search *s)
{
    s->lets_go = calloc(s->count + 1, sizeof(*s->lets_go));
    for (uint32_t i = 0; i < s->count; i++) {
        if (s->ops[i].call == LINEAR_RELEASE)
            s->lets_go[i] = s->ops[i].outcome == LINEAR_OPEN;
        for (uint32_t k = s->ops[i].ender; has_fence(&s->ops[i]) && k != LINEAR_NOBODY; k = s->ops[k].ender)
            s->lets_go[k] = s->ops[k].call == LINEAR_CANCEL && s->ops[k].outcome == LINEAR_OPEN;
    }
}

static void number_open(struct search *s)
{
    uint8_t bits = 0;
    s->open_bit = calloc(s->count + 1, sizeof(*s->open_bit));
    for (uint32_t i = 0; i < s->count && bits < 64; i++)
        if (s->ops[i].outcome == LINEAR_OPEN && !s->lets_go[i])
            s->open_bit[i] = ++bits;
}

/* An acquiring that may have happened, and what may have ended it, if there is no more to tell it from others by. */
static bool is_vague(const struct search *s, uint32_t op)
{
    const struct linear_op *acquire = &s->ops[op];
    if (acquire->call != LINEAR_ACQUIRE || acquire->outcome != LINEAR_OPEN || acquire->ender == LINEAR_NOBODY ||
        acquire->after != 0)
        return false;
    const struct linear_op *ender = &s->ops[acquire->ender];
    return ender->call == LINEAR_CANCEL && ender->outcome == LINEAR_OPEN && ender->ender == LINEAR_NOBODY &&
           ender->after == 0;
}

static bool may_stand_for(const struct search *s, uint32_t earlier, uint32_t op)
{
    const struct linear_op *a = &s->ops[earlier], *b = &s->ops[op];
    return a->invoked < b->invoked && s->ops[a->ender].invoked < s->ops[b->ender].invoked && a->shared == b->shared &&
           a->permits == b->permits;
}

/* Whatever one of them did, one that could do it earlier may have done: so they are taken in one order. Not if clients
 * end: then it matters whose they are. */
static void find_earlier(struct search *s)
{
    bool ends = false;
    s->earlier = malloc((s->count + 1) * sizeof(*s->earlier));
    for (uint32_t i = 0; i < s->count; i++)
        ends = ends || s->ops[i].call == LINEAR_END;
    for (uint32_t i = 0; i < s->count; i++) {
        s->earlier[i] = s->ops[i].after != 0 ? s->ops[i].after - 1 : LINEAR_NOBODY;
        for (uint32_t k = i; !ends && is_vague(s, i) && s->earlier[i] == LINEAR_NOBODY && k-- > 0;)
            if (is_vague(s, k) && may_stand_for(s, k, i))
                s->earlier[i] = k;
    }
}

static void flip(struct search *s, uint32_t op, bool done)
{
    if (has_lock(s->kind) && has_fence(&s->ops[op]))
        s->fences_done += done ? 1u : -1u;
    s->done[op] = done;
    if (s->open_bit[op] > 0) {
        s->stand.open ^= 1ull << (s->open_bit[op] - 1u);
    } else if (!s->lets_go[op]) {
        s->stand.high ^= mix(2 * (uint64_t)op + 0x1234567);
        s->stand.low ^= mix(2 * (uint64_t)op + 0x89abcde1);
    }
    if (s->ops[op].outcome != LINEAR_OPEN)
        s->left += done ? -1u : 1u;
}

static void lift(struct search *s, uint32_t op)
{
    unlink_place(s, s->begin_of[op]);
    if (s->end_of[op] != 0)
        unlink_place(s, s->end_of[op]);
    flip(s, op, true);
}

static void unlift(struct search *s, uint32_t op)
{
    if (s->end_of[op] != 0)
        relink_place(s, s->end_of[op]);
    relink_place(s, s->begin_of[op]);
    flip(s, op, false);
}

static bool step(struct search *s, struct state *state, uint32_t op, uint32_t way)
{
    if (s->earlier[op] != LINEAR_NOBODY && !s->done[s->earlier[op]])
        return false;
    if (s->kind == LINEAR_REGISTER)
        return step_register(state, &s->ops[op]);
    if (s->kind == LINEAR_QUEUE)
        return step_queue(state, &s->ops[op]);
    if (s->ops[op].call == LINEAR_TXN)
        return s->kind == LINEAR_GROUP && step_txn(state, &s->ops[op]);
    /* All of them must come, and fences only rise: so they come in their order. */
    if (has_fence(&s->ops[op]) && s->by_fence[s->fences_done] != op)
        return false;
    return step_lock(state, s->ops, s->count, op, way, s->done);
}

static bool is_new(struct search *s, const struct state *state)
{
    struct stand stand = s->stand;
    stand.high ^= state_hash(s->kind, state, 1);
    stand.low ^= state_hash(s->kind, state, 2);
    return remember(&s->memory, stand);
}

/* Places the operation at `begin` in one of its ways from `way` on, if that leads somewhere new. */
static bool place_operation(struct search *s, struct state *state, uint32_t begin, uint32_t way)
{
    uint32_t op = s->places[begin].op;
    for (; way < ways_of(&s->ops[op]); way++) {
        struct state next = *state;
        if (!step(s, &next, op, way))
            continue;
        lift(s, op);
        if (is_new(s, &next)) {
            s->frames[s->depth++] = (struct frame){.state = *state, .begin = begin, .way = way};
            *state = next;
            return true;
        }
        unlift(s, op);
    }
    return false;
}

/* Takes the last operation back; false: there is none. */
static bool go_back(struct search *s, struct state *state, uint32_t *at, uint32_t *way)
{
    if (s->depth == 0)
        return false;
    struct frame *frame = &s->frames[--s->depth];
    *state = frame->state;
    *at = frame->begin;
    *way = frame->way + 1;
    unlift(s, s->places[*at].op);
    return true;
}

static void note_stuck(struct search *s, uint32_t at)
{
    if (s->depth < s->deepest || at == 0)
        return;
    s->deepest = s->depth;
    s->stuck = s->places[at].op;
}

/* At each place first what has to come some time, then what is open: most of that never happened, or mattered to
 * nobody. */
static enum linear_verdict run(struct search *s, struct state *state, uint64_t limit, uint64_t *steps)
{
    uint32_t at = s->places[0].next, way = 0;
    bool open = false;
    is_new(s, state);
    while (s->left > 0) {
        if (++*steps + s->memory.looked / LOOKS_A_STEP > limit)
            return LINEAR_UNDECIDED;
        if (at == 0 || s->places[at].end) { /* what ended must have been placed */
            note_stuck(s, at);
            if (!open) {
                open = true;
                at = s->places[0].next;
                continue;
            }
            if (!go_back(s, state, &at, &way))
                return LINEAR_BROKEN;
            open = s->ops[s->places[at].op].outcome == LINEAR_OPEN;
            continue;
        }
        bool its_turn = open == (s->ops[s->places[at].op].outcome == LINEAR_OPEN);
        if (its_turn && place_operation(s, state, at, way)) {
            at = s->places[0].next;
            open = false;
        } else {
            at = s->places[at].next;
        }
        way = 0;
    }
    return LINEAR_SOUND;
}

struct linear_result linear_check(enum linear_kind kind, const struct linear_op *ops, uint32_t count, uint64_t limit)
{
    struct search s = {.kind = kind, .ops = ops, .count = count};
    struct linear_result result = {.steps = 0};
    struct state state = {.value = 0};
    s.places = malloc((2 * (size_t)count + 1) * sizeof(*s.places));
    s.begin_of = calloc(count + 1, sizeof(*s.begin_of));
    s.end_of = calloc(count + 1, sizeof(*s.end_of));
    s.done = calloc(count + 1, sizeof(*s.done));
    s.frames = malloc((count + 1) * sizeof(*s.frames));
    link_places(&s);
    sort_fences(&s);
    find_letting_go(&s);
    number_open(&s);
    find_earlier(&s);
    result.verdict = run(&s, &state, limit, &result.steps);
    result.stuck = s.stuck;
    free(s.places);
    free(s.by_fence);
    free(s.lets_go);
    free(s.open_bit);
    free(s.earlier);
    free(s.begin_of);
    free(s.end_of);
    free(s.done);
    free(s.frames);
    free(s.memory.slots);
    return result;
}
