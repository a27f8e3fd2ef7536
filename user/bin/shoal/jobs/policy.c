/* The subcommands of `job` for partitions, maintenance windows, licenses, limits and usage. */
#include <control/plans.h>
#include <time.h>

#include "jobs.h"

#define SETTINGS_MAX 16
#define CELL_BYTES   32u
#define HOUR_MS      3600000.0

/* Splits each KEY=VALUE in place. */
static bool read_settings(char **words, struct control_setting settings[SETTINGS_MAX + 1])
{
    for (; *words; words++, settings++) {
        char *equals = strchr(*words, '=');
        if (!equals)
            return fail("expected KEY=VALUE, found '%.60s'", *words), false;
        *equals = 0;
        *settings = (struct control_setting){*words, equals + 1};
    }
    *settings = (struct control_setting){0};
    return true;
}

static const char *time_cell(uint64_t ms, char text[CELL_BYTES])
{
    const unsigned long long s = (ms + 999) / 1000;
    snprintf(text, CELL_BYTES, "%llu:%02llu:%02llu", s / 3600, s / 60 % 60, s % 60);
    return ms ? text : "-";
}

static const char *number_cell(double value, char text[CELL_BYTES])
{
    snprintf(text, CELL_BYTES, "%.10g", value);
    return value > 0 ? text : "-";
}

static void partition_line(const struct control_partition *partition)
{
    const struct job_partition_plan *plan = &partition->plan;
    const struct job_partition_row *row = &plan->row;
    char time[CELL_BYTES], most[CELL_BYTES], name[CONTROL_TEXT_BYTES];
    printf("%-16s %-7s %5u %10s %10s  %-20s ", row->name, row->is_default ? "yes" : "no",
           node_set_count(&partition->members), time_cell(row->default_ms, time), time_cell(row->max_ms, most),
           row->require[0] ? row->require : "-");
    for (uint32_t i = 0; i < row->account_count; i++)
        printf("%s%s", i ? "," : "", control_owner_text(row->accounts[i], name));
    for (uint32_t i = 0; i < partition->groups.count; i++)
        printf("%s@%s", i || row->account_count ? "," : "",
               control_group_text(control(), partition->groups.ids[i], name));
    fputs(row->account_count || partition->groups.count ? "" : "all", stdout);
    if (plan->state != JOB_PARTITION_UP)
        printf(" (%s)", control_partition_state_text(plan->state));
    putchar('\n');
}

int job_partitions(const struct job_flags *flags, char **words)
{
    struct control_partition *rows;
    uint32_t count;
    if (flags->json)
        return report(control_partitions_write(control(), &(struct json){.out = stdout}));
    const err_t err = control_partitions(control(), &rows, &count);
    if (!err)
        puts("PARTITION        DEFAULT NODES       TIME   MAX TIME  REQUIRE              ACCOUNTS");
    for (uint32_t i = 0; !err && i < count; i++)
        partition_line(&rows[i]);
    free(rows);
    return report(err);
}

static int set_or_remove(const struct job_flags *flags, char **words,
                         err_t (*set)(struct control *c, const char *name, const struct control_setting *settings),
                         err_t (*erase)(struct control *c, const char *name))
{
    struct control_setting settings[SETTINGS_MAX + 1];
    if (flags->removes && words[1])
        return fail("--remove takes only the name"), STATUS_USAGE;
    if (!read_settings(words + 1, settings))
        return STATUS_USAGE;
    return report(flags->removes ? erase(control(), words[0]) : set(control(), words[0], settings));
}

int job_partition(const struct job_flags *flags, char **words)
{
    const int status = set_or_remove(flags, words, control_partition_set, control_partition_remove);
    return status ? status : job_partitions(flags, words);
}

static const char *date_cell(uint64_t unix_s, char text[CELL_BYTES])
{
    strftime(text, CELL_BYTES, "%Y-%m-%dT%H:%M:%S", gmtime(&(time_t){(time_t)unix_s}));
    return unix_s ? text : "-";
}

static void window_line(const struct job_window_row *row)
{
    char cells[3][CELL_BYTES];
    printf("%-16s %-7s %-19s %-19s %8s %11u  ", row->name, control_window_has_begun(row) ? "active" : "planned",
           date_cell(row->start_s, cells[0]), date_cell(row->end_s, cells[1]),
           time_cell(row->lead_s * 1000ull, cells[2]), row->overrunning);
    for (uint32_t i = 0; i < row->nodes.count; i++)
        printf("%s%s", i ? "," : "", control_node_name_text(control(), row->nodes.numbers[i]));
    puts(row->nodes.is_listed ? "" : "all");
}

int job_windows(const struct job_flags *flags, char **words)
{
    struct job_window_row *rows;
    uint32_t count;
    if (flags->json)
        return report(control_windows_write(control(), &(struct json){.out = stdout}));
    const err_t err = control_windows(control(), &rows, &count);
    if (!err)
        puts("WINDOW           STATE   START (UTC)         END (UTC)               LEAD OVERRUNNING  NODES");
    for (uint32_t i = 0; !err && i < count; i++)
        window_line(&rows[i]);
    free(rows);
    return report(err);
}

int job_window(const struct job_flags *flags, char **words)
{
    const int status = set_or_remove(flags, words, control_window_set, control_window_remove);
    return status ? status : job_windows(flags, words);
}

int job_licenses(const struct job_flags *flags, char **words)
{
    struct job_license_row rows[JOB_LICENSES_MAX];
    uint32_t count;
    if (flags->json)
        return report(control_licenses_write(control(), &(struct json){.out = stdout}));
    const err_t err = control_licenses(control(), rows, &count);
    if (!err)
        puts("LICENSE                     COUNT     USED  WAITING JOBS");
    for (uint32_t i = 0; i < count; i++)
        printf("%-24s %8u %8u %13u\n", rows[i].name, rows[i].count, rows[i].used, rows[i].waiting);
    return report(err);
}

int job_license(const struct job_flags *flags, char **words)
{
    const int status = set_or_remove(flags, words, control_license_set, control_license_remove);
    return status ? status : job_licenses(flags, words);
}

static void limits_line(const struct control_owner *owner)
{
    const uint64_t *limits = owner->row.limits;
    char name[CONTROL_TEXT_BYTES], cells[4][CELL_BYTES];
    printf("%-16s %8s %8s %8s %8s %10s %7llu\n", control_owner_text(owner->row.owner, name),
           number_cell((double)limits[JOB_LIMIT_MILLICORES] / 1000, cells[0]),
           limits[JOB_LIMIT_MEMORY] ? size_text(limits[JOB_LIMIT_MEMORY]) : "-",
           number_cell((double)limits[JOB_LIMIT_RUNNING], cells[1]),
           number_cell((double)limits[JOB_LIMIT_JOBS], cells[2]), time_cell(limits[JOB_LIMIT_TIME], cells[3]),
           (unsigned long long)(limits[JOB_LIMIT_SHARES] ? limits[JOB_LIMIT_SHARES] : 1));
}

static void usage_line(const struct control_owner *owner)
{
    const struct job_owner_row *row = &owner->row;
    char name[CONTROL_TEXT_BYTES];
    if (row->owner != JOB_OWNER_DEFAULT)
        printf("%-16s %6llu %7llu %8.2f %8s %6.1f%% %12.2f %8llu %6llu %10.2f\n", control_owner_text(row->owner, name),
               (unsigned long long)row->jobs, (unsigned long long)row->running, (double)row->millicores / 1000,
               size_text(row->memory_bytes), (double)row->recent_ppm / 10000, (double)row->cpu_ms / HOUR_MS,
               (unsigned long long)owner->finished, (unsigned long long)owner->failed,
               (double)owner->used_cpu_ms / HOUR_MS);
}

static int list_owners(const struct job_flags *flags, bool has_period, const char *heading,
                       void (*line)(const struct control_owner *owner))
{
    struct control_owner *owners;
    uint32_t count;
    if (flags->json)
        return report(
            control_owners_write(control(), &(struct json){.out = stdout}, has_period, flags->filter.since_s));
    const err_t err = control_owners(control(), has_period, flags->filter.since_s, &owners, &count);
    if (!err)
        puts(heading);
    for (uint32_t i = 0; !err && i < count; i++)
        line(&owners[i]);
    free(owners);
    return report(err);
}

int job_limits(const struct job_flags *flags, char **words)
{
    return list_owners(flags, false, "OWNER                CPUS   MEMORY  RUNNING     JOBS       TIME  SHARES",
                       limits_line);
}

int job_limit(const struct job_flags *flags, char **words)
{
    struct control_setting settings[SETTINGS_MAX + 1];
    if (!read_settings(words + 1, settings))
        return STATUS_USAGE;
    const int status = report(control_limits_set(control(), words[0], settings));
    return status ? status : job_limits(flags, words);
}

int job_usage_report(const struct job_flags *flags, char **words)
{
    return list_owners(
        flags, true,
        "OWNER              JOBS RUNNING     CPUS   MEMORY  RECENT RESERVED (H) FINISHED FAILED   USED (H)",
        usage_line);
}
