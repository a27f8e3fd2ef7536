/* What a snapshot says of each row; its hash is made of the same. */
#include <wire/wire.h>

#include "snapshot.h"
#include "state.h"

#define INLINE static inline __attribute__((always_inline))

static void put_text(struct wire_writer *w, const void *at, uint32_t bytes)
{
    wire_put_u16(w, (uint16_t)bytes);
    wire_put_bytes(w, at, bytes);
}

/* The last field of a row, and absent unless an account holds it. */
static void put_user(struct wire_writer *w, uint32_t user)
{
    if (user)
        wire_put_u16(w, (uint16_t)user);
}

INLINE void put_head(const void *row, struct wire_writer *w)
{
    const struct tables *t = row;
    wire_put_u32(w, SNAPSHOT_MAGIC);
    wire_put_u32(w, TABLES_SNAPSHOT_VERSION);
    wire_put_id(w, t->cluster_id);
    wire_put_u32(w, t->epoch);
    wire_put_u64(w, t->index);
    wire_put_u64(w, t->term);
    wire_put_u64(w, t->now_ns);
    wire_put_u64(w, t->next_job);
    wire_put_u64(w, t->next_sequence);
    wire_put_u32(w, t->level);
    wire_put_u64(w, t->room);
    wire_put_u64(w, t->cluster_key.id);
    wire_put_u64(w, t->cluster_key.next_id);
    wire_put_u64(w, t->cluster_key.ready.words[0]);
    wire_put_u64(w, t->cluster_key.leaked);
    wire_put_u64(w, t->cluster_key.changes);
    if (t->cluster_key.next_id && !node_set_fits_mask(&t->cluster_key.ready))
        wire_put_bytes(w, &t->cluster_key.ready.words[1], sizeof(t->cluster_key.ready) - sizeof(uint64_t));
}

INLINE void put_node(const void *row, struct wire_writer *w)
{
    const struct tables_node *node = row;
    wire_put_u32(w, node->number);
    wire_put_u32(w, node->durable);
    wire_put_u32(w, node->cpus);
    wire_put_u32(w, node->live);
    wire_put_u32(w, node->wish);
    wire_put_u32(w, node->level);
    wire_put_id(w, node->node_id);
    wire_put_id(w, node->log_id);
    wire_put_id(w, node->boot_id);
    wire_put_u64(w, node->log_index);
    wire_put_u64(w, node->log_term);
    wire_put_u64(w, node->renewed_ns);
    wire_put_u64(w, node->renewal);
    wire_put_u64(w, node->sequence_floor);
    wire_put_bytes(w, node->sequence_bits, sizeof(node->sequence_bits));
    wire_put_id(w, node->log_key.low);
    wire_put_id(w, node->log_key.high);
    wire_put_u64(w, node->log_key.cluster_key);
    wire_put_bytes(w, node->name, sizeof(node->name));
    if (!node->asked_name[0])
        return;
    wire_put_bytes(w, node->asked_name, sizeof(node->asked_name));
    wire_put_u32(w, node->renamed);
}

static void put_session(const void *row, struct wire_writer *w)
{
    const struct session *s = row;
    wire_put_u64(w, s->session);
    wire_put_u64(w, s->process_id);
    wire_put_u64(w, s->sequence);
    wire_put_u64(w, s->last_number);
    wire_put_u64(w, s->last_value);
    wire_put_u32(w, s->last_err);
    wire_put_u32(w, s->node);
    put_user(w, s->user);
}

static void put_key(const void *row, struct wire_writer *w)
{
    const struct key *key = row;
    wire_put_u64(w, key->revision);
    wire_put_u64(w, key->session);
    put_text(w, key->by_name.name, key->by_name.name_bytes);
    put_text(w, key->value, key->value_bytes);
    put_user(w, key->user);
}

static void put_name(const void *row, struct wire_writer *w)
{
    const struct name *name = row;
    wire_put_u64(w, name->process_id);
    wire_put_u64(w, name->export_id);
    wire_put_u32(w, name->node);
    put_text(w, name->by_name.name, name->by_name.name_bytes);
    put_user(w, name->user);
}

static void put_lock(const void *row, struct wire_writer *w)
{
    const struct lock *lock = row;
    wire_put_u64(w, lock->fence);
    wire_put_u64(w, lock->created);
    wire_put_u64(w, lock->delay_ns);
    wire_put_u64(w, lock->delayed_until_ns);
    wire_put_u32(w, lock->mode);
    wire_put_u32(w, lock->permits);
    put_text(w, lock->by_name.name, lock->by_name.name_bytes);
    put_user(w, lock->user);
}

static void put_request(const void *row, struct wire_writer *w)
{
    const struct request *r = row;
    wire_put_u64(w, r->ticket);
    wire_put_u64(w, r->fence);
    wire_put_u64(w, r->process_id);
    wire_put_u32(w, r->node);
    wire_put_u32(w, r->mode);
    wire_put_u64(w, r->delay_ns);
    wire_put_u64(w, r->sequence);
    wire_put_u64(w, r->under);
    put_text(w, r->value, r->value_bytes);
    put_text(w, r->lock->by_name.name, r->lock->by_name.name_bytes);
    put_user(w, r->user);
}

static void put_job(const void *row, struct wire_writer *w)
{
    const struct tables_job *job = &((const struct job *)row)->row;
    wire_put_u64(w, job->job);
    wire_put_u32(w, job->count);
    wire_put_u32(w, job->killed);
    wire_put_u32(w, job->origin_node);
    put_text(w, job->command, job->command_bytes);
    wire_put_u32(w, job->classes);
    put_text(w, job->prefix, job->prefix_bytes);
}

static void put_instance(const void *row, struct wire_writer *w)
{
    const struct tables_instance *i = row;
    wire_put_u32(w, i->state);
    wire_put_u32(w, i->node);
    wire_put_u32(w, i->cause);
    wire_put_u32(w, i->code);
    wire_put_id(w, i->boot);
    wire_put_u64(w, i->process_id);
    wire_put_u64(w, i->fence);
    wire_put_u64(w, i->stop);
    wire_put_bytes(w, i->why, sizeof(i->why));
}

static void put_segment(const void *row, struct wire_writer *w)
{
    const struct segment *s = row;
    wire_put_u64(w, s->id);
    put_text(w, s + 1, s->bytes);
    put_user(w, s->user);
}

static void put_settings(const void *row, struct wire_writer *w)
{
    const struct settings *s = row;
    wire_put_u64(w, s->fence_offset);
    wire_put_u64(w, s->lease_ns);
    wire_put_u64(w, s->lease_grace_ns);
}

static void put_end(const void *row, struct wire_writer *w)
{
    wire_put_u64(w, *(const uint64_t *)row);
}

INLINE size_t write_part(enum snapshot_part part, const void *row, uint8_t to[TABLES_RECORD_MAX])
{
    static void (*const puts[PART_DONE])(const void *row, struct wire_writer *w) = {
        [PART_HEAD] = put_head,       [PART_NODE] = put_node,       [PART_SESSION] = put_session,
        [PART_KEY] = put_key,         [PART_NAME] = put_name,       [PART_LOCK] = put_lock,
        [PART_REQUEST] = put_request, [PART_JOB] = put_job,         [PART_INSTANCE] = put_instance,
        [PART_END] = put_end,         [PART_SEGMENT] = put_segment, [PART_SETTINGS] = put_settings};
    struct wire_writer w = wire_writer(to, TABLES_RECORD_MAX), length = wire_writer(to, 4);
    wire_put_u32(&w, 0);
    wire_put_u8(&w, (uint8_t)part);
    puts[part](row, &w);
    ASSERT(!w.failed);
    wire_put_u32(&length, (uint32_t)w.used - 4);
    return w.used;
}

/* Every entry hashes the head and a node. With a constant part, the compiler checks their bounds. */
size_t record_write(enum snapshot_part part, const void *row, uint8_t to[TABLES_RECORD_MAX])
{
    if (part == PART_HEAD)
        return write_part(PART_HEAD, row, to);
    return part == PART_NODE ? write_part(PART_NODE, row, to) : write_part(part, row, to);
}
