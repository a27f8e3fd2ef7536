/* Sums the inodes of this store by payer and by group, in memory. files/accounts/usage.c adds up the stores.
 *
 * 1. There is no ledger until somebody asks. The store then counts its registers in the order of their ids, between
 *    requests. A change to a register that was counted moves the sums.
 * 2. The sums are kept apart by the inode's first replica, so they hold for one set of current members.
 * 3. The ledger is dropped when the members change, or when records may have been lost or become unreadable. */
#include "peers/roster.h"
#include "store/upkeep.h"

#define RECENT_SLOTS  512u
#define RECOUNT_DELAY (600 * NS_PER_S) /* after a count that met an unreadable value */

struct sum {
    uint64_t first_replica;
    struct charge charge;
};

/* Spares a change the reading of the old value. */
struct recent {
    uint64_t id;
    struct ledger_item item;
};

struct ledger {
    struct members members;
    uint32_t doubts_raised;
    uint64_t counted; /* the ids up to this one */
    uint64_t step_at, expires_at;
    struct array sums; /* by user, then by first replica */
    struct recent recent[RECENT_SLOTS];
};

void charges_add(struct array *charges, struct charge more)
{
    struct charge *all = charges->at;
    size_t at = charges->bytes / sizeof more;
    while (at && all[at - 1].user > more.user)
        at--;
    if (at && all[at - 1].user == more.user) {
        for (uint32_t i = 0; i < QUOTA_RESOURCES; i++)
            all[at - 1].amounts[i] += more.amounts[i];
        return;
    }
    array_insert(charges, at * sizeof more, SLICE_OF(more));
    charges->bytes = smaller(charges->bytes, CHARGES_MAX * sizeof more);
}

void ledger_drop(struct store *s)
{
    if (s->ledger)
        array_free(&s->ledger->sums);
    release(s->ledger);
    s->ledger = NULL;
}

static struct ledger *valid_ledger(struct store *s)
{
    const struct ledger *l = s->ledger;
    if (l && (l->doubts_raised != s->doubts_raised || !members_equal(&l->members, &s->fs->roster->current)))
        ledger_drop(s);
    return s->ledger;
}

/* 0 unless this store is the first or the second. */
static uint64_t first_replica(const struct store *s, uint64_t id)
{
    const struct placement p = roster_place(s->fs->roster, id);
    const bool counts = p.replicas[0].store == s->id || (p.config.current & 2 && p.replicas[1].store == s->id);
    return counts && id > RENAME_REGISTER ? p.replicas[0].store : 0;
}

/* Blocks. False if the value is unreadable. */
static bool read_item(struct store *s, uint64_t id, struct ledger_item *item)
{
    struct slice value;
    struct buffer *record;
    const bool is_readable = acceptor_peek(s, id, &record, &value);
    *item = s->fs->upkeep->item_of_value(value);
    buffer_drop(record);
    return is_readable;
}

static size_t position_of(const struct array *sums, uint32_t user, uint64_t first)
{
    const struct sum *all = sums->at;
    size_t low = 0, high = sums->bytes / sizeof *all;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        const bool is_before =
            all[middle].charge.user == user ? all[middle].first_replica < first : all[middle].charge.user < user;
        if (is_before)
            low = middle + 1;
        else
            high = middle;
    }
    return low * sizeof *all;
}

static void add_to_sum(struct ledger *l, uint64_t first, struct charge charge, int64_t sign)
{
    const size_t at = position_of(&l->sums, charge.user, first);
    const struct sum empty = {first, {.user = charge.user}};
    struct sum *sum = at < l->sums.bytes ? (struct sum *)((char *)l->sums.at + at) : NULL;
    if (!sum || sum->charge.user != charge.user || sum->first_replica != first)
        sum = array_insert(&l->sums, at, SLICE_OF(empty));
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++)
        sum->charge.amounts[i] += sign * charge.amounts[i];
}

static void book(struct ledger *l, uint64_t first, struct ledger_item item, int64_t sign)
{
    add_to_sum(l, first, item.charge, sign);
    item.charge.user = item.group;
    if (id_is_group(item.group))
        add_to_sum(l, first, item.charge, sign);
}

static struct recent *recent_slot(struct ledger *l, uint64_t id)
{
    return &l->recent[checksum(SLICE_OF(id), 0) % RECENT_SLOTS];
}

uint64_t ledger_prepare(struct store *s, uint64_t id, bool exists)
{
    struct ledger *l = valid_ledger(s);
    const uint64_t first = l && id <= l->counted ? first_replica(s, id) : 0;
    struct recent *old = first ? recent_slot(l, id) : NULL;
    if (!old || old->id == id)
        return first;
    *old = (struct recent){.id = id};
    if (!exists || read_item(s, id, &old->item))
        return first;
    ledger_drop(s);
    return 0;
}

void ledger_change(struct store *s, uint64_t id, uint64_t first, struct slice value)
{
    if (!first)
        return;
    struct recent *known = recent_slot(s->ledger, id);
    ASSERT(known->id == id);
    book(s->ledger, first, known->item, -1);
    known->item = s->fs->upkeep->item_of_value(value);
    book(s->ledger, first, known->item, 1);
}

uint64_t ledger_due_at(const struct store *s)
{
    return s->ledger && s->ledger->counted != UINT64_MAX ? s->ledger->step_at : DEADLINE_NEVER;
}

/* It takes at most half of the store's time. */
void ledger_count_some(struct store *s)
{
    if (ledger_due_at(s) == DEADLINE_NEVER || host_now() < ledger_due_at(s) || !valid_ledger(s))
        return;
    struct ledger *l = s->ledger;
    struct array rows = {0};
    const uint64_t started = host_now();
    s->format->list(s, (struct selection){l->counted, 0, UINT64_MAX, SCAN_BATCH, TABLE_REGISTERS, false}, &rows);
    EACH (const struct listed, row, rows) {
        const uint64_t first = first_replica(s, row->id);
        struct ledger_item item;
        if (first && read_item(s, row->id, &item))
            book(l, first, item, 1);
        else if (first)
            l->expires_at = host_now() + RECOUNT_DELAY;
        l->counted = row->id;
    }
    if (rows.bytes < SCAN_BATCH * sizeof(struct listed))
        l->counted = UINT64_MAX;
    l->step_at = host_now() + larger(host_now() - started, NS_PER_MS);
    array_free(&rows);
}

static void begin_count(struct store *s)
{
    ledger_drop(s);
    s->ledger = allocate(sizeof *s->ledger);
    s->ledger->members = s->fs->roster->current;
    s->ledger->doubts_raised = s->doubts_raised;
    s->ledger->expires_at = DEADLINE_NEVER;
}

err_t ledger_serve(struct store *s, struct slice body, struct buffer **reply)
{
    struct user_range users;
    struct array charges = {0};
    if (!slice_get(body, &users, sizeof users))
        return E_BAD_MESSAGE;
    if (doubt_overlaps(s, (struct doubt){TABLE_REGISTERS, 0, UINT64_MAX}))
        return E_BUSY;
    if (!valid_ledger(s))
        begin_count(s);
    const struct ledger *l = s->ledger;
    if (l->counted != UINT64_MAX)
        return E_AGAIN;
    const struct slice absent = slice_from(body, sizeof users);
    const struct slice sums = slice_from(array_slice(&l->sums), position_of(&l->sums, users.first, 0));
    EACH (const struct sum, sum, sums) {
        if (sum->charge.user > users.last)
            break;
        if (sum->charge.amounts[QUOTA_FILES] > 0 &&
            (sum->first_replica == s->id || ids_contain(absent, sum->first_replica)))
            charges_add(&charges, sum->charge);
    }
    *reply = buffer_join(array_slice(&charges), NO_BYTES);
    array_free(&charges);
    if (host_now() >= l->expires_at)
        begin_count(s);
    return E_OK;
}
