/* The kernel's cluster service, for a cluster in which only node 1 has servers. The keys outlive a boot. */
#include "machine.h"

#include <abi/transaction.h>
#include <jobs/registration.h>
#include <os/fence.h>
#include <os/nodes.h>
#include <shoal/cluster.h>
#include <sys/mman.h>

#define KEYS_MAX     32768u
#define REGISTRATION SCHED_KEY_PREFIX "node/1"

struct key {
    char name[SCHED_KEY_MAX];
    const uint8_t *value;
    uint16_t bytes;
};

static struct tables {
    struct cluster cluster;
    uint64_t last_fence;
    struct key keys[KEYS_MAX]; /* sorted */
    size_t used;
    uint8_t values[64u << 20]; /* only grows */
} *tables;

struct cluster *cluster;
static uint64_t revisions[CLUSTER_WATCH_ELECTIONS + 1]; /* only changes of watched names count */
static struct key last_changes[CLUSTER_WATCH_ELECTIONS + 1];
static uint64_t other_fences[CLUSTER_NODES_MAX + 1];
static uint8_t registration[CLUSTER_ELECTED_VALUE_MAX];
static handle_t offered;

void cluster_boot(bool is_new)
{
    if (!tables)
        tables = mmap(NULL, sizeof *tables, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(tables != MAP_FAILED);
    cluster = &tables->cluster;
    *cluster = (struct cluster){.level = is_new ? LEVEL_PREVIOUS_RELEASE : cluster->level,
                                .keys_max = KEYS_MAX,
                                .key_count = is_new ? 0 : cluster->key_count,
                                .awaits_finalize = !is_new && cluster->awaits_finalize};
    if (is_new)
        tables->used = 0;
}

static void note_change(enum cluster_watched watched)
{
    revisions[watched]++;
    wake(&revisions[watched]);
}

/* ---- keys ---- */

static struct key *first_from(const char *name)
{
    uint32_t low = 0;
    for (uint32_t high = cluster->key_count; low < high;) {
        const uint32_t middle = (low + high) / 2;
        if (strcmp(tables->keys[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return &tables->keys[low];
}

static bool has_prefix(const struct key *key, const char *prefix)
{
    return key < tables->keys + cluster->key_count && strncmp(key->name, prefix, strlen(prefix)) == 0;
}

const char *key_find(const char *prefix)
{
    return has_prefix(first_from(prefix), prefix) ? first_from(prefix)->name : NULL;
}

static bool exists(const char *name)
{
    return key_find(name) && strcmp(key_find(name), name) == 0;
}

/* NULL deletes it. */
void key_put(const char *name, const void *value, uint32_t bytes)
{
    struct key fresh = {.value = tables->values + tables->used, .bytes = (uint16_t)bytes}, *key = first_from(name);
    snprintf(fresh.name, sizeof fresh.name, "%s", name);
    const bool existed = exists(name), stays = value;
    if (stays && !existed)
        memmove(key + 1, key, (size_t)(tables->keys + cluster->key_count++ - key) * sizeof *key);
    if (existed && !stays)
        memmove(key, key + 1, (size_t)(tables->keys + --cluster->key_count - key) * sizeof *key);
    CHECK(cluster->key_count < KEYS_MAX && tables->used + bytes <= sizeof tables->values);
    if (stays) {
        memcpy(tables->values + tables->used, value, bytes);
        tables->used += bytes;
        *key = fresh;
    }
    if (strncmp(name, SCHED_HEAD_KEY, strlen(SCHED_HEAD_KEY)) == 0) {
        last_changes[CLUSTER_WATCH_KEYS] = fresh;
        note_change(CLUSTER_WATCH_KEYS);
    }
}

err_t cluster_put(handle_t service, uint64_t deadline, uint64_t if_revision, const char *key, const void *value,
                  uint32_t value_length, uint64_t *revision_out)
{
    if (exists(key))
        return E_CONFLICT;
    key_put(key, value, value_length);
    return E_OK;
}

err_t cluster_get(handle_t service, uint64_t deadline, const char *key, uint64_t *revision_out, void *value_out,
                  uint32_t value_room, uint32_t *value_length_out)
{
    return exists(key) ? E_OK : E_NOT_FOUND;
}

err_t cluster_get_local(handle_t service, uint64_t deadline, const char *key, uint64_t *revision_out, void *value_out,
                        uint32_t value_room, uint32_t *value_length_out)
{
    return cluster_get(service, deadline, key, revision_out, value_out, value_room, value_length_out);
}

/* Returns how many keys the steps add. */
static int take_steps(const uint8_t *at, const uint8_t *end, bool applies, uint32_t *held_out)
{
    int added = 0;
    for (struct txn_step step; at < end; at += (sizeof step + step.name_bytes + step.value_bytes + 7) & ~7ul) {
        char name[SCHED_KEY_MAX] = "";
        memcpy(&step, at, sizeof step);
        memcpy(name, at + sizeof step, step.name_bytes);
        if (step.kind == TXN_FENCE) {
            *held_out = step.number == cluster->scheduler_fence;
            continue;
        }
        added += (step.kind == TXN_PUT) - exists(name);
        if (applies)
            key_put(name, step.kind == TXN_PUT ? at + sizeof step + step.name_bytes : NULL, step.value_bytes);
    }
    return added;
}

err_t cluster_txn(handle_t service, uint64_t deadline, const void *steps, uint32_t steps_length, uint64_t *revision_out,
                  uint32_t *held_out)
{
    const uint8_t *end = (const uint8_t *)steps + steps_length;
    CHECK(steps_length <= TXN_BYTES_MAX);
    sleep_ms(1);
    cluster->commits++;
    const int added = take_steps(steps, end, false, held_out);
    if (added > 0 && cluster->key_count + (uint32_t)added > cluster->keys_max)
        return E_FULL;
    (void)take_steps(steps, end, *held_out, held_out);
    if (!cluster->unknown_commits)
        return E_OK;
    cluster->unknown_commits--;
    return E_UNKNOWN;
}

err_t cluster_records(handle_t service, uint64_t deadline, const char *prefix, const char *after, void *rows_out,
                      uint32_t rows_room, uint32_t *rows_length_out)
{
    uint8_t *at = rows_out;
    for (const struct key *key = after[0] ? first_from(after) + exists(after) : first_from(prefix);
         has_prefix(key, prefix); key++) {
        const uint16_t lengths[] = {(uint16_t)strlen(key->name), key->bytes};
        if (at + sizeof lengths + lengths[0] + lengths[1] > (uint8_t *)rows_out + rows_room)
            break;
        at = mempcpy(mempcpy(mempcpy(at, lengths, sizeof lengths), key->name, lengths[0]), key->value, lengths[1]);
    }
    *rows_length_out = (uint32_t)(at - (uint8_t *)rows_out);
    return E_OK;
}

/* Only the latest change is kept, so a slow watcher misses some. */
err_t cluster_watch_next(handle_t service, uint64_t deadline, uint32_t watched, uint64_t revision, uint32_t part,
                         const char *prefix, uint64_t *next_revision_out, uint32_t *next_part_out, uint64_t *oldest_out,
                         void *changes_out, uint32_t changes_room, uint32_t *changes_length_out)
{
    while (revision > revisions[watched])
        (void)wait_on(&revisions[watched], DEADLINE_NEVER);
    const struct key last_change = last_changes[watched];
    const struct cluster_change change = {.name_bytes = (uint32_t)strlen(last_change.name),
                                          .value_bytes = last_change.bytes};
    *oldest_out = revision && revision < revisions[watched];
    *next_revision_out = revisions[watched] + 1;
    *changes_length_out = change.name_bytes ? (uint32_t)sizeof change + change.name_bytes + change.value_bytes : 0;
    if (change.name_bytes)
        memcpy(mempcpy(mempcpy(changes_out, &change, sizeof change), last_change.name, change.name_bytes),
               last_change.value, change.value_bytes);
    return E_OK;
}

/* ---- elections ---- */

static uint64_t *fence_of(const char *name)
{
    return strcmp(name, REGISTRATION) == 0 ? &cluster->node_fence : &cluster->scheduler_fence;
}

static void note_election(const char *name)
{
    struct key *change = &last_changes[CLUSTER_WATCH_ELECTIONS];
    *change = (struct key){.value = registration};
    snprintf(change->name, sizeof change->name, "%s", name);
    note_change(CLUSTER_WATCH_ELECTIONS);
}

void cluster_register(uint32_t node)
{
    char name[SCHED_KEY_MAX];
    snprintf(name, sizeof name, REGISTRATION_FORMAT, node);
    node_set_add(&cluster->others, node);
    other_fences[node] = tables->last_fence += 1000;
    note_election(name);
}

err_t cluster_elected_set(handle_t service, uint64_t deadline, uint64_t fence, const char *name, const void *value,
                          uint32_t value_length)
{
    memcpy(registration, value, value_length);
    note_election(name);
    return E_OK;
}

err_t cluster_lock(handle_t service, uint64_t deadline, uint32_t mode, uint32_t try_only, uint32_t permits,
                   uint64_t delay_ms, uint64_t under, const char *name, const void *value, uint32_t value_length,
                   uint64_t *fence_out, handle_t *held_out)
{
    *fence_out = *fence_of(name) = tables->last_fence += 1000;
    *held_out = handle_new(OBJECT_ENDPOINT, NULL, NULL);
    return cluster_elected_set(service, deadline, *fence_out, name, value, value_length);
}

err_t cluster_elected(handle_t service, uint64_t deadline, const char *name, uint64_t *fence_out,
                      uint64_t *process_id_out, uint64_t *revision_out, void *value_out, uint32_t value_room,
                      uint32_t *value_length_out)
{
    uint32_t node;
    if (sscanf(name, REGISTRATION_FORMAT, &node) == 1 && node != 1) {
        cluster->registration_reads++;
        *fence_out = other_fences[node];
        *(struct registration *)value_out = (struct registration){.cpus = 1, .memory_bytes = 64 << 20};
        return E_OK;
    }
    if (!*fence_of(name))
        return E_NOT_FOUND;
    *fence_out = *fence_of(name);
    *process_id_out = PROCESS_ID(1, 1);
    memcpy(value_out, registration, sizeof registration);
    return E_OK;
}

err_t os_fence_lost(handle_t lock, uint64_t deadline)
{
    (void)wait_on(NULL, deadline);
    return E_UNKNOWN;
}

/* ---- permissions: a handle's data are its classes ---- */

handle_t authority_of(uint32_t classes)
{
    return handle_new(OBJECT_ENDPOINT, (void *)(uintptr_t)classes, NULL);
}

err_t cluster_narrow(handle_t service, uint64_t deadline, uint32_t classes, const char *prefix, handle_t *narrowed_out)
{
    *narrowed_out = authority_of(classes);
    return E_OK;
}

err_t cluster_permissions_of(handle_t service, uint64_t deadline, handle_t authority, uint32_t *classes_out,
                             char *prefix_out)
{
    *classes_out = (uint32_t)(uintptr_t)handle_data(authority);
    prefix_out[0] = 0;
    return E_OK;
}

/* ---- the node ---- */

err_t cluster_node_offer(handle_t service, uint64_t deadline, const char *name, handle_t endpoint)
{
    offered = endpoint;
    return E_OK;
}

err_t cluster_jobs_server(handle_t service, uint64_t deadline, uint32_t node, handle_t *endpoint_out)
{
    return os_handle_dup(offered, RIGHTS_ALL, endpoint_out);
}

err_t shoal_cluster_status(handle_t service, uint64_t deadline, struct cluster_status *status_out)
{
    *status_out = (struct cluster_status){.state = CLUSTER_MEMBER, .node = 1, .quorum = 1};
    if (cluster->awaits_finalize)
        status_out->reason = CLUSTER_REASON_NOT_FINALIZED;
    return E_OK;
}

err_t cluster_status(handle_t service, uint64_t deadline, void *status_out, uint32_t status_room,
                     uint32_t *status_length_out)
{
    return shoal_cluster_status(service, deadline, status_out);
}

err_t os_nodes_page(handle_t service, uint64_t deadline, uint32_t position, uint32_t *next_out, void *rows_out,
                    uint32_t rows_room, uint32_t *rows_length_out)
{
    struct cluster_node *rows = rows_out;
    struct node_set members = cluster->others;
    uint32_t count = 0;
    node_set_add(&members, 1);
    for (; count < rows_room / sizeof *rows && position <= CLUSTER_NODES_MAX; position++) {
        if (!node_set_has(&members, position))
            continue;
        rows[count] = (struct cluster_node){.node = position, .state = 1, .cpus = 4};
        snprintf(rows[count].name, sizeof rows[count].name, "node%u", position);
        strcpy(rows[count++].note, position == 1 && cluster->is_drained ? "drained" : "");
    }
    *rows_length_out = count * (uint32_t)sizeof *rows;
    *next_out = position;
    return E_OK;
}

err_t cluster_versions(handle_t service, uint64_t deadline, uint32_t *level_out, void *rows_out, uint32_t rows_room,
                       uint32_t *rows_length_out)
{
    *level_out = cluster->level;
    return E_OK;
}

err_t cluster_derive_key(handle_t service, uint64_t deadline, uint64_t key_id, const char *purpose,
                         uint64_t *used_id_out, void *secret_out, uint32_t secret_room, uint32_t *secret_length_out)
{
    memset(secret_out, 0, secret_room);
    return E_OK;
}

err_t cluster_wait_state(handle_t service, uint64_t deadline, uint32_t state, uint32_t *now_out)
{
    return E_OK;
}

/* ---- the job table of releases 0.1 and 0.2 ---- */

err_t cluster_old_job_next(handle_t service, uint64_t deadline, uint64_t after, uint64_t *job_out,
                           uint32_t *waiting_out, uint32_t *classes_out, char *prefix_out, char *command_out)
{
    if (after || !cluster->old_job.waiting)
        return E_NOT_FOUND;
    *job_out = 7;
    *waiting_out = cluster->old_job.waiting;
    *classes_out = cluster->old_job.classes;
    prefix_out[0] = 0;
    strcpy(command_out, "exit 3");
    return E_OK;
}

err_t cluster_old_job_end(handle_t service, uint64_t deadline, uint64_t job)
{
    CHECK_EQUAL(job, 7);
    if (cluster->old_job.ends++ == 0)
        return E_NOT_DELIVERED;
    cluster->old_job.waiting = 0;
    return E_OK;
}
