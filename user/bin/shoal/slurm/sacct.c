#include "slurm.h"

#include <abi/roles.h>
#include <signal.h>

#define DEFAULT_FORMAT "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode"
#define BRIEF_FORMAT   "JobID,State,ExitCode"
#define LONG_FORMAT                                                                                                    \
    "JobID,JobIDRaw,JobName,Partition,MaxRSS,NTasks,AllocCPUS,Elapsed,TotalCPU,State,ExitCode,ReqMem,AllocTRES"
#define BUFFER_BYTES 65536u

static char unit; /* of --units; 0: each size has its own */

/* Who has stopped a job is not recorded. Only its owner and admins can. */
static const char *get_full_state(const struct slurm_row *row)
{
    const bool was_stopped =
        row->state == STATE_CANCELLED && !row->is_batch_step && strcmp(get_reason(row), "None") == 0;
    if (row->state == STATE_COMPLETING) /* Slurm's accounting has no such state */
        return slurm_state_name(STATE_RUNNING);
    return was_stopped ? brief_text("CANCELLED by %s", get_uid(row)) : get_state(row);
}

static const char *get_nodes(const struct slurm_row *row)
{
    return row->node_count ? get_node_list(row) : "None assigned";
}

static const char *get_submitted(const struct slurm_row *row)
{
    return slurm_date(row->job->summary.row.submitted_s, "Unknown");
}

static const char *get_start(const struct slurm_row *row)
{
    return slurm_date(row->start_s, row->state >= STATE_COMPLETED ? "None" : "Unknown");
}

static const char *get_end(const struct slurm_row *row)
{
    return slurm_date(row->end_s, "Unknown");
}

static const char *get_elapsed(const struct slurm_row *row)
{
    return slurm_duration(slurm_elapsed_s(row), true);
}

static const char *get_elapsed_s(const struct slurm_row *row)
{
    return brief_text("%llu", (unsigned long long)slurm_elapsed_s(row));
}

static const char *get_waited(const struct slurm_row *row)
{
    const uint64_t from_s = row->job->summary.row.submitted_s, end_s = row->end_s ? row->end_s : (uint64_t)time(NULL);
    const uint64_t until_s = row->start_s ? row->start_s : end_s;
    return slurm_duration(until_s > from_s ? until_s - from_s : 0, true);
}

static const char *get_limit(const struct slurm_row *row)
{
    if (row->is_batch_step)
        return "";
    return slurm_limit_s(row) ? slurm_duration(slurm_limit_s(row), true) : "UNLIMITED";
}

static const char *get_limit_minutes(const struct slurm_row *row)
{
    if (row->is_batch_step || !slurm_limit_s(row))
        return get_limit(row);
    return brief_text("%llu", (unsigned long long)(slurm_limit_s(row) + 59) / 60);
}

static const char *get_reserved_cpu(const struct slurm_row *row)
{
    return slurm_duration(slurm_elapsed_s(row) * slurm_cpus(row), true);
}

static const char *get_reserved_cpu_s(const struct slurm_row *row)
{
    return brief_text("%llu", (unsigned long long)slurm_elapsed_s(row) * slurm_cpus(row));
}

static const char *get_used_cpu(const struct slurm_row *row)
{
    const uint32_t ms = (uint32_t)row->cpu_ms;
    if (!row->cpu_ms || row->cpu_ms >= 3600000)
        return slurm_duration(row->cpu_ms / 1000, true);
    return brief_text("%02u:%02u.%03u", ms / 60000, ms / 1000 % 60, ms % 1000);
}

static const char *in_unit(uint64_t bytes, char wanted)
{
    static const char units[] = "KMGTP";
    const uint32_t shift = 10 * (uint32_t)(strchr(units, wanted) - units);
    const unsigned long long kib = bytes >> 10, hundredths = (kib * 100 + (1ull << shift) / 2) >> shift;
    if (kib % (1ull << shift) == 0)
        return brief_text("%llu%c", kib >> shift, wanted);
    return brief_text("%llu.%02llu%c", hundredths / 100, hundredths % 100, wanted);
}

/* Slurm has it only for steps. A job without a script has no step here. */
static const char *get_peak(const struct slurm_row *row)
{
    const char *command = sched_spec_note(&row->job->brief.spec, SCHED_NOTE_SLURM);
    const bool has_step = command && strcmp(command, "sbatch") == 0;
    if (!row->peak_bytes || (has_step && !row->is_batch_step))
        return "";
    return in_unit(row->peak_bytes, unit ? unit : 'K');
}

static const char *get_requested_memory(const struct slurm_row *row)
{
    if (row->is_batch_step)
        return "";
    return unit ? in_unit(row->job->brief.spec.memory_bytes, unit) : get_memory(row);
}

static const char *get_empty(const struct slurm_row *row)
{
    return "";
}

static const struct field {
    struct report_field field;
    slurm_getter *get;
} fields[] = {
    {{"Account", 10}, get_account},
    {{"AllocCPUS", 10}, get_cpus},
    {{"AllocNodes", 10}, get_node_count},
    {{"AllocTRES", 10}, get_tres},
    {{"AveCPU", 10}, get_empty},
    {{"AveRSS", 10}, get_empty},
    {{"AveVMSize", 10}, get_empty},
    {{"Cluster", 10}, get_cluster},
    {{"Comment", 14}, get_comment},
    {{"Constraints", 19}, get_features},
    {{"CPUTime", 10}, get_reserved_cpu},
    {{"CPUTimeRAW", 10}, get_reserved_cpu_s},
    {{"DerivedExitCode", 15}, get_exit_code},
    {{"Elapsed", 10}, get_elapsed},
    {{"ElapsedRaw", 10}, get_elapsed_s},
    {{"End", 19}, get_end},
    {{"ExitCode", 8}, get_exit_code},
    {{"GID", 6}, get_uid},
    {{"Group", 9}, get_user},
    {{"JobID", -12}, get_id},
    {{"JobIDRaw", -12}, get_raw_id},
    {{"JobName", 10}, get_name},
    {{"MaxDiskRead", 12}, get_empty},
    {{"MaxDiskWrite", 12}, get_empty},
    {{"MaxRSS", 10}, get_peak},
    {{"MaxVMSize", 10}, get_empty},
    {{"NCPUS", 10}, get_cpus},
    {{"NNodes", 8}, get_node_count},
    {{"NodeList", 15}, get_nodes},
    {{"NTasks", 8}, get_tasks},
    {{"Partition", 10}, get_partition},
    {{"Planned", 10}, get_waited},
    {{"Priority", 10}, get_priority},
    {{"QOS", 10}, get_qos},
    {{"Reason", 22}, get_reason},
    {{"ReqCPUS", 8}, get_cpus},
    {{"ReqMem", 10}, get_requested_memory},
    {{"ReqNodes", 8}, get_node_count},
    {{"ReqTRES", 10}, get_tres},
    {{"Reserved", 10}, get_waited},
    {{"Start", 19}, get_start},
    {{"State", 10}, get_full_state},
    {{"Submit", 19}, get_submitted},
    {{"SystemCPU", 10}, get_empty},
    {{"Timelimit", 10}, get_limit},
    {{"TimelimitRaw", 10}, get_limit_minutes},
    {{"TotalCPU", 10}, get_used_cpu},
    {{"UID", 6}, get_uid},
    {{"User", 9}, get_user},
    {{"UserCPU", 10}, get_empty},
    {{"WCKey", 10}, get_wckey},
    {{"WorkDir", 20}, get_directory},
    {{NULL, 0}, NULL},
};

static struct slurm_report report_format = {.delimiter = "|"};
static bool omits_steps, has_begun;

/* Not before the scheduler has answered, so that a failure prints no empty table. */
static void begin_table(void)
{
    if (!has_begun)
        report_heading(&report_format);
    has_begun = true;
}

static void print_line(const struct slurm_row *row)
{
    begin_table();
    for (size_t i = 0; i < report_format.count; i++) {
        const char *value = ((const struct field *)report_format.columns[i].field)->get(row);
        report_cell(&report_format, i, strcmp(value, "(null)") == 0 ? "" : value);
    }
}

static void print_row(const struct slurm_row *row, void *context)
{
    const char *command = sched_spec_note(&row->job->brief.spec, SCHED_NOTE_SLURM);
    struct slurm_row step = *row;
    print_line(row);
    if (omits_steps || !command || strcmp(command, "sbatch") != 0 || !row->start_s || row->state == STATE_PENDING)
        return;
    step.is_batch_step = true;
    step.node_count = row->node_count != 0;
    if (row->state == STATE_CANCELLED || row->state == STATE_TIMEOUT)
        step.signal = SIGTERM;
    if (step.signal && row->state != STATE_OUT_OF_MEMORY)
        step.state = STATE_CANCELLED;
    print_line(&step);
}

static uint64_t date_of(const char *text)
{
    time_t date;
    if (!slurm_read_date(text, time(NULL), false, &date))
        slurm_die("Invalid time specification: %s", text);
    return date > 0 ? (uint64_t)date : 1;
}

static bool needs_details(void)
{
    for (size_t i = 0; i < report_format.count; i++)
        if (!list_has("JobID,JobIDRaw,JobName,State,ExitCode,Account,Partition,User,End",
                      report_format.columns[i].field->name))
            return true;
    return false;
}

static bool list_fields(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    for (const struct field *field = fields; field->get; field++)
        printf("%-19s%c", field->field.name, (field - fields) % 4 == 3 || !field[1].get ? '\n' : ' ');
    exit(0);
}

static bool read_unit(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    unit = (char)(value[0] & ~('a' - 'A'));
    return (unit && strchr("KMGTP", unit)) ||
           cli_fail(p, "Invalid unit type '%.20s'. Possible options are 'KMGTP'", value);
}

int sacct_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {
        IGNORED("allclusters", 'L', CLI_NO_VALUE),
        IGNORED("duplicates", 'D', CLI_NO_VALUE),
        IGNORED("local", 0, CLI_NO_VALUE),
        IGNORED("noconvert", 0, CLI_NO_VALUE),
        REFUSED("json", 0, CLI_NO_VALUE, "use `job list --json`"),
        REFUSED("truncate", 'T', CLI_NO_VALUE, "times are those of the whole job"),
        CLI_MORE(slurm_common),
    };
    struct slurm_query query = {.states = STATES_ALL};
    const char *format = NULL, *since = NULL, *until = NULL, *states = NULL;
    bool is_for_all = false, is_brief = false, is_long = false;
    const struct cli_option sacct_options[] = {
        CLI_CALL("accounts", 'A', CLI_VALUE, read_list, &query.accounts),
        CLI_FLAG("allocations", 'X', &omits_steps),
        CLI_FLAG("allusers", 'a', &is_for_all),
        CLI_FLAG("array", 0, &query.splits_arrays),
        CLI_FLAG("brief", 'b', &is_brief),
        CLI_TEXT("delimiter", 0, &report_format.delimiter),
        CLI_TEXT("endtime", 'E', &until),
        CLI_CALL("format", 'o', CLI_VALUE, read_list, &format),
        CLI_CALL("fields", 0, CLI_VALUE, read_list, &format),
        CLI_CALL("helpformat", 'e', CLI_NO_VALUE, list_fields, NULL),
        CLI_CALL("jobs", 'j', CLI_VALUE, read_list, &query.jobs),
        CLI_FLAG("long", 'l', &is_long),
        CLI_CALL("name", 0, CLI_VALUE, read_list, &query.names),
        CLI_TEXT("nodelist", 'N', &query.nodes),
        CLI_FLAG("noheader", 'n', &report_format.has_no_heading),
        CLI_FLAG("parsable", 'p', &report_format.is_parsable),
        CLI_FLAG("parsable2", 'P', &report_format.is_parsable2),
        CLI_CALL("partition", 'r', CLI_VALUE, read_list, &query.partitions),
        CLI_TEXT("starttime", 'S', &since),
        CLI_CALL("state", 's', CLI_VALUE, read_list, &states),
        CLI_CALL("units", 0, CLI_VALUE, read_unit, NULL),
        CLI_CALL("user", 'u', CLI_VALUE, read_list, &query.users),
        CLI_CALL("uid", 0, CLI_VALUE, read_list, &query.users),
        CLI_MORE(accepted),
    };
    char **operands = slurm_parse(argv + 1, sacct_options, 0, 1);
    if (operands[0])
        slurm_die("Unknown arguments: %s", operands[0]);
    if (!format && (is_brief || is_long))
        format = is_long ? LONG_FORMAT : BRIEF_FORMAT;
    if (!format)
        format = getenv("SACCT_FORMAT") ? getenv("SACCT_FORMAT") : DEFAULT_FORMAT;
    report_read_columns(&report_format, format, fields, sizeof *fields);
    if (!query.users && !query.jobs && !is_for_all && slurm_own_user() != OWNER_ADMIN)
        query.users = text_of("%u", slurm_own_user());
    if (states)
        query.states = slurm_read_states(states);
    query.states |= query.states & 1u << STATE_RUNNING ? 1u << STATE_COMPLETING : 0;
    if (since || !query.jobs)
        query.since_s = date_of(since ? since : "today");
    query.until_s = until && strcasecmp(until, "now") != 0 ? date_of(until) : 0; /* clocks of nodes differ a little */
    query.skips_details = !needs_details() && !query.nodes;
    setvbuf(stdout, NULL, _IOFBF, BUFFER_BYTES);
    slurm_rows_each(&query, print_row, NULL);
    begin_table();
    return 0;
}
