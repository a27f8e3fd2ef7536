/* Stores large specifications. Their items are cut into parts, each of which is a record. The specification's own
 * record then holds a *list*:
 *
 *     list    u8 LIST_VERSION, u32 bytes of items, a u16 number for each part, the encoded fields
 *     part    u8 RECORD_VERSION, u64 job, PART_BYTES of items or the rest
 *
 *   - Parts are committed before their list, and erased after it. So the commit of the list is the atomic change.
 *   - A part that no list names was left by a failed commit or a lost scheduler. The next load erases it.
 *   - Versions of one job share equal parts. A hold rewrites only the list, and settings of ranks only the last parts.
 *   - Only verdicts change a part in place, so that they need no space in full tables.
 *   - Large specifications have a capacity of their own, so they cannot keep small jobs out of the queue.
 *   - An owner other than the admin may take half of that capacity. */
#include "stored.h"

#define LIST_VERSION    2u /* a small specification starts with 1 */
#define PART_BYTES      3400u
#define PART_HEAD_BYTES 9u
#define PARTS_MAX       8192u

#define CAPACITY_MIN    (4u << 20)
#define CAPACITY_MAX    (16u << 20)
#define MEMORY_FRACTION 64u /* of the smallest node, whose tables may take an eighth */
#define OWNER_FRACTION  2u

static_assert(CAPACITY_MIN / OWNER_FRACTION >= SCHED_LARGE_ITEMS_MAX, "the largest job fits a share");
static_assert(PART_HEAD_BYTES + PART_BYTES + HEAD_BYTES + 2 * SCHED_RECORD_BYTES <= SCHED_BATCH_BYTES, "a part fits");
static_assert(CAPACITY_MAX + 2 * SCHED_LARGE_SPEC_MAX < PARTS_MAX * PART_BYTES, "a replacement finds numbers");

struct sched_part {
    uint8_t *loaded; /* its value, until all records are loaded */
    uint16_t loaded_bytes, users;
    bool is_stored;
};

static uint32_t count_for(uint32_t items_bytes)
{
    return (items_bytes + PART_BYTES - 1) / PART_BYTES;
}

static uint32_t bytes_of(uint32_t items_bytes, uint32_t i)
{
    const uint32_t rest = items_bytes - i * PART_BYTES;
    return rest < PART_BYTES ? rest : PART_BYTES;
}

static const char *content_of(const struct sched_version *version, uint32_t i)
{
    return version->spec.items + (size_t)i * PART_BYTES;
}

/* ---- capacity ---- */

static uint32_t capacity_of(const struct sched *s)
{
    uint64_t bytes = CAPACITY_MAX;
    EACH_INDEX_OF (i, &s->known) {
        const struct sched_node *node = &s->nodes[i];
        if (node->node && node->memory_bytes && node->memory_bytes / MEMORY_FRACTION < bytes)
            bytes = node->memory_bytes / MEMORY_FRACTION;
    }
    return bytes > CAPACITY_MIN ? (uint32_t)bytes : CAPACITY_MIN;
}

bool parts_are_crowded(const struct sched *s)
{
    return s->large_bytes && s->large_bytes + SCHED_LARGE_SPEC_MAX > capacity_of(s);
}

static uint32_t stored_bytes(const struct sched_version *version)
{
    return version && version->large ? version->large->count * PART_BYTES : 0;
}

/* Jobs that the history has do not count, since they leave when space runs low. */
static uint32_t bytes_of_owner(const struct sched *s, uint32_t user)
{
    uint32_t bytes = 0;
    for (uint32_t i = 0; i < s->job_count; i++) {
        const struct sched_job *job = s->jobs[i];
        if (job->archived || cluster_user(job->spec.classes) != user)
            continue;
        bytes += stored_bytes(job->current) + stored_bytes(job->previous);
        for (const struct sched_kept *kept = job->kept; kept; kept = kept->next)
            bytes += stored_bytes(kept->version);
    }
    return bytes;
}

static bool fits_share(const struct sched *s, uint32_t user, uint32_t added, char refusal[JOB_TEXT_MAX + 1])
{
    if (user == OWNER_ADMIN || !added)
        return true;
    const uint32_t share = count_for(capacity_of(s) / OWNER_FRACTION) * PART_BYTES, used = bytes_of_owner(s, user);
    if (used + added <= share)
        return true;
    REFUSE(refusal,
           "the account's share for large jobs is full: its jobs take %u of %u KiB, and this one needs %u KiB more; "
           "wait until one has finished",
           used >> 10, share >> 10, added >> 10);
    share_refused(s, user, "the space for large jobs");
    return false;
}

bool parts_allow_retry(const struct sched *s, const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1])
{
    return !job->archived || fits_share(s, cluster_user(job->spec.classes), stored_bytes(job->current), refusal);
}

bool spec_can_be_stored(const struct sched *s, const struct sched_spec *spec, const struct sched_version *replaced,
                        char refusal[JOB_TEXT_MAX + 1])
{
    if (sched_spec_is_small(spec))
        return true;
    if (!sched_spec_fits(spec, refusal))
        return false;
    const uint32_t needed = count_for(spec->items_bytes) * PART_BYTES;
    const uint32_t freed = stored_bytes(replaced);
    if (needed <= freed)
        return true;
    if (!fits_share(s, cluster_user(spec->classes), needed - freed, refusal))
        return false;
    if (s->large_bytes - freed + needed <= capacity_of(s))
        return true;
    REFUSE(refusal,
           "the queue is full of large jobs: they take %u of %u KiB, and this one needs %u KiB; wait until one has "
           "finished",
           s->large_bytes >> 10, capacity_of(s) >> 10, needed >> 10);
    return false;
}

/* ---- which versions use a part ---- */

static bool make_table(struct sched *s)
{
    if (!s->parts)
        s->parts = state_allocate(s, PARTS_MAX * sizeof *s->parts);
    return s->parts;
}

static void use(struct sched *s, struct sched_large *large, uint32_t i, uint16_t number)
{
    ASSERT(!large->parts[i] && s->parts[number].is_stored);
    large->parts[i] = number;
    s->parts[number].users++;
}

bool parts_attach(struct sched *s, struct sched_version *version)
{
    const uint32_t count = count_for(version->spec.items_bytes);
    struct sched_large *large = make_table(s) ? state_allocate(s, sizeof *large + count * sizeof *large->parts) : NULL;
    if (!large)
        return false;
    large->serial = ++s->last_serial;
    large->count = count;
    sched_spec_index(&version->spec, &large->index);
    version->large = large;
    s->large_bytes += count * PART_BYTES;
    return true;
}

void parts_detach(struct sched *s, struct sched_version *version)
{
    struct sched_large *large = version->large;
    for (uint32_t i = 0; i < large->count; i++)
        if (large->parts[i] && !--s->parts[large->parts[i]].users)
            s->has_unused_parts = true;
    s->large_bytes -= large->count * PART_BYTES;
    s->host.release(large);
}

void parts_share(struct sched *s, struct sched_version *version, const struct sched_version *other)
{
    if (!version->large || !other->large)
        return;
    for (uint32_t i = 0; i < version->large->count && i < other->large->count; i++) {
        const uint32_t bytes = bytes_of(version->spec.items_bytes, i);
        if (other->large->parts[i] && bytes == bytes_of(other->spec.items_bytes, i) &&
            memcmp(content_of(version, i), content_of(other, i), bytes) == 0)
            use(s, version->large, i, other->large->parts[i]);
    }
}

static void drop_loaded(struct sched *s, struct sched_part *part)
{
    if (part->loaded)
        s->host.release(part->loaded);
    part->loaded = NULL;
}

void parts_collect(struct sched *s)
{
    for (uint32_t number = 1; s->has_unused_parts && number < PARTS_MAX; number++) {
        struct sched_part *part = &s->parts[number];
        drop_loaded(s, part);
        if (part->is_stored && !part->users) {
            store_policy(s, 'i', number, "", 0);
            part->is_stored = false;
        }
    }
    s->has_unused_parts = false;
}

void parts_free(struct sched *s)
{
    if (!s->parts)
        return;
    for (uint32_t number = 1; number < PARTS_MAX; number++)
        drop_loaded(s, &s->parts[number]);
    s->host.release(s->parts);
}

/* ---- writing ---- */

static void store_part(struct sched *s, uint64_t job, const struct sched_version *version, uint32_t i)
{
    uint8_t value[PART_HEAD_BYTES + PART_BYTES];
    struct wire_writer w = wire_writer(value, sizeof value);
    wire_put_u8(&w, RECORD_VERSION);
    wire_put_u64(&w, job);
    wire_put_bytes(&w, content_of(version, i), bytes_of(version->spec.items_bytes, i));
    store_policy(s, 'i', version->large->parts[i], value, (uint32_t)w.used);
}

uint32_t parts_store(struct sched *s, uint64_t job, const struct sched_version *version, uint8_t list[JOB_SPEC_MAX])
{
    struct sched_large *large = version->large;
    struct wire_writer w = wire_writer(list, JOB_SPEC_MAX);
    uint16_t unused = 1;
    wire_put_u8(&w, LIST_VERSION);
    wire_put_u32(&w, version->spec.items_bytes);
    for (uint32_t i = 0; i < large->count; i++) {
        if (!large->parts[i]) {
            while (unused < PARTS_MAX && s->parts[unused].is_stored)
                unused++;
            ASSERT(unused < PARTS_MAX);
            s->parts[unused].is_stored = true;
            use(s, large, i, unused);
            store_part(s, job, version, i);
        }
        wire_put_u16(&w, large->parts[i]);
    }
    wire_put_bytes(&w, version->encoded, version->bytes - version->spec.items_bytes);
    ASSERT(!w.failed);
    return (uint32_t)w.used;
}

void parts_overwrite(struct sched *s, struct sched_job *job, const char *item, const char *text)
{
    struct sched_version *version = job->current;
    uint8_t *items = version->encoded + (version->bytes - version->spec.items_bytes);
    ASSERT(version->large && strlen(item) == strlen(text));
    for (uint32_t at = (uint32_t)(item - version->spec.items); *text;) {
        const uint32_t i = at / PART_BYTES;
        bool differs = false;
        for (; *text && at / PART_BYTES == i; at++, text++) {
            differs |= items[at] != (uint8_t)*text;
            items[at] = (uint8_t)*text;
        }
        if (differs)
            store_part(s, job->id, version, i);
    }
}

/* ---- loading ---- */

bool part_load(struct sched *s, uint64_t number, const void *value, uint32_t bytes)
{
    if (number >= PARTS_MAX || bytes <= PART_HEAD_BYTES || bytes > PART_HEAD_BYTES + PART_BYTES || !make_table(s))
        return false;
    struct sched_part *part = &s->parts[number];
    if (part->is_stored)
        return false;
    part->loaded = state_allocate(s, bytes);
    if (!part->loaded)
        return false;
    memcpy(part->loaded, value, bytes);
    part->loaded_bytes = (uint16_t)bytes;
    part->is_stored = s->has_unused_parts = true;
    return true;
}

/* The number of a lost part may have gone to another job. */
static bool read_parts(const struct sched *s, uint64_t job, struct wire_reader numbers, uint8_t *to,
                       uint32_t items_bytes)
{
    for (uint32_t i = 0; i < count_for(items_bytes); i++) {
        const uint16_t number = wire_get_u16(&numbers);
        if (number >= PARTS_MAX || !s->parts[number].loaded)
            return false;
        struct wire_reader r = wire_reader(s->parts[number].loaded, s->parts[number].loaded_bytes);
        if (wire_get_u8(&r) != RECORD_VERSION || wire_get_u64(&r) != job || wire_left(&r) != bytes_of(items_bytes, i))
            return false;
        wire_get_bytes(&r, to + (size_t)i * PART_BYTES, wire_left(&r));
    }
    return true;
}

struct sched_version *parts_load_version(struct sched *s, uint64_t job, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    if (!s->parts || wire_get_u8(&r) != LIST_VERSION)
        return NULL;
    const uint32_t items_bytes = wire_get_u32(&r);
    struct wire_reader numbers = r;
    if (items_bytes > SCHED_LARGE_ITEMS_MAX || !wire_take(&r, count_for(items_bytes) * sizeof(uint16_t)))
        return NULL;
    const uint32_t fields_bytes = (uint32_t)wire_left(&r);
    struct sched_version *version = state_allocate(s, sizeof *version + fields_bytes + items_bytes);
    if (!version)
        return NULL;
    version->bytes = fields_bytes + items_bytes;
    wire_get_bytes(&r, version->encoded, fields_bytes);
    if (!read_parts(s, job, numbers, version->encoded + fields_bytes, items_bytes)) {
        s->host.release(version);
        return NULL;
    }
    version = version_decode(s, version);
    if (!version || !version->large || version->spec.items_bytes != items_bytes) {
        version_free(s, version);
        return NULL;
    }
    for (uint32_t i = 0; i < version->large->count; i++)
        use(s, version->large, i, wire_get_u16(&numbers));
    return version;
}
