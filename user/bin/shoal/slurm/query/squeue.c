#include "fields.h"
#include "slurm/change/planning.h"

#define DEFAULT_FORMAT "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R"
#define LONG_FORMAT    "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R"
#define START_FORMAT   "%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20Y %R"
#define STEP_FORMAT    "%.15i %.8j %.9P %.8u %.9M %N"
#define BUFFER_BYTES   65536u

static struct slurm_listing listing = {.value = squeue_value, .key = squeue_key};
static struct slurm_query query = {.states = STATES_ACTIVE};
static struct {
    const char *format, *names, *sort, *states, *interval, *licenses;
    const char *absent; /* a reservation, which no job has */
    bool has_no_heading, is_long, is_mine, shows_start;
} given;

static void add_line(const struct slurm_row *row, void *context)
{
    if (!given.absent && (!given.licenses || slurm_needs_license(row, given.licenses)))
        listing_add(&listing, row);
}

static void add_steps(const struct slurm_row *row, void *context)
{
    slurm_step_rows_each(row, true, add_line);
}

static const char *state_key(int field, const void *row)
{
    return number_text(((const struct slurm_row *)row)->state);
}

/* Without a value, the list is the operand. */
static bool read_jobs(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    query.has_steps |= option->letter == 's';
    return !value || read_list(p, option, value);
}

static void default_from(const char *variable, const char **value)
{
    const char *text = getenv(variable);
    if (!*value && text && text[0])
        *value = text;
}

static void read_variables(void)
{
    default_from("SQUEUE_ACCOUNT", &query.accounts);
    default_from("SQUEUE_LICENSES", &given.licenses);
    default_from("SQUEUE_NAMES", &query.names);
    default_from("SQUEUE_PARTITION", &query.partitions);
    default_from("SQUEUE_QOS", &query.qos);
    default_from("SQUEUE_SORT", &given.sort);
    default_from("SQUEUE_STATES", &given.states);
    default_from("SQUEUE_USERS", &query.users);
    query.splits_arrays |= getenv("SQUEUE_ARRAY") != NULL;
    if (given.is_long || given.shows_start || query.has_steps)
        return;
    default_from("SQUEUE_FORMAT", &given.format);
    if (!given.format)
        default_from("SQUEUE_FORMAT2", &given.names);
}

static const char *chosen_format(void)
{
    if (given.names)
        return given.names;
    if (given.format)
        return given.format;
    if (query.has_steps)
        return STEP_FORMAT;
    if (given.shows_start)
        return START_FORMAT;
    return given.is_long ? LONG_FORMAT : DEFAULT_FORMAT;
}

static void read_columns(void)
{
    const size_t stride = sizeof *squeue_fields;
    listing.columns = columns_read(chosen_format(), given.names, squeue_fields, stride);
    for (struct slurm_column *column = listing.columns; query.has_steps && !given.names && column->suffix; column++) {
        const int letter = column->field < 0 ? 0 : squeue_fields[column->field].field.letter;
        if (letter == 'i' || letter == 'A') /* they have another meaning for steps */
            column->field = columns_read(letter == 'i' ? "StepID" : "NumTasks", true, squeue_fields, stride)[1].field;
    }
    if (!given.sort && given.shows_start)
        given.sort = "S";
    listing.keys = listing_read_keys(given.sort ? given.sort : "t", squeue_fields, stride);
    if (!given.sort)
        listing.key = state_key;
}

int squeue_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {
        IGNORED("all", 'a', CLI_NO_VALUE),
        IGNORED("array-unique", 0, CLI_NO_VALUE),
        IGNORED("federation", 0, CLI_NO_VALUE),
        IGNORED("hide", 0, CLI_NO_VALUE),
        IGNORED("local", 0, CLI_NO_VALUE),
        IGNORED("sibling", 0, CLI_NO_VALUE),
        WARNED("priority", 'P', CLI_NO_VALUE, "a job has one line for all its partitions"),
        REFUSED("json", 0, CLI_NO_VALUE, "use `job list --json`"),
        REFUSED("yaml", 0, CLI_NO_VALUE, "use `job list --json`"),
        CLI_MORE(slurm_common),
    };
    const struct cli_option squeue_options[] = {
        CLI_CALL("account", 'A', CLI_VALUE, read_list, &query.accounts),
        CLI_FLAG("array", 'r', &query.splits_arrays),
        CLI_TEXT("format", 'o', &given.format),
        CLI_TEXT("Format", 'O', &given.names),
        CLI_TEXT("iterate", 'i', &given.interval),
        CLI_CALL("jobs", 'j', CLI_OPTIONAL_VALUE, read_jobs, &query.jobs),
        CLI_TEXT("licenses", 'L', &given.licenses),
        CLI_FLAG("long", 'l', &given.is_long),
        CLI_FLAG("me", 0, &given.is_mine),
        CLI_CALL("name", 'n', CLI_VALUE, read_list, &query.names),
        CLI_FLAG("noconvert", 0, &slurm_keeps_mib),
        CLI_TEXT("nodelist", 'w', &query.nodes),
        CLI_FLAG("noheader", 'h', &given.has_no_heading),
        CLI_CALL("partition", 'p', CLI_VALUE, read_list, &query.partitions),
        CLI_CALL("qos", 'q', CLI_VALUE, read_list, &query.qos),
        CLI_TEXT("reservation", 'R', &given.absent),
        CLI_TEXT("sort", 'S', &given.sort),
        CLI_FLAG("start", 0, &given.shows_start),
        CLI_CALL("states", 't', CLI_VALUE, read_list, &given.states),
        CLI_CALL("steps", 's', CLI_OPTIONAL_VALUE, read_jobs, &query.jobs),
        CLI_CALL("users", 'u', CLI_VALUE, read_list, &query.users),
        CLI_MORE(accepted),
    };
    for (char **operand = slurm_parse(argv + 1, squeue_options, 0, 1); *operand; operand++)
        query.jobs = query.jobs ? text_of("%s,%s", query.jobs, *operand) : *operand;
    read_variables();
    read_columns();
    if (given.is_mine)
        query.users = text_of("%u", slurm_own_user());
    if (given.states || given.shows_start)
        query.states = slurm_read_states(given.states ? given.states : "PD");
    setvbuf(stdout, NULL, _IOFBF, BUFFER_BYTES);
    if (given.interval)
        listing_iterate(given.interval);
    query.since_s = (uint64_t)time(NULL) - MIN_JOB_AGE_S;
    if ((given.is_long || given.interval) && !given.has_no_heading)
        fputs(ctime(&(time_t){time(NULL)}), stdout);
    if (slurm_rows_each(&query, query.has_steps ? add_steps : add_line, NULL) && !strchr(query.jobs, ',')) {
        fputs("slurm_load_jobs error: Invalid job id specified\n", stderr);
        return 1;
    }
    listing_print(&listing, !given.has_no_heading);
    return 0;
}
