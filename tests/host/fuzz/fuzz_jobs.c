/* Jobs: any bytes as a job file, a cron expression and a stored specification. What is accepted survives encoding, and
 * a scheduler can take it. */
#include "fuzz.h"

#include <sched/sched.h>

#define NOW_S 1798761600u

static err_t commit(void *context, const struct sched_record *records, uint32_t count)
{
    MUST(count <= SCHED_BATCH_RECORDS);
    return E_OK;
}

static void schedule(const struct sched_spec *spec)
{
    static struct sched s = {.host = {.allocate = malloc, .release = free, .commit = commit}};
    char refusal[JOB_TEXT_MAX + 1];
    struct job_summary summary;
    s.level = TABLES_LEVEL_NOW;
    s.now_s = NOW_S;
    *sched_add_node(&s, 1) = (struct sched_node){.node = 1, .up = true, .name = "node1"};
    sched_register(&s, 1, 1, 96u << 20, 1);
    uint64_t id = sched_submit(&s, spec, refusal);
    MUST(!id != !refusal[0] && sched_plan(&s) == E_OK);
    if (id) {
        sched_summarize(&s, sched_find(&s, id), &summary);
        MUST(summary.row.running <= spec->count);
    }
    sched_clear(&s);
}

static void read_stored(const uint8_t *data, uint32_t bytes)
{
    struct sched_spec spec, again;
    uint8_t first[JOB_SPEC_MAX], second[JOB_SPEC_MAX];
    if (!sched_spec_decode(data, bytes, &spec))
        return;
    uint32_t encoded = sched_spec_encode(&spec, first);
    if (encoded) {
        MUST(sched_spec_decode(first, encoded, &again) && sched_spec_encode(&again, second) == encoded);
        MUST(memcmp(first, second, encoded) == 0);
    }
    schedule(&spec);
}

static void read_job_file(char *text, uint32_t bytes)
{
    static struct sched_draft d;
    uint8_t encoded[JOB_SPEC_MAX];
    uint32_t line;
    sched_draft_init(&d);
    bool valid = sched_draft_file(&d, text, bytes, &line) && sched_draft_check(&d);
    MUST(valid == !d.error[0]);
    if (valid && (d.spec.named || sched_draft_add(&d, SCHED_NAME, "job")))
        read_stored(encoded, sched_spec_encode(&d.spec, encoded));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    char *text = calloc(1, bytes + 1);
    memcpy(text, data, bytes);
    uint64_t next_s = sched_cron_next(text, NOW_S);
    MUST(!next_s || (next_s > NOW_S && next_s % 60 == 0));
    read_job_file(text, (uint32_t)bytes);
    read_stored(data, (uint32_t)bytes);
    free(text);
    return 0;
}
