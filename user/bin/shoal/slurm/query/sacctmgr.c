/* sacctmgr, as far as clients ask it which accounts a user has. Any account name is accepted at submission, so a user
 * has the account of its own name, and those that its jobs of the last day have named. The limits are those of `job
 * limits`. */
#include "fields.h"

#include <abi/roles.h>
#include <base/time_units.h>

enum {
    ACCOUNT,
    CLUSTER,
    DEFAULT_ACCOUNT,
    NAME,
    PARTITION,
    QOS,
    USER,
    DEFAULT_QOS,
    FAIRSHARE,
    SHARE,
    GROUP_TRES,
    MAX_JOBS,
    MAX_SUBMIT,
    MAX_WALL
};
static const struct report_field fields[] = {{"Account", 10, false},
                                             {"Cluster", 10, false},
                                             {"DefaultAccount", 10, false},
                                             {"Name", 10, false},
                                             {"Partition", 10, false},
                                             {"QOS", 20, false},
                                             {"User", 10, false},
                                             {"DefaultQOS", 10, false},
                                             {"Fairshare", 9, false},
                                             {"Share", 9, false},
                                             {"GrpTRES", 13, false},
                                             {"MaxJobs", 7, false},
                                             {"MaxSubmitJobs", 9, false},
                                             {"MaxWall", 11, false},
                                             {"Description", 13, true},
                                             {"Flags", 13, true},
                                             {"GrpJobs", 13, true},
                                             {"GrpSubmitJobs", 13, true},
                                             {"GrpTRESMins", 13, true},
                                             {"GrpTRESRunMins", 13, true},
                                             {"GrpWall", 13, true},
                                             {"MaxJobsPerUser", 13, true},
                                             {"MaxJobsPU", 13, true},
                                             {"MaxSubmitPU", 13, true},
                                             {"MaxTRES", 13, true},
                                             {"MaxTRESMins", 13, true},
                                             {"MaxTRESPerNode", 13, true},
                                             {"MaxTRESPerUser", 13, true},
                                             {"MaxTRESPU", 13, true},
                                             {"MinTRES", 13, true},
                                             {"Organization", 13, true},
                                             {"ParentName", 13, true},
                                             {"Preempt", 13, true},
                                             {"Priority", 13, true},
                                             {0}};

static struct slurm_report report_format = {.delimiter = "|"};

static const uint64_t *limits_of(const char *user)
{
    static const uint64_t none[JOB_LIMITS];
    static struct control_owner *owners;
    static uint32_t count;
    const uint64_t *limits = none;
    const bool is_account = user[0] && !slurm_users_have(user, OWNER_ADMIN) && !slurm_users_have(user, OWNER_USER_ROLE);
    if (!owners)
        slurm_check(control_owners(control(), false, 0, &owners, &count));
    for (uint32_t i = 0; i < count; i++) {
        if (slurm_users_have(user, owners[i].row.owner))
            return owners[i].row.limits;
        if (owners[i].row.owner == JOB_OWNER_DEFAULT && is_account)
            limits = owners[i].row.limits;
    }
    return limits;
}

static const char *resources_text(const uint64_t *limits)
{
    char size[SLURM_VALUE_BYTES];
    FILE *out = collect_begin();
    if (limits[JOB_LIMIT_MILLICORES])
        fprintf(out, ",cpu=%s", number_text(limits[JOB_LIMIT_MILLICORES] / 1000));
    if (limits[JOB_LIMIT_MEMORY])
        fprintf(out, ",mem=%s", slurm_size_text(limits[JOB_LIMIT_MEMORY] >> 20, size));
    const char *text = collect_end(out);
    return text + (text[0] != 0);
}

static const char *limit_text(const uint64_t *limits, size_t field)
{
    switch (field) {
    case FAIRSHARE:
    case SHARE:
        return limits[JOB_LIMIT_SHARES] ? number_text(limits[JOB_LIMIT_SHARES]) : "1";
    case GROUP_TRES:
        return resources_text(limits);
    case MAX_JOBS:
        return limits[JOB_LIMIT_RUNNING] ? number_text(limits[JOB_LIMIT_RUNNING]) : "";
    case MAX_SUBMIT:
        return limits[JOB_LIMIT_JOBS] ? number_text(limits[JOB_LIMIT_JOBS]) : "";
    case MAX_WALL:
        return limits[JOB_LIMIT_TIME] ? slurm_duration(limits[JOB_LIMIT_TIME] / 1000, true) : "";
    default:
        return "";
    }
}

static void print_line(const char *user, const char *account, const char *name)
{
    const char *values[] = {[ACCOUNT] = account,
                            [CLUSTER] = slurm_cluster_name(),
                            [DEFAULT_ACCOUNT] = user,
                            [NAME] = name,
                            [PARTITION] = "",
                            [QOS] = "normal",
                            [USER] = user,
                            [DEFAULT_QOS] = "normal"};
    for (size_t i = 0; i < report_format.count; i++) {
        const size_t field = (size_t)(report_format.columns[i].field - fields);
        report_cell(&report_format, i, field < FAIRSHARE ? values[field] : limit_text(limits_of(user), field));
    }
}

static void add_account(const struct slurm_row *row, void *context)
{
    const char **accounts = context;
    if (!list_has(*accounts, get_account(row)))
        *accounts = text_of("%s,%s", *accounts, get_account(row));
}

static void print_user(const char *user, const char *wanted_accounts, bool has_associations)
{
    const struct slurm_query query = {
        .states = STATES_ALL, .users = user, .since_s = (uint64_t)time(NULL) - S_PER_DAY, .skips_details = true};
    const char *accounts = user;
    if (has_associations)
        slurm_rows_each(&query, add_account, &accounts);
    for (char **account = split_list(wanted_accounts ? wanted_accounts : accounts, ","); *account; account++)
        print_line(user, *account, user);
}

/* Slurm's words may be cut short, and may end with an s. */
static bool means(const char *word, const char *whole)
{
    const size_t length = strcspn(word, "=");
    return length && strncasecmp(word, whole, length) == 0;
}

int sacctmgr_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {IGNORED("immediate", 'i', CLI_NO_VALUE),
                                                 IGNORED("readonly", 'r', CLI_NO_VALUE),
                                                 IGNORED("quiet", 'Q', CLI_NO_VALUE),
                                                 {.letter = 'h', .read = report_help},
                                                 CLI_MORE(slurm_common)};
    bool has_associations = false;
    const struct cli_option sacctmgr_options[] = {
        CLI_FLAG("associations", 's', &has_associations),
        CLI_FLAG("noheader", 'n', &report_format.has_no_heading),
        CLI_FLAG("parsable", 'p', &report_format.is_parsable),
        CLI_FLAG("parsable2", 'P', &report_format.is_parsable2),
        CLI_MORE(accepted),
    };
    char **words = slurm_parse(argv + 1, sacctmgr_options, 0, 1);
    if (!words[0] || !words[1] || !(means(words[0], "list") || means(words[0], "show")))
        slurm_die("only `list` and `show` are supported; `access` manages Shoal's accounts");
    const char *entity = words[1], *users = text_of("%s", slurm_user_name(slurm_own_user())), *accounts = NULL;
    const bool is_user = means(entity, "users"), is_cluster = means(entity, "clusters"), is_qos = means(entity, "qos");
    if (!is_user && !is_cluster && !is_qos && !means(entity, "associations") && !means(entity, "accounts"))
        slurm_die("%s is not supported; list user, association, account, cluster or qos", entity);
    const char *format = is_qos ? "Name" : "Cluster,Account,User,Partition,QOS";
    for (char **word = words + 2; *word; word++) {
        const char *value = strchr(*word, '=') ? strchr(*word, '=') + 1 : NULL;
        if (value && means(*word, "format"))
            format = value;
        else if (value && means(*word, "accounts"))
            accounts = value;
        else if (value && (means(*word, "users") || (is_user && means(*word, "names"))))
            users = value;
        else if (!value && strncasecmp(*word, "withassoc", strlen("withassoc")) == 0)
            has_associations = true;
        else if (!value && strcasecmp(*word, "where") != 0)
            *(is_user ? &users : &accounts) = *word;
        else if (value && !means(*word, "clusters"))
            slurm_die("Unknown condition: %s", *word);
    }
    report_read_columns(&report_format, format, fields, sizeof *fields);
    (void)slurm_users_have(users, OWNER_ADMIN);
    report_heading(&report_format);
    if (is_cluster || is_qos)
        print_line("", "", is_qos ? "normal" : slurm_cluster_name());
    for (char **user = split_list(users, ","); *user && !is_cluster && !is_qos; user++)
        print_user(*user, accounts, has_associations || !is_user);
    return 0;
}
