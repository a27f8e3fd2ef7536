/* sprio: what orders the pending jobs. The scheduler compares these values in turn, and does not add them up; see
 * lib/sched/plan/shares.c. */
#include "fields.h"

#include <abi/roles.h>

#define DEFAULT_FORMAT "%.15i %9r %.10Y %.10A %.10F %.11N"
#define LONG_FORMAT    "%.15i %9r %.8u %.8o %.10Y %.10S %.10A %.10B %.10F %.10J %.10P %.10Q %.11N"
#define WHOLE_PPM      1000000u
#define PPM_PER_POINT  100u /* so that a point of fair share weighs as much as one of --nice */

static bool normalizes;

/* The part of the cluster that the job's owner has not used recently, allowing for its shares. */
static uint32_t unused_ppm(const struct slurm_row *row)
{
    static struct control_owner *owners;
    static uint32_t count;
    if (!owners)
        slurm_check(control_owners(control(), false, 0, &owners, &count));
    for (uint32_t i = 0; i < count; i++) {
        const struct job_owner_row *owner = &owners[i].row;
        const uint64_t shares = owner->limits[JOB_LIMIT_SHARES], used = owner->recent_ppm / (shares ? shares : 1);
        if (owner->owner == cluster_user(row->job->summary.classes))
            return used < WHOLE_PPM ? WHOLE_PPM - (uint32_t)used : 0;
    }
    return WHOLE_PPM;
}

static const char *get_share_fraction(const struct slurm_row *row)
{
    const uint32_t ppm = unused_ppm(row);
    return brief_text("%u.%06u", ppm / WHOLE_PPM, ppm % WHOLE_PPM);
}

static const char *get_share(const struct slurm_row *row)
{
    if (normalizes)
        return get_share_fraction(row);
    return number_text(unused_ppm(row) / PPM_PER_POINT);
}

static const char *get_age(const struct slurm_row *row)
{
    return number_text(slurm_pending_s(row));
}

static const struct squeue_field fields[] = {
    {{'a', NULL, "AGE", NULL}, get_age},
    {{'A', NULL, "AGE", NULL}, get_age},
    {{'b', NULL, "ASSOC", "0"}, NULL},
    {{'B', NULL, "ASSOC", "0"}, NULL},
    {{'c', NULL, "CLUSTER", NULL}, get_cluster},
    {{'f', NULL, "FAIRSHARE", NULL}, get_share_fraction},
    {{'F', NULL, "FAIRSHARE", NULL}, get_share},
    {{'i', NULL, "JOBID", NULL}, get_raw_id},
    {{'j', NULL, "JOBSIZE", "0"}, NULL},
    {{'J', NULL, "JOBSIZE", "0"}, NULL},
    {{'n', NULL, "QOSNAME", NULL}, get_qos},
    {{'N', NULL, "NICE", NULL}, get_nice},
    {{'o', NULL, "ACCOUNT", NULL}, get_account},
    {{'p', NULL, "PARTITION", "0"}, NULL},
    {{'P', NULL, "PARTITION", "0"}, NULL},
    {{'q', NULL, "QOS", "0"}, NULL},
    {{'Q', NULL, "QOS", "0"}, NULL},
    {{'r', NULL, "PARTITION", NULL}, get_partition},
    {{'S', NULL, "SITE", "0"}, NULL},
    {{'t', NULL, "TRES", ""}, NULL},
    {{'T', NULL, "TRES", ""}, NULL},
    {{'u', NULL, "USER", NULL}, get_user},
    {{'y', NULL, "PRIORITY", NULL}, get_priority},
    {{'Y', NULL, "PRIORITY", NULL}, get_priority},
    {{0}, NULL},
};

static const char *value_of(int field, const void *row)
{
    if (!row)
        return fields[field].field.heading;
    const char *value = fields[field].field.constant;
    if (fields[field].get)
        value = fields[field].get(row);
    return value;
}

/* Keys compare without a sign. */
static const char *key_of(int field, const void *row)
{
    const char *value = value_of(field, row);
    return strchr("yYN", fields[field].field.letter) ? number_text((uint64_t)(strtoll(value, NULL, 10) - INT32_MIN))
                                                     : value;
}

static void add_line(const struct slurm_row *row, void *listing)
{
    if (slurm_eligible_s(row))
        listing_add(listing, row);
}

int sprio_run(int argc, char **argv)
{
    struct slurm_query query = {.states = 1u << STATE_PENDING};
    const char *format = NULL, *sort = "i";
    bool is_long = false, has_no_heading = false;
    const struct cli_option sprio_options[] = {
        CLI_TEXT("format", 'o', &format),
        CLI_CALL("jobs", 'j', CLI_VALUE, read_list, &query.jobs),
        CLI_FLAG("long", 'l', &is_long),
        CLI_FLAG("noheader", 'h', &has_no_heading),
        CLI_FLAG("norm", 'n', &normalizes),
        CLI_CALL("partition", 'p', CLI_VALUE, read_list, &query.partitions),
        CLI_TEXT("sort", 'S', &sort),
        CLI_CALL("user", 'u', CLI_VALUE, read_list, &query.users),
        IGNORED("federation", 0, CLI_NO_VALUE),
        IGNORED("local", 0, CLI_NO_VALUE),
        IGNORED("sibling", 0, CLI_NO_VALUE),
        REFUSED("weights", 'w', CLI_NO_VALUE, "the priority is not a weighted sum"),
        CLI_MORE(slurm_common),
    };
    slurm_parse_variables("SPRIO_", "FORMAT=format", sprio_options);
    char **operands = slurm_parse(argv + 1, sprio_options, 0, 1);
    if (operands[0])
        slurm_die("Unknown arguments: %s", operands[0]);
    if (!format)
        format = is_long ? LONG_FORMAT : DEFAULT_FORMAT;
    struct slurm_listing listing = {.columns = columns_read(format, false, fields, sizeof *fields),
                                    .keys = listing_read_keys(sort, fields, sizeof *fields),
                                    .value = value_of,
                                    .key = key_of};
    if (slurm_rows_each(&query, add_line, &listing) && !listing.count)
        slurm_die("Invalid job id specified");
    listing_print(&listing, !has_no_heading);
    return 0;
}
