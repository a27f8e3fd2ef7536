/* Keys, and the decoding of the values that both the scheduler and the kernel read. */
#include "stored.h"

#define ID_DIGITS   12u
#define RANK_DIGITS 5u

static bool has_rank(char kind)
{
    return kind == 'l' || kind == 'm' || kind == 'r' || kind == 't' || kind == 'u' || kind == 'v';
}

struct sched_record record_key(char kind, uint64_t id, uint32_t rank)
{
    struct sched_record record = {0};
    int used = base_format(record.key, sizeof record.key, SCHED_KEY_PREFIX "%c/%012llx", kind, (unsigned long long)id);
    if (has_rank(kind))
        base_format(record.key + used, sizeof record.key - (size_t)used, ".%05x", rank);
    return record;
}

static bool read_hex(const char *text, uint32_t digits, uint64_t *value_out)
{
    *value_out = 0;
    for (; digits; digits--, text++) {
        if ((*text < '0' || *text > '9') && (*text < 'a' || *text > 'f'))
            return false;
        *value_out = *value_out << 4 | (uint64_t)(*text <= '9' ? *text - '0' : *text - 'a' + 10);
    }
    return true;
}

char record_key_read(const char *key, uint64_t *id_out, uint32_t *rank_out)
{
    const char *name = key + strlen(SCHED_KEY_PREFIX);
    uint64_t rank = 0;
    if (!name[0] || name[1] != '/' || !read_hex(name + 2, ID_DIGITS, id_out) || !*id_out)
        return 0;
    const char *rest = name + 2 + ID_DIGITS;
    const bool is_malformed =
        has_rank(name[0]) ? *rest != '.' || !read_hex(rest + 1, RANK_DIGITS, &rank) || rest[1 + RANK_DIGITS] : *rest;
    if (is_malformed)
        return 0;
    *rank_out = (uint32_t)rank;
    return name[0];
}

bool record_counters_read(const void *value, uint32_t bytes, struct sched_job *job)
{
    struct wire_reader r = wire_reader(value, bytes);
    uint32_t version = wire_get_u8(&r);
    JOB_FIELDS(GET)
    if (version >= ROW_VERSION) {
        JOB_FIELDS_2(GET)
    }
    if (version >= MOVE_VERSION) {
        JOB_FIELDS_3(GET)
    }
    if (version >= TALLY_VERSION) {
        JOB_FIELDS_4(GET)
    }
    return version >= RECORD_VERSION && version <= TALLY_VERSION && wire_done(&r) && job->count <= JOB_TASKS_MAX &&
           job->next_rank <= job->count && (uint64_t)job->succeeded + job->failed <= job->next_rank;
}

bool record_members_read(const void *value, uint32_t bytes, struct sched_members *m)
{
    struct wire_reader r = wire_reader(value, bytes);
    const uint32_t version = wire_get_u8(&r);
    MEMBERS_FIELDS(GET)
    if (version != RECORD_VERSION || !wire_done(&r))
        return false;
    return m->phase <= MEMBERS_RUNNING && m->fate <= FATE_REQUEUED;
}

bool record_task_read(const void *value, uint32_t bytes, struct sched_task *task)
{
    struct wire_reader r = wire_reader(value, bytes);
    uint32_t version = wire_get_u8(&r);
    uint32_t target_low = 0, target_high = 0;
    TASK_FIELDS(GET)
    if (version >= ROW_VERSION) {
        TASK_FIELDS_2(GET)
    }
    if (version >= MOVE_VERSION && task->move) {
        struct move_row *move = &task->move->row;
        TASK_FIELDS_3(GET)
    }
    if (version >= REACH_VERSION && task->move) {
        TASK_FIELDS_4(GET)
    }
    task->stores_start = version >= START_VERSION && version != TRACE_VERSION;
    if (task->stores_start) {
        TASK_FIELDS_5(GET)
    }
    if (version >= TARGET_VERSION && task->move) {
        TASK_FIELDS_6(GET)
    }
    task->trace = 0;
    if (version >= TRACE_VERSION) {
        TASK_FIELDS_7(GET)
    }
    const bool is_known =
        task->move ? version <= TARGET_VERSION : version <= TRACE_START_VERSION && version != TARGET_VERSION;
    const uint32_t target = target_high << 8 | target_low;
    if (task->move)
        task->move->target = target;
    return version >= RECORD_VERSION && is_known && target <= CLUSTER_NODES_MAX && wire_done(&r) &&
           task->row.state <= TASK_ENDED && (task->row.node || !task_is_allocated(task)) &&
           task->row.node <= CLUSTER_NODES_MAX;
}
