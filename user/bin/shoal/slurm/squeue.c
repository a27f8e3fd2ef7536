#define _GNU_SOURCE
#include "slurm.h"

#define DEFAULT_FORMAT "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R"
#define LONG_FORMAT    "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R"
#define START_FORMAT   "%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20Y %R"
#define BUFFER_BYTES   65536u

static const char *get_used(const struct slurm_row *row)
{
    return slurm_duration(slurm_elapsed_s(row), false);
}

static const char *get_limit(const struct slurm_row *row)
{
    return slurm_limit_s(row) ? slurm_duration(slurm_limit_s(row), false) : "UNLIMITED";
}

static const char *get_left(const struct slurm_row *row)
{
    const uint64_t limit_s = slurm_limit_s(row), used_s = slurm_elapsed_s(row);
    if (!limit_s)
        return "UNLIMITED";
    return slurm_duration(limit_s > used_s ? limit_s - used_s : 0, false);
}

static const char *get_submitted(const struct slurm_row *row)
{
    return slurm_date(row->job->summary.row.submitted_s, "N/A");
}

static const char *get_start(const struct slurm_row *row)
{
    return slurm_date(slurm_start_s(row), "N/A");
}

static const char *get_end(const struct slurm_row *row)
{
    return slurm_date(slurm_end_s(row), row->state == STATE_RUNNING ? "NONE" : "N/A");
}

static const char *get_nodes_or_reason(const struct slurm_row *row)
{
    const bool has_reason = row->state == STATE_PENDING || row->state == STATE_FAILED || row->state == STATE_TIMEOUT;
    return has_reason ? brief_text("(%s)", get_reason(row)) : get_node_list(row);
}

static const char *get_sharing(const struct slurm_row *row)
{
    return row->job->brief.spec.exclusive ? "NO" : "OK";
}

static const char *get_inapplicable(const struct slurm_row *row)
{
    return "N/A";
}

static const char *get_zero(const struct slurm_row *row)
{
    return "0";
}

static const struct field {
    struct slurm_field field;
    slurm_getter *get;
} fields[] = {
    {{'a', "Account", "ACCOUNT"}, get_account},
    {{'A', "JobID", "JOBID"}, get_raw_id},
    {{'b', "tres-per-node", "TRES_PER_NODE"}, get_inapplicable},
    {{'B', "BatchHost", "EXEC_HOST"}, get_batch_host},
    {{'c', "MinCpus", "MIN_CPUS"}, get_node_cpus},
    {{'C', "NumCPUs", "CPUS"}, get_cpus},
    {{'d', "MinTmpDisk", "MIN_TMP_DISK"}, get_zero},
    {{'D', "NumNodes", "NODES"}, get_node_count},
    {{'e', "EndTime", "END_TIME"}, get_end},
    {{'E', "Dependency", "DEPENDENCY"}, get_dependency},
    {{'f', "Feature", "FEATURES"}, get_features},
    {{'F', "ArrayJobID", "ARRAY_JOB_ID"}, get_array_id},
    {{'g', "GroupName", "GROUP"}, get_user},
    {{'G', "GroupID", "GROUP"}, get_uid},
    {{'h', "OverSubscribe", "OVER_SUBSCRIBE"}, get_sharing},
    {{'i', "JobArrayID", "JOBID"}, get_id},
    {{'j', "Name", "NAME"}, get_name},
    {{'k', "Comment", "COMMENT"}, get_comment},
    {{'K', "ArrayTaskID", "ARRAY_TASK_ID"}, get_index},
    {{'l', "TimeLimit", "TIME_LIMIT"}, get_limit},
    {{'L', "TimeLeft", "TIME_LEFT"}, get_left},
    {{'m', "MinMemory", "MIN_MEMORY"}, get_memory},
    {{'M', "TimeUsed", "TIME"}, get_used},
    {{'N', "NodeList", "NODELIST"}, get_node_list},
    {{'o', "Command", "COMMAND"}, get_command},
    {{'p', "Priority", "PRIORITY"}, get_priority},
    {{'P', "Partition", "PARTITION"}, get_partition},
    {{'q', "QOS", "QOS"}, get_qos},
    {{'Q', "PriorityLong", "PRIORITY"}, get_priority},
    {{'r', "Reason", "REASON"}, get_reason},
    {{'R', "ReasonList", "NODELIST(REASON)"}, get_nodes_or_reason},
    {{'S', "StartTime", "START_TIME"}, get_start},
    {{'t', "StateCompact", "ST"}, get_state_code},
    {{'T', "State", "STATE"}, get_state},
    {{'u', "UserName", "USER"}, get_user},
    {{'U', "UserID", "UID"}, get_uid},
    {{'v', "Reservation", "RESERVATION"}, get_null},
    {{'V', "SubmitTime", "SUBMIT_TIME"}, get_submitted},
    {{'w', "WCKey", "WCKEY"}, get_wckey},
    {{'W', "Licenses", "LICENSES"}, get_null},
    {{'y', "Nice", "NICE"}, get_zero},
    {{'Y', "SchedNodes", "SCHEDNODES"}, get_null},
    {{'Z', "WorkDir", "WORK_DIR"}, get_directory},
    {{0, "Cluster", "CLUSTER"}, get_cluster},
    {{0, "cpus-per-task", "CPUS_PER_TASK"}, get_cpus_per_task},
    {{0, "Gres", "TRES_PER_NODE"}, get_inapplicable},
    {{0, "NumTasks", "TASKS"}, get_tasks},
    {{0, "RestartCnt", "RESTART_COUNT"}, get_restarts},
    {{0, "STDERR", "STDERR"}, get_stderr},
    {{0, "STDIN", "STDIN"}, get_stdin},
    {{0, "STDOUT", "STDOUT"}, get_stdout},
    {{0, "tres-alloc", "TRES_ALLOC"}, get_tres},
    {{0, NULL, NULL}, NULL},
};

/* The lines are sorted before they are printed. */
struct line {
    size_t start, end; /* in the text of all */
    char *keys;        /* a string for each field of --sort */
    uint32_t state;
};

static struct {
    const struct slurm_column *columns;
    struct slurm_column *keys; /* `is_right`: descending */
    FILE *text;
    struct line *lines;
    size_t count;
} listing;

static void write_line(FILE *out, const struct slurm_row *row)
{
    for (const struct slurm_column *column = listing.columns; column->suffix; column++) {
        const struct field *field = column->field < 0 ? NULL : &fields[column->field];
        const char *heading = field ? field->field.heading : "";
        column_write(out, column, field && row ? field->get(row) : heading);
    }
    putc('\n', out);
}

static char *keys_of(const struct slurm_row *row)
{
    char *keys = NULL;
    size_t bytes = 0;
    for (const struct slurm_column *key = listing.keys; key && key->suffix; key++) {
        const char *value = fields[key->field].get(row);
        keys = resize(keys, bytes + strlen(value) + 1);
        bytes += strlen(strcpy(keys + bytes, value)) + 1;
    }
    return keys;
}

static void add_line(const struct slurm_row *row, void *context)
{
    const size_t step = 256, start = listing.count ? listing.lines[listing.count - 1].end : 0;
    if (listing.count % step == 0)
        listing.lines = resize(listing.lines, (listing.count + step) * sizeof *listing.lines);
    write_line(listing.text, row);
    listing.lines[listing.count++] = (struct line){start, (size_t)ftell(listing.text), keys_of(row), row->state};
}

static int compare_lines(const void *a, const void *b)
{
    const struct line *x = a, *y = b;
    const char *p = x->keys, *q = y->keys;
    for (const struct slurm_column *key = listing.keys; key && key->suffix;
         key++, p += strlen(p) + 1, q += strlen(q) + 1) {
        const int order = strverscmp(p, q);
        if (order)
            return key->is_right ? -order : order;
    }
    if (!listing.keys && x->state != y->state)
        return x->state < y->state ? -1 : 1;
    return (x->start > y->start) - (x->start < y->start);
}

static void read_sort(const char *list)
{
    size_t count = 0;
    listing.keys = resize(NULL, (strlen(list) + 1) * sizeof *listing.keys);
    for (char **item = split_list(list, ","); *item; item++) {
        const char *letter = *item + strspn(*item, "+-");
        listing.keys[count] = columns_read(brief_text("%%%.1s", letter), false, fields, sizeof *fields)[1];
        listing.keys[count].is_right = **item == '-';
        count += listing.keys[count].field >= 0;
    }
    listing.keys[count].suffix = NULL;
}

static uint32_t print_rows(const struct slurm_query *query, bool has_heading)
{
    char *text = NULL;
    size_t bytes;
    if (!(listing.text = open_memstream(&text, &bytes)))
        slurm_die("out of memory");
    const uint32_t missing = slurm_rows_each(query, add_line, NULL);
    if (missing && !strchr(query->jobs, ',')) {
        fputs("slurm_load_jobs error: Invalid job id specified\n", stderr);
        return 1;
    }
    if (ferror(listing.text) || fclose(listing.text) != 0)
        slurm_die("out of memory");
    if (listing.count)
        qsort(listing.lines, listing.count, sizeof *listing.lines, compare_lines);
    if (has_heading)
        write_line(stdout, NULL);
    for (const struct line *line = listing.lines; line < listing.lines + listing.count; line++)
        fwrite(text + line->start, 1, line->end - line->start, stdout);
    return 0;
}

static bool read_jobs(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    return !value || read_list(p, option, value);
}

int squeue_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {
        IGNORED("all", 'a', CLI_NO_VALUE),
        IGNORED("hide", 0, CLI_NO_VALUE),
        IGNORED("local", 0, CLI_NO_VALUE),
        IGNORED("noconvert", 0, CLI_NO_VALUE),
        REFUSED("iterate", 'i', CLI_VALUE, "run squeue in a loop"),
        REFUSED("json", 0, CLI_NO_VALUE, "use `job list --json`"),
        REFUSED("steps", 's', CLI_OPTIONAL_VALUE, "steps are processes; see `ps -a`"),
        CLI_MORE(slurm_common),
    };
    struct slurm_query query = {.states = STATES_ACTIVE, .since_s = (uint64_t)time(NULL) - MIN_JOB_AGE_S};
    const char *format = NULL, *names = NULL, *sort = NULL, *states = NULL;
    bool has_no_heading = false, is_long = false, is_mine = false, shows_start = false;
    const struct cli_option squeue_options[] = {
        CLI_CALL("account", 'A', CLI_VALUE, read_list, &query.accounts),
        CLI_FLAG("array", 'r', &query.splits_arrays),
        CLI_TEXT("format", 'o', &format),
        CLI_TEXT("Format", 'O', &names),
        CLI_CALL("jobs", 'j', CLI_OPTIONAL_VALUE, read_jobs, &query.jobs), /* otherwise the list is the operand */
        CLI_FLAG("long", 'l', &is_long),
        CLI_FLAG("me", 0, &is_mine),
        CLI_CALL("name", 'n', CLI_VALUE, read_list, &query.names),
        CLI_TEXT("nodelist", 'w', &query.nodes),
        CLI_FLAG("noheader", 'h', &has_no_heading),
        CLI_CALL("partition", 'p', CLI_VALUE, read_list, &query.partitions),
        CLI_TEXT("sort", 'S', &sort),
        CLI_FLAG("start", 0, &shows_start),
        CLI_CALL("states", 't', CLI_VALUE, read_list, &states),
        CLI_CALL("users", 'u', CLI_VALUE, read_list, &query.users),
        CLI_MORE(accepted),
    };
    for (char **operand = slurm_parse(argv + 1, squeue_options, 0, 1); *operand; operand++)
        query.jobs = query.jobs ? text_of("%s,%s", query.jobs, *operand) : *operand;
    if (is_mine)
        query.users = text_of("%u", slurm_own_user());
    if (states || shows_start)
        query.states = slurm_read_states(states ? states : "PD");
    if (!format && !names && (is_long || shows_start))
        format = shows_start ? START_FORMAT : LONG_FORMAT;
    if (!format)
        format = getenv("SQUEUE_FORMAT") ? getenv("SQUEUE_FORMAT") : DEFAULT_FORMAT;
    listing.columns = columns_read(names ? names : format, names, fields, sizeof *fields);
    if (sort)
        read_sort(sort);
    setvbuf(stdout, NULL, _IOFBF, BUFFER_BYTES);
    if (is_long && !has_no_heading)
        fputs(ctime(&(time_t){time(NULL)}), stdout);
    return (int)print_rows(&query, !has_no_heading);
}
