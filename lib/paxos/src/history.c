/* The history at the start of each value, which tells a retrying proposer whether its change took effect. */
#include <paxos/paxos.h>
#include <string.h>

#define FIXED_BYTES offsetof(struct paxos_history, changes)

size_t paxos_history_bytes(const struct paxos_history *history)
{
    return history->count ? FIXED_BYTES + history->count * sizeof(struct paxos_change) : 0;
}

bool paxos_history_decode(struct paxos_history *history, const void *value, size_t bytes)
{
    *history = (struct paxos_history){0};
    if (bytes < FIXED_BYTES)
        return bytes == 0;
    memcpy(history, value, FIXED_BYTES);
    if (!history->count || history->count > PAXOS_WRITERS_MAX || paxos_history_bytes(history) > bytes)
        return false;
    memcpy(history, value, paxos_history_bytes(history));
    return true;
}

static bool is_same_writer(struct paxos_change a, struct paxos_change b)
{
    return (a.writer | PAXOS_SECOND_ROLE) == (b.writer | PAXOS_SECOND_ROLE);
}

/* The entry that a change replaces, or `count`. A full history first gives up the older role of a writer, since only
 * its last change can be in flight. The newest entry stays, so that each role's changes can be seen. */
static uint32_t entry_to_replace(const struct paxos_history *history, struct paxos_change change)
{
    for (uint32_t i = 0; i < history->count; i++)
        if (history->changes[i].writer == change.writer)
            return i;
    if (history->count < PAXOS_WRITERS_MAX)
        return history->count;
    for (uint32_t i = PAXOS_WRITERS_MAX - 1; i > 0; i--)
        for (uint32_t newer = 0; newer < i; newer++)
            if (is_same_writer(history->changes[i], history->changes[newer]) ||
                is_same_writer(history->changes[i], change))
                return i;
    return PAXOS_WRITERS_MAX - 1;
}

struct paxos_history paxos_history_extend(const struct paxos_history *history, struct paxos_change change)
{
    struct paxos_history next = {.version = history->version + 1, .count = 1, .changes = {change}};
    const uint32_t replaced = entry_to_replace(history, change);
    for (uint32_t i = 0; i < history->count; i++)
        if (i != replaced)
            next.changes[next.count++] = history->changes[i];
    return next;
}

bool paxos_same_value(const struct paxos_history *a, const struct paxos_history *b)
{
    return a->changes[0].operation == b->changes[0].operation;
}

enum paxos_decision paxos_decide(const struct paxos_history *current, const struct paxos_history *expected,
                                 struct paxos_change change, bool proposed)
{
    if (paxos_same_value(current, expected))
        return PAXOS_PROPOSE;
    if (!proposed)
        return PAXOS_CONFLICT;
    for (uint32_t i = 0; i < current->count; i++)
        if (is_same_writer(current->changes[i], change))
            return current->changes[i].operation == change.operation ? PAXOS_APPLIED : PAXOS_CONFLICT;
    bool purged = current->version <= expected->version;
    bool displaced = current->count == PAXOS_WRITERS_MAX && current->version - expected->version > PAXOS_WRITERS_MAX;
    return purged || displaced ? PAXOS_UNKNOWN : PAXOS_CONFLICT;
}
