/* scontrol create, update and delete, for partitions and reservations. They become the settings of `job partition` and
 * `job window`. */
#include "planning.h"

#include <os/account.h>
#include <os/account_groups.h>

#include "changes.h"

#define SETTINGS_MAX 32u

/* KEY=VALUE, KEY+=VALUE or KEY-=VALUE. */
struct assignment {
    const char *key, *value;
    char sign; /* 0: none */
};

static struct control_setting settings[SETTINGS_MAX + 1];

static void add_setting(const char *key, const char *value)
{
    static uint32_t count;
    if (count == SETTINGS_MAX)
        slurm_die("there are too many settings");
    settings[count++] = (struct control_setting){key, value};
}

static const char *key_of(const char *word)
{
    return text_of("%.*s", (int)strcspn(word, "+-="), word);
}

static struct assignment assignment_of(const char *word)
{
    const char *key = key_of(word), *rest = word + strlen(key);
    const bool has_sign = rest[0] && rest[0] != '=';
    const char *equals = has_sign ? rest + 1 : rest;
    if (*equals != '=')
        slurm_die("Invalid input: %s", word);
    if (has_sign && !means(key, "Nodes", 4))
        slurm_die("%s is not supported: only Nodes takes += and -=", word);
    return (struct assignment){key, equals + 1, has_sign ? rest[0] : 0};
}

static const char *in_lower_case(const char *text)
{
    return strlwr(text_of("%s", text));
}

static bool is_partition_key(const char *key)
{
    return means(key, "PartitionName", 3);
}

static bool is_reservation_key(const char *key)
{
    return means(key, "ReservationName", 3);
}

/* ---- values ---- */

/* Applies the assignment to *nodes. */
static const char *nodes_value(struct assignment a, struct node_set *nodes)
{
    const bool is_all = strcasecmp(a.value, "ALL") == 0;
    const char *list = a.value[0] ? a.value : NULL;
    const struct node_set named = is_all ? *slurm_nodes() : slurm_read_node_set(list);
    if (!a.sign)
        *nodes = (struct node_set){0};
    (a.sign == '-' ? node_set_subtract : node_set_unite)(nodes, &named);
    node_set_intersect(nodes, slurm_nodes());
    if (is_all && a.sign != '-')
        return "all";
    FILE *out = collect_begin();
    EACH_NODE_OF (node, nodes)
        fprintf(out, "%s%u", node == node_set_next(nodes, 0) ? "" : ",", node);
    return text_of("%s", collect_end(out));
}

static const char *limit_value(struct assignment a)
{
    uint64_t minutes = 0;
    if (strcasecmp(a.value, "NONE") != 0 && !slurm_read_limit(a.value, &minutes))
        slurm_die("Invalid %s value: %s", a.key, a.value);
    return minutes ? text_of("%llum", (unsigned long long)minutes) : "none";
}

/* As a time limit, 0 means that there is none. It must not close nodes permanently. */
static const char *duration_value(struct assignment a)
{
    return a.value[strspn(a.value, "0:-")] ? limit_value(a) : "0";
}

static const char *date_value(struct assignment a)
{
    time_t date;
    if (!slurm_read_date(a.value, time(NULL), true, &date))
        slurm_die("Invalid %s value: %s", a.key, a.value);
    return text_of("@%lld", (long long)date);
}

/* ---- partitions ---- */

static bool means_everybody(const char *list)
{
    return !list[0] || strcasecmp(list, "ALL") == 0;
}

/* AllowGroups and AllowAccounts set the same list. In Slurm a job must pass both, so ALL yields to the other. */
static const char *combine_allowed(const char *before, const char *given)
{
    if (!before || means_everybody(before))
        return given;
    if (!means_everybody(given) && strcmp(before, given) != 0)
        slurm_die("AllowGroups and AllowAccounts differ; give one of them, which can name both groups and accounts");
    return before;
}

static void append_name(const char **list, const char *name)
{
    *list = *list ? text_of("%s,%s", *list, name) : name;
}

static void add_allowed(const char *list)
{
    const char *accounts = NULL, *groups = NULL;
    for (char **name = split_list(means_everybody(list) ? "" : list, ","); *name; name++) {
        uint32_t id;
        if (list_has("root,admin,user", *name) || os_account_id(control()->cluster, *name, &id) == E_OK)
            append_name(&accounts, strcmp(*name, "root") == 0 ? "admin" : *name);
        else if (os_group_id(control()->cluster, *name, &id) == E_OK)
            append_name(&groups, *name);
        else
            slurm_die("%s: no such account or group; `access list` and `access group list` list them", *name);
    }
    add_setting("accounts", accounts ? accounts : "none");
    add_setting("groups", groups ? groups : "none");
}

/* A partition with groups shows AllowAccounts=ALL, so setting that value must not open it. */
static bool repeats_all_accounts(struct assignment a, const struct slurm_partition *old)
{
    return means(a.key, "AllowAccounts", 6) && means_everybody(a.value) && old->defined && old->defined->groups.count;
}

static void add_to_partition(struct assignment a, struct node_set *nodes, const char **allowed)
{
    if (means(a.key, "Nodes", 4)) {
        add_setting("require", "none");
        add_setting("nodes", nodes_value(a, nodes));
    } else if (means(a.key, "Default", 7)) {
        add_setting("default", a.value);
    } else if (means(a.key, "DefaultTime", 8)) {
        add_setting("time", limit_value(a));
    } else if (means(a.key, "MaxTime", 4)) {
        add_setting("max-time", limit_value(a));
    } else if (means(a.key, "State", 2)) {
        add_setting("state", in_lower_case(a.value));
    } else if (means(a.key, "AllowGroups", 6) || means(a.key, "AllowAccounts", 6)) {
        *allowed = combine_allowed(*allowed, a.value);
    } else {
        slurm_die("%s is not supported for a partition; see `help scontrol`", a.key);
    }
}

static void set_partition(bool creates, const char *name, char **words)
{
    const struct slurm_partition *old = slurm_partitions();
    while (old->name && strcmp(old->name, name) != 0)
        old++;
    if (creates ? old->defined != NULL : !old->name)
        slurm_die("the partition %s %s", name, creates ? "already exists" : "does not exist");
    const bool is_implicit = old->name && !old->defined;
    struct node_set nodes = old->nodes;
    const char *allowed = NULL;
    if (is_implicit)
        add_setting("default", "yes");
    else if (creates)
        add_setting("nodes", "");
    for (; *words; words++) {
        const struct assignment a = assignment_of(*words);
        if (!repeats_all_accounts(a, old))
            add_to_partition(a, &nodes, &allowed);
    }
    if (allowed)
        add_allowed(allowed);
    slurm_check(control_partition_set(control(), name, settings));
    if (is_implicit)
        fail("warning: the partition %s was not defined until now, so its settings apply only to new jobs", name);
}

/* ---- reservations ---- */

static const struct job_window_row *window_named(const char *name)
{
    uint32_t i = 0;
    while (slurm_window(i) && strcmp(slurm_window(i)->name, name) != 0)
        i++;
    return slurm_window(i);
}

static const char *unused_name(void)
{
    for (uint32_t n = 1;; n++)
        if (!window_named(brief_text("root_%u", n)))
            return text_of("root_%u", n);
}

/* A window always acts as with the other flags that this accepts. */
static bool has_maintenance_flag(const char *flags)
{
    bool has_flag = false;
    for (char **flag = split_list(flags, ","); *flag; flag++) {
        if (means(*flag, "MAINTENANCE", 3))
            has_flag = true;
        else if (!list_has("ignore_jobs,overlap,spec_nodes,all_nodes", in_lower_case(*flag)))
            slurm_die("the flag %s is not supported; a reservation is a single maintenance window", *flag);
    }
    return has_flag;
}

static void add_to_window(struct assignment a, struct node_set *nodes, bool *is_maintenance)
{
    if (means(a.key, "Nodes", 4))
        add_setting("nodes", nodes_value(a, nodes));
    else if (means(a.key, "StartTime", 5))
        add_setting("start", date_value(a));
    else if (means(a.key, "EndTime", 3))
        add_setting("end", date_value(a));
    else if (means(a.key, "Duration", 3))
        add_setting("duration", duration_value(a));
    else if (means(a.key, "Flags", 4))
        *is_maintenance |= has_maintenance_flag(a.value);
    else if (!means(a.key, "Users", 4) && !means(a.key, "Accounts", 7))
        slurm_die("%s is not supported for a reservation; see `help scontrol`", a.key);
    else if (strcmp(a.value, "root") != 0)
        fail("warning: %s has no effect: no job starts in a maintenance window", a.key);
}

static void set_window(bool creates, const char *name, char **words)
{
    const struct job_window_row *old = window_named(name);
    bool is_maintenance = !creates;
    struct node_set nodes = old ? slurm_window_nodes(old) : (struct node_set){0};
    if (creates != !old)
        slurm_die("the reservation %s %s", name, creates ? "already exists" : "does not exist");
    for (; *words; words++)
        add_to_window(assignment_of(*words), &nodes, &is_maintenance);
    if (!is_maintenance)
        slurm_die("only reservations with Flags=MAINT are supported; a partition can keep nodes for some accounts");
    slurm_check(control_window_set(control(), name, settings));
    if (creates)
        printf("Reservation created: %s\n", name);
    else
        puts("Reservation updated.");
}

/* ---- the command ---- */

static bool has_key(char **words, bool (*is_key)(const char *key))
{
    while (*words && !is_key(key_of(*words)))
        words++;
    return *words;
}

/* Removes KEY, KEY=NAME and KEY NAME from the words. NULL: they have no name. */
static const char *take_name(char **words, bool (*is_key)(const char *key))
{
    const char *name = NULL;
    char **rest = words;
    for (; *words; words++) {
        if (!is_key(key_of(*words)))
            *rest++ = *words;
        else if (strchr(*words, '='))
            name = assignment_of(*words).value;
        else if (words[1] && !strchr(words[1], '='))
            name = *++words;
    }
    *rest = NULL;
    return name;
}

bool slurm_change_plan(enum plan_action action, char **words)
{
    const bool is_partition_first = words[0] && is_partition_key(key_of(words[0]));
    const bool is_window = !is_partition_first && has_key(words, is_reservation_key);
    if (!is_window && !has_key(words, is_partition_key))
        return false;
    const char *name = take_name(words, is_window ? is_reservation_key : is_partition_key);
    if (!name && !(is_window && action == PLAN_CREATE))
        slurm_die("%s is missing", is_window ? "ReservationName" : "PartitionName");
    if (action == PLAN_DELETE && words[0])
        slurm_die("Invalid input: %s", words[0]);
    if (action == PLAN_UPDATE && !words[0])
        slurm_die("No changes specified");
    (void)slurm_nodes();
    if (action == PLAN_DELETE)
        slurm_check(is_window ? control_window_remove(control(), name) : control_partition_remove(control(), name));
    else if (is_window)
        set_window(action == PLAN_CREATE, name ? name : unused_name(), words);
    else
        set_partition(action == PLAN_CREATE, name, words);
    return true;
}
