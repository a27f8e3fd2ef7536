/* The search for an order leaves out what can lead to nothing new. It must say what one says that leaves out nothing:
 * that tries every order of few operations, with the same model of what each does. */
#include "../../../tools/linear/linear.c" /* for the model */

#include <test/check.h>
#include <test/random.h>

#define OPS_MAX 12u
#define SPAN    1000u

static struct random chance;

static uint32_t below(uint32_t limit)
{
    return random_below(&chance, limit);
}

/* ---- all orders ---- */

static bool model(enum linear_kind kind, struct state *s, const struct linear_op *ops, uint32_t count, uint32_t op,
                  uint32_t way, const bool *done)
{
    if (kind == LINEAR_REGISTER)
        return step_register(s, &ops[op]);
    return ops[op].call == LINEAR_TXN ? step_txn(s, &ops[op]) : step_lock(s, ops, count, op, way, done);
}

/* Nothing that is left had ended when it began. */
static bool may_come(const struct linear_op *ops, uint32_t count, uint32_t op, const bool *done)
{
    for (uint32_t i = 0; i < count; i++)
        if (!done[i] && ops[i].outcome != LINEAR_OPEN && ops[i].completed < ops[op].invoked)
            return false;
    return !done[op] && (ops[op].after == 0 || done[ops[op].after - 1]);
}

static bool some_order(enum linear_kind kind, const struct state *s, const struct linear_op *ops, uint32_t count,
                       bool *done)
{
    bool left = false;
    for (uint32_t i = 0; i < count; i++)
        left = left || (!done[i] && ops[i].outcome != LINEAR_OPEN);
    if (!left)
        return true;
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t way = 0; may_come(ops, count, i, done) && way < ways_of(&ops[i]); way++) {
            struct state next = *s;
            if (!model(kind, &next, ops, count, i, way, done))
                continue;
            done[i] = true;
            if (some_order(kind, &next, ops, count, done))
                return true;
            done[i] = false;
        }
    }
    return false;
}

/* ---- histories ---- */

static struct linear_op *add(struct linear_op *ops, uint32_t *count, uint8_t call, uint64_t from, uint64_t longest)
{
    struct linear_op *op = &ops[*count];
    *op = (struct linear_op){.client = below(3), .call = call, .ender = LINEAR_NOBODY};
    op->invoked = from * 64 + *count; /* all moments differ */
    op->completed = (from + 1 + below((uint32_t)longest)) * 64 + 32 + *count;
    ++*count;
    return op;
}

/* What a client of a lock that was cut may have done: it acquired, and it was taken from it. */
static void add_vague(struct linear_op *ops, uint32_t *count, bool shared, uint32_t permits)
{
    uint64_t from = below(4 * SPAN);
    struct linear_op *acquire = add(ops, count, LINEAR_ACQUIRE, from, SPAN);
    acquire->outcome = below(8) ? LINEAR_OPEN : LINEAR_DONE;
    acquire->shared = shared;
    acquire->permits = permits;
    if (below(8) == 0)
        return;
    acquire->ender = *count;
    struct linear_op *cancel = add(ops, count, LINEAR_CANCEL, below(4) ? from + below(SPAN) : below(4 * SPAN), SPAN);
    cancel->client = acquire->client;
    cancel->outcome = below(6) ? LINEAR_OPEN : LINEAR_OK;
}

static uint32_t lock_history(struct linear_op *ops)
{
    uint32_t count = 0, permits = below(3) ? 0 : 1 + below(2), sharing = permits ? 0 : below(4);
    uint64_t fence = 1;
    for (uint32_t pairs = 2 + below(2); pairs > 0; pairs--)
        add_vague(ops, &count, below(4) < sharing, permits);
    for (uint32_t i = 0; count + 2 <= OPS_MAX && i < 4; i++) {
        uint64_t from = i * SPAN + below(SPAN);
        struct linear_op *op = add(ops, &count, LINEAR_ACQUIRE, from, below(3) ? SPAN / 2 : 3 * SPAN);
        op->shared = below(4) < sharing;
        op->permits = permits;
        op->outcome = below(2) ? LINEAR_OK : LINEAR_FAIL;
        if (op->outcome == LINEAR_FAIL)
            continue;
        op->a = fence++;
        struct linear_op *release =
            add(ops, &count, below(4) ? LINEAR_RELEASE : LINEAR_RENEW, op->completed / 64 + below(SPAN), SPAN);
        release->a = op->a;
        release->outcome = below(3) ? LINEAR_OK : LINEAR_OPEN;
        if (release->outcome == LINEAR_OK || count >= OPS_MAX || below(2))
            continue;
        op->ender = count; /* its lease may have ended as well */
        add(ops, &count, LINEAR_CANCEL, from + below(2 * SPAN), SPAN)->outcome = LINEAR_OPEN;
    }
    return count;
}

static uint32_t register_history(struct linear_op *ops)
{
    static const uint8_t calls[] = {LINEAR_READ, LINEAR_WRITE, LINEAR_CAS, LINEAR_DELETE};
    uint32_t count = 0;
    for (uint32_t i = 0; i < 8; i++) {
        struct linear_op *op = add(ops, &count, calls[below(4)], below(4 * SPAN), SPAN);
        op->a = below(3);
        op->b = 1 + below(2);
        op->outcome = below(2) ? LINEAR_OPEN : LINEAR_OK;
    }
    return count;
}

static void order_some(struct linear_op *ops, uint32_t count)
{
    for (uint32_t pairs = below(count); pairs > 0; pairs--) {
        uint32_t first = below(count), second = below(count);
        if (ops[first].outcome != LINEAR_OPEN && ops[first].invoked < ops[second].invoked)
            ops[second].after = first + 1;
    }
}

static void compare(enum linear_kind kind, uint32_t (*make)(struct linear_op *ops), uint32_t histories)
{
    uint32_t sound = 0;
    for (uint32_t i = 0; i < histories; i++) {
        struct linear_op ops[OPS_MAX + 2];
        bool done[OPS_MAX + 2] = {false};
        struct state first = {.value = 0};
        uint32_t count = make(ops);
        order_some(ops, count);
        bool expected = some_order(kind, &first, ops, count, done);
        struct linear_result result = linear_check(kind, ops, count, 1000000000);
        CHECK_EQUAL(result.verdict, expected ? LINEAR_SOUND : LINEAR_BROKEN);
        sound += expected;
    }
    CHECK(sound > histories / 10 && histories - sound > histories / 10); /* both are seen */
}

static void test_locks(void)
{
    chance.state = 1;
    compare(LINEAR_LOCK, lock_history, 30000);
}

static void test_registers(void)
{
    chance.state = 2;
    compare(LINEAR_REGISTER, register_history, 30000);
}

int main(void)
{
    RUN(test_locks);
    RUN(test_registers);
    return 0;
}
