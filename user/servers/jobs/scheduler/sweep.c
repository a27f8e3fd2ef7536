/* Removes stored inputs and removed images that no unfinished job uses, and the logs of collected jobs. A sweep works
 * on a snapshot in its own thread. Sweeping inputs and uploading exclude each other, so no input is removed before its
 * job is submitted. */
#include <images/store.h>
#include <jobs/store.h>
#include <stdatomic.h>

#include "scheduler.h"

#define SWEEP_DELAY_MS 30000u
#define SWEEPING       (-1)

static atomic_int uploads; /* open upload connections, or SWEEPING */
static atomic_bool running;
static uint64_t due_ms = UINT64_MAX;
static struct {
    uint64_t last_id;
    uint64_t *used; /* sorted: job ids, and the first 64 bits of input hashes; a collision only keeps a file */
    size_t count;
} snapshot;

bool upload_begin(void)
{
    int seen = uploads;
    return seen != SWEEPING && atomic_compare_exchange_strong(&uploads, &seen, seen + 1);
}

void upload_end(void)
{
    uploads--;
}

static int compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static uint64_t hash_prefix(const char *hash)
{
    char digits[17];
    snprintf(digits, sizeof digits, "%s", hash);
    return strtoull(digits, NULL, 16);
}

static bool input_is_used(const char *name, void *context)
{
    uint64_t prefix = hash_prefix(name);
    return bsearch(&prefix, snapshot.used, snapshot.count, sizeof prefix, compare);
}

static bool log_is_used(const char *name, void *context)
{
    uint64_t id = strtoull(name, NULL, 10);
    return id > snapshot.last_id || bsearch(&id, snapshot.used, snapshot.count, sizeof id, compare);
}

static void sweep_thread(void)
{
    qsort(snapshot.used, snapshot.count, sizeof snapshot.used[0], compare);
    int error = store_sweep_inputs(input_is_used, NULL);
    (void)image_sweep(input_is_used, NULL); /* `image remove` reports what is wrong with that store */
    uploads = 0;
    if (!error)
        error = store_sweep_logs(log_is_used, NULL);
    if (error)
        os_log("jobs: cannot remove old inputs and logs: %s", strerror(error));
    running = false;
}

static bool take_snapshot(void)
{
    free(snapshot.used);
    snapshot.used = calloc(1 + sched->job_count + sched->spec_bytes / SCHED_HASH_CHARS, sizeof snapshot.used[0]);
    snapshot.last_id = sched->last_id;
    snapshot.count = 0;
    for (uint32_t i = 0; snapshot.used && i < sched->job_count; i++) {
        snapshot.used[snapshot.count++] = sched->jobs[i]->id;
        SCHED_EACH_ITEM(hash, &sched->jobs[i]->spec, 0)
        {
            if (!sched->jobs[i]->finished &&
                (sched_item_tag(hash) == SCHED_FILE || sched_item_tag(hash) == SCHED_IMAGE))
                snapshot.used[snapshot.count++] = hash_prefix(hash);
        }
    }
    return snapshot.used;
}

static bool sweep_start(void)
{
    int none = 0;
    if (running || !atomic_compare_exchange_strong(&uploads, &none, SWEEPING))
        return false;
    running = true;
    if (take_snapshot() && thread_start(sweep_thread))
        return true;
    running = false;
    uploads = 0;
    return false;
}

void sweep_request(void)
{
    if (due_ms == UINT64_MAX)
        due_ms = sched->now_ms + SWEEP_DELAY_MS;
}

uint64_t sweep_run(void)
{
    static uint32_t garbage_seen;
    if (sched->garbage != garbage_seen)
        sweep_request();
    garbage_seen = sched->garbage;
    if (sched->now_ms >= due_ms)
        due_ms = sweep_start() ? UINT64_MAX : sched->now_ms + SWEEP_DELAY_MS;
    return due_ms;
}
