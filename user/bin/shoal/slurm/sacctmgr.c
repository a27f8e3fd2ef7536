/* sacctmgr, as far as clients ask it which accounts a user has. Any account name is accepted at submission, so a user
 * has the account of its own name, and those that its jobs of the last day have named. */
#include "slurm.h"

#include <abi/roles.h>

#define DAY_S 86400u

enum { ACCOUNT, CLUSTER, DEFAULT_ACCOUNT, NAME, PARTITION, QOS, USER };
static const struct report_field fields[] = {{"Account", 10},   {"Cluster", 10}, {"DefaultAccount", 10}, {"Name", 10},
                                             {"Partition", 10}, {"QOS", 20},     {"User", 10},           {NULL, 0}};

static struct slurm_report report_format = {.delimiter = "|"};

static void print_line(const char *user, const char *account, const char *name)
{
    const char *values[] = {[ACCOUNT] = account,
                            [CLUSTER] = slurm_cluster_name(),
                            [DEFAULT_ACCOUNT] = user,
                            [NAME] = name,
                            [PARTITION] = "",
                            [QOS] = "normal",
                            [USER] = user};
    for (size_t i = 0; i < report_format.count; i++)
        report_cell(&report_format, i, values[report_format.columns[i].field - fields]);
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
        .states = STATES_ALL, .users = user, .since_s = (uint64_t)time(NULL) - DAY_S, .skips_details = true};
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
                                                 IGNORED("quiet", 'Q', CLI_NO_VALUE), CLI_MORE(slurm_common)};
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
