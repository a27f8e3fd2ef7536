/* seff: how much of its reservation a job has used. Scripts look for the labels of its lines. */
#include "fields.h"

static uint32_t shown;

/* With two decimals. */
static const char *quotient_text(uint64_t dividend, uint64_t divisor)
{
    const unsigned long long hundredths = divisor ? (dividend * 100 + divisor / 2) / divisor : 0;
    return brief_text("%llu.%02llu", hundredths / 100, hundredths % 100);
}

static const char *memory_text(uint64_t bytes)
{
    if (bytes >> 30)
        return brief_text("%s GB", quotient_text(bytes, 1u << 30));
    return brief_text("%s MB", quotient_text(bytes, 1u << 20));
}

static void print_use(const struct slurm_row *row)
{
    const uint64_t reserved_s = slurm_elapsed_s(row) * slurm_cpus(row), limit = slurm_memory_bytes(row);
    printf("CPU Utilized: %s\n", slurm_duration(row->cpu_ms / 1000, true));
    printf("CPU Efficiency: %s%% of %s core-walltime\n", quotient_text(row->cpu_ms, reserved_s * 10),
           slurm_duration(reserved_s, true));
    printf("Job Wall-clock time: %s\n", slurm_duration(slurm_elapsed_s(row), true));
    printf("Memory Utilized: %s%s\n", memory_text(row->peak_bytes),
           row->node_count > 1 ? " (on the fullest node)" : "");
    if (limit)
        printf("Memory Efficiency: %s%% of %s\n", quotient_text(row->peak_bytes * 100, limit), memory_text(limit));
    else
        puts("Memory Efficiency: N/A (the job has no --mem)");
}

static void print_job(const struct slurm_row *row, void *context)
{
    const uint32_t nodes = slurm_node_count(row);
    printf("%sJob ID: %s\n", shown++ ? "\n" : "", get_raw_id(row));
    if (row->job->is_array)
        printf("Array Job ID: %s\n", get_id(row));
    printf("Cluster: %s\nUser/Group: %s/%s\n", get_cluster(row), get_user(row), get_user(row));
    printf("State: %s%s\n", get_state(row),
           row->state >= STATE_COMPLETED ? brief_text(" (exit code %u)", row->status) : "");
    if (get_cause(row)[0])
        printf("Cause: %s\n", get_cause(row));
    if (slurm_cpus(row) == 1)
        puts("Cores: 1");
    else
        printf("Nodes: %u\nCores per node: %u\n", nodes, slurm_cpus(row) / nodes);
    if (!row->start_s)
        puts("The job has not started.");
    else if (row->state < STATE_COMPLETED)
        printf("The job has not ended; `sstat %s` shows its use so far.\n", get_id(row));
    else
        print_use(row);
}

int seff_run(int argc, char **argv)
{
    static const struct cli_option seff_options[] = {{.letter = 'h', .read = report_help}, CLI_MORE(slurm_common)};
    char **jobs = slurm_parse(argv + 1, seff_options, 0, 1);
    if (!*jobs)
        slurm_die("name a job");
    for (; *jobs; jobs++) {
        const uint32_t before = shown;
        if (slurm_rows_each(&(struct slurm_query){.states = STATES_ALL, .jobs = *jobs}, print_job, NULL) ||
            shown == before)
            slurm_die("Invalid job id specified: %s", *jobs);
    }
    return 0;
}
