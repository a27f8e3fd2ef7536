/* The scheduler's reads and writes of the kernel's replicated tables. */
#include <abi/transaction.h>
#include <base/assert.h>
#include <jobs/nodes.h>

#include "scheduler.h"

static_assert(SCHED_BATCH_RECORDS + 1 <= TXN_STEPS_MAX && SCHED_BATCH_BYTES + SCHED_RECORD_BYTES <= TXN_BYTES_MAX &&
                  sizeof(struct txn_step) + SCHED_KEY_MAX + 7 <= SCHED_RECORD_BYTES,
              "a batch and the fence check fit one transaction");

static struct node_set heard, leaving;
static bool has_registrations; /* of all nodes, since the state was loaded */

static uint32_t put_step(uint8_t *to, struct txn_step step, const char *name, const void *value)
{
    step.name_bytes = (uint16_t)strlen(name);
    uint32_t padded = ((uint32_t)sizeof step + step.name_bytes + step.value_bytes + 7) & ~7u;
    memset(to + padded - 8, 0, 8);
    memcpy(to, &step, sizeof step);
    memcpy(to + sizeof step, name, step.name_bytes);
    memcpy(to + sizeof step + step.name_bytes, value, step.value_bytes);
    return padded;
}

err_t tables_commit(void *fence, const struct sched_record *records, uint32_t count)
{
    uint8_t steps[TXN_BYTES_MAX];
    struct txn_step check = {.section = TXN_IF, .kind = TXN_FENCE, .number = *(uint64_t *)fence};
    uint32_t used = put_step(steps, check, SCHEDULER_ELECTION, ""), held = 0;
    uint64_t revision;
    err_t err;
    ASSERT(change_is_open());
    ASSERT(count && count <= SCHED_BATCH_RECORDS && strcmp(records[count - 1].key, SCHED_HEAD_KEY) == 0);
    for (const struct sched_record *r = records; r < records + count; r++) {
        struct txn_step step = {
            .section = TXN_THEN, .kind = r->bytes ? TXN_PUT : TXN_DELETE, .value_bytes = (uint16_t)r->bytes};
        used += put_step(steps + used, step, r->key, r->value);
    }
    for (;;) {
        err = cluster_txn(job_server.cluster, DEADLINE_NEVER, steps, used, &revision, &held);
        if (err != E_NOT_DELIVERED)
            break;
        pause_ms(RETRY_MS);
    }
    if (!err && !held)
        server_restart("another scheduler has been elected");
    if (!err)
        listeners_tell(&sched->batch.changed_nodes);
    return err;
}

void tables_each_record(const char *prefix, void (*visit)(const char *key, const void *value, uint32_t bytes))
{
    char key[CLUSTER_RECORDS_AFTER_MAX + 1] = "";
    uint8_t rows[CLUSTER_RECORDS_ROWS_MAX];
    uint16_t lengths[2];
    uint32_t bytes;
    do {
        while (cluster_records(job_server.cluster, DEADLINE_NEVER, prefix, key, rows, sizeof rows, &bytes))
            pause_ms(RETRY_MS);
        for (const uint8_t *at = rows; at < rows + bytes; at += lengths[0] + lengths[1]) {
            memcpy(lengths, at, sizeof lengths);
            at += sizeof lengths;
            memcpy(key, at, lengths[0]);
            key[lengths[0]] = 0;
            visit(key, at + lengths[0], lengths[1]);
        }
    } while (bytes);
}

static void load_record(const char *key, const void *value, uint32_t bytes)
{
    err_t err = sched_load(sched, key, value, bytes);
    if (err == E_CORRUPT)
        os_log_warning("jobs: ignoring the key %s, which is malformed or belongs to no readable job", key);
    else if (err)
        server_restart("out of memory");
}

static void halt(const char *key, const void *value, uint32_t bytes)
{
    sched_halt(sched, key);
}

void tables_load(void)
{
    sched_clear(sched);
    has_registrations = false;
    tables_each_record(SCHED_KEY_PREFIX, load_record);
    sched_loaded(sched);
    tables_each_record(SCHED_HALT_PREFIX, halt);
}

static void note_member(const struct cluster_node *member, void *absent)
{
    struct sched_node *node = sched_add_node(sched, member->node);
    if (!node) /* the change fails, and the state is loaded again */
        return;
    node_set_remove(absent, member->node);
    nodes_describe(member, &node->row);
    if (node->up)
        node_set_add(&heard, member->node);
    node->up &= sched->fences[member->node - 1] != 0 && !node_set_has(&leaving, member->node);
}

void tables_read_members(void)
{
    struct node_set absent = sched->known;
    sched->level = format_level();
    heard = (struct node_set){0};
    while (nodes_each(job_server.cluster, note_member, &absent))
        pause_ms(RETRY_MS);
    EACH_INDEX_OF (i, &absent)
        nodes_describe(&(struct cluster_node){0}, &sched->nodes[i].row);
}

static void read_registration(uint32_t node)
{
    struct registration registration;
    uint64_t fence;
    while (registration_read(job_server.cluster, DEADLINE_NEVER, node, &fence, &registration))
        pause_ms(RETRY_MS);
    (registration.leaving ? node_set_add : node_set_remove)(&leaving, node);
    sched->cpu_features[node - 1] = registration.cpu_features;
    sched->nodes[node - 1].scratch = registration.scratch;
    sched_register(sched, node, fence, registration.memory_bytes, registration.cpus);
}

/* Removing a node ends its registration at once, while it may be isolated and rely on its lease. The lock service
 * grants the name again only after that lease. */
static void outwait_lease(uint32_t node)
{
    char name[SCHED_KEY_MAX];
    uint64_t fence;
    snprintf(name, sizeof name, REGISTRATION_FORMAT, node);
    for (handle_t held; !sched_is_member(sched, node); tables_read_members()) {
        if (!cluster_lock(job_server.cluster, DEADLINE_NEVER, CLUSTER_ELECTION, 1, 0, 0, 0, name, "", 0, &fence,
                          &held)) {
            os_handle_close(held);
            return;
        }
        pause_ms(RETRY_MS);
    }
}

bool tables_read_registrations(void)
{
    struct node_set changed;
    const bool reads_all = !registrations_take_changed(&changed) || !has_registrations;
    bool complete = true;
    tables_read_members();
    EACH_NODE_OF (node, &sched->known)
        if ((reads_all || node_set_has(&changed, node)) && (sched_is_member(sched, node) || sched->fences[node - 1]))
            read_registration(node);
    has_registrations = true;
    tables_read_members();
    EACH_INDEX_OF (i, &sched->known) {
        if (!sched->fences[i] && sched->on_node[i])
            outwait_lease(i + 1);
        complete &= !node_set_has(&heard, i + 1) || sched->fences[i];
    }
    return complete;
}
