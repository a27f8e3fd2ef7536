/* Partitions, and the limits and use of owners. */
#include <base/vector.h>
#include <control/queue.h>

#include "../private.h"

#include <control/cluster.h>
#include <os/account.h>
#include <os/account_groups.h>
#include <sched/node_ranges.h>

err_t policy_change_result(struct control *c, err_t err, const char *subject, const char *refusal)
{
    if (err == E_NO_RIGHT)
        return control_fail(
            c, err,
            "permission denied: only an admin can change partitions and limits, licenses and maintenance windows");
    if (err)
        return err;
    return scheduler_refusal(c, subject, refusal);
}

err_t policy_list_result(err_t err)
{
    return err == E_NOT_FOUND ? E_OK : err;
}

static_assert(CLUSTER_NODES_MAX <= JOB_LISTED_NODES_MAX, "a list holds every node once");

err_t policy_read_nodes(struct control *c, const char *text, struct job_node_list *list)
{
    *list = (struct job_node_list){.is_listed = strcmp(text, "all") != 0};
    if (!list->is_listed || !*text)
        return E_OK;
    struct node_set seen = {0};
    for (size_t length; *text; text += length + (text[length] == ',')) {
        char word[JOB_NAME_MAX + 1];
        struct node_set named = {0};
        length = strcspn(text, ",");
        snprintf(word, sizeof word, "%.*s", (int)length, text);
        if (!length)
            return control_fail(
                c, E_INVALID, "invalid nodes: expected all, or names and ranges such as 3-40 with commas between them");
        if (control_node_set_parse(c, word, &named))
            return E_INVALID;
        node_set_subtract(&named, &seen);
        node_set_unite(&seen, &named);
        EACH_NODE_OF (node, &named)
            list->numbers[list->count++] = (uint16_t)node;
    }
    return E_OK;
}

const char *control_owner_text(uint32_t user, char text[CONTROL_TEXT_BYTES])
{
    const uint32_t role = user == OWNER_ADMIN ? CLASS_ADMIN : 0;
    const struct job_summary job = {.classes = user_is_account(user) ? user << ACCOUNT_SHIFT : role};
    return user == JOB_OWNER_DEFAULT ? "default" : control_job_owner_text(&job, text);
}

static err_t find_owner(struct control *c, const char *name, uint32_t *user_out)
{
    if (strcmp(name, "admin") == 0 || strcmp(name, "user") == 0) {
        *user_out = name[0] == 'a' ? OWNER_ADMIN : OWNER_USER_ROLE;
        return E_OK;
    }
    if (os_account_id(c->cluster, name, user_out))
        return control_fail(c, E_INVALID, "%.70s: no such account; `access list` lists them", name);
    return E_OK;
}

/* Reads a value as the job option `key` would. */
static err_t read_as(struct control *c, const char *key, const struct control_setting *setting, struct sched_spec *out)
{
    struct sched_draft draft;
    sched_draft_init(&draft);
    const bool is_valid = sched_draft_option(&draft, key, setting->value);
    *out = draft.spec;
    if (is_valid)
        return E_OK;
    return control_fail(c, E_INVALID, "invalid %s '%.70s': expected %s", setting->key, setting->value,
                        sched_option_expects(key));
}

/* ---- partitions ---- */

const char *control_partition_state_text(uint32_t state)
{
    static const char *const texts[] = {"up", "down", "drain", "inactive"};
    return state <= JOB_PARTITION_INACTIVE ? texts[state] : "unknown";
}

const char *control_group_text(struct control *c, uint32_t group, char text[CONTROL_TEXT_BYTES])
{
    static_assert(CONTROL_TEXT_BYTES > ACCOUNT_NAME_MAX, "a name fits");
    if (os_group_name(c->cluster, group, text))
        snprintf(text, CONTROL_TEXT_BYTES, "%u", group);
    return text;
}

static err_t read_with_members(struct control *c, uint32_t index, struct control_partition *p)
{
    return SCHEDULER_CALL(c, partition_members, index, &p->plan, sizeof p->plan, NULL, &p->members, sizeof p->members,
                          NULL, &p->groups, sizeof p->groups, NULL);
}

err_t control_partitions(struct control *c, struct control_partition **partitions_out, uint32_t *count)
{
    struct control_partition partition;
    err_t err = E_OK;
    *partitions_out = NULL;
    for (*count = 0; *count < JOB_PARTITIONS_MAX; ++*count) {
        err = read_with_members(c, *count, &partition);
        if (err)
            break;
        if (!GROW_ARRAY(partitions_out, *count, 1, realloc))
            return control_fail(c, E_NO_MEMORY, "out of memory");
        (*partitions_out)[*count] = partition;
    }
    return policy_list_result(err);
}

static err_t find_partition(struct control *c, const char *name, struct control_partition *p, bool *exists_out)
{
    struct job_partition_row *row = &p->plan.row;
    err_t err = E_OK;
    c->intent = JOB_INTENT_CHANGE;
    *exists_out = false;
    for (uint32_t i = 0; !err && !*exists_out; i++) {
        err = read_with_members(c, i, p);
        *exists_out = !err && strcmp(row->name, name) == 0;
    }
    if (err != E_NOT_FOUND)
        return err;
    *p = (struct control_partition){0};
    if (!name[0] || name[sched_name_span(name)] || strlcpy(row->name, name, sizeof row->name) >= sizeof row->name)
        return control_fail(c, E_INVALID, "a partition's name has up to %u letters, digits, '.', '_' or '-'",
                            JOB_PARTITION_NAME_MAX);
    return E_OK;
}

static err_t read_accounts(struct control *c, const char *list, struct job_partition_row *row)
{
    char name[ACCOUNT_NAME_MAX + 2];
    for (size_t length;; list += length + 1) {
        uint32_t user;
        length = strcspn(list, ",");
        snprintf(name, sizeof name, "%.*s", (int)length, list);
        const err_t err = find_owner(c, name, &user);
        if (err)
            return err;
        if (row->account_count == JOB_PARTITION_USERS)
            return control_fail(c, E_INVALID, "a partition lists at most %u accounts", JOB_PARTITION_USERS);
        row->accounts[row->account_count++] = (uint16_t)user;
        if (!list[length])
            return E_OK;
    }
}

static err_t read_groups(struct control *c, const char *list, struct job_partition_groups *groups)
{
    char name[ACCOUNT_NAME_MAX + 2];
    for (size_t length;; list += length + 1) {
        length = strcspn(list, ",");
        snprintf(name, sizeof name, "%.*s", (int)length, list);
        if (groups->count == JOB_PARTITION_GROUPS)
            return control_fail(c, E_INVALID, "a partition lists at most %u groups", JOB_PARTITION_GROUPS);
        if (length > ACCOUNT_NAME_MAX || os_group_id(c->cluster, name, &groups->ids[groups->count++]))
            return control_fail(c, E_INVALID, "%s: no such group; `access group list` lists them", name);
        if (!list[length])
            return E_OK;
    }
}

static err_t read_state(struct control *c, const char *text, uint32_t *state_out)
{
    for (*state_out = JOB_PARTITION_UP; *state_out <= JOB_PARTITION_INACTIVE; ++*state_out)
        if (strcmp(text, control_partition_state_text(*state_out)) == 0)
            return E_OK;
    return control_fail(c, E_INVALID, "invalid state '%.70s': expected up, down, drain or inactive", text);
}

static err_t apply_to_partition(struct control *c, const struct control_setting *setting, struct control_partition *p)
{
    struct job_partition_plan *plan = &p->plan;
    struct job_partition_row *row = &plan->row;
    const bool clears = strcmp(setting->value, "none") == 0;
    struct sched_spec read = {0};
    err_t err = E_OK;
    if (strcmp(setting->key, "nodes") == 0)
        return policy_read_nodes(c, clears ? "all" : setting->value, &plan->nodes);
    if (strcmp(setting->key, "state") == 0)
        return read_state(c, setting->value, &plan->state);
    if (strcmp(setting->key, "accounts") == 0) {
        row->account_count = 0;
        if (clears)
            return E_OK;
        return read_accounts(c, setting->value, row);
    }
    if (strcmp(setting->key, "groups") == 0) {
        p->groups.count = 0;
        if (clears)
            return E_OK;
        return read_groups(c, setting->value, &p->groups);
    }
    if (strcmp(setting->key, "default") == 0) {
        err = read_as(c, "hold", setting, &read);
        row->is_default = read.hold;
    } else if (strcmp(setting->key, "require") == 0) {
        if (clears)
            err = E_OK;
        else
            err = read_as(c, "require", setting, &read);
        if (strlcpy(row->require, clears ? "" : setting->value, sizeof row->require) >= sizeof row->require)
            err = control_fail(c, E_INVALID, "the constraint is too long");
        else if (sched_node_ranges_of(row->require))
            err = control_fail(c, E_INVALID, "a partition's constraint cannot have ranges; use the setting `nodes`");
    } else if (strcmp(setting->key, "time") == 0 || strcmp(setting->key, "max-time") == 0) {
        if (clears)
            err = E_OK;
        else
            err = read_as(c, "timeout", setting, &read);
        *(setting->key[0] == 't' ? &row->default_ms : &row->max_ms) = read.timeout_ms;
    } else {
        err = control_fail(
            c, E_INVALID,
            "unknown setting '%.40s': expected nodes, require, state, default, time, max-time, accounts or groups",
            setting->key);
    }
    return err;
}

static err_t store_partition(struct control *c, const struct control_partition *p)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    const err_t err =
        SCHEDULER_CALL(c, set_partition_groups, &p->plan, sizeof p->plan, &p->groups, sizeof p->groups, refusal);
    return policy_change_result(c, err, p->plan.row.name, refusal);
}

err_t control_partition_set(struct control *c, const char *name, const struct control_setting *settings)
{
    struct control_partition partition;
    bool exists;
    err_t err = find_partition(c, name, &partition, &exists);
    for (; !err && settings->key; settings++)
        err = apply_to_partition(c, settings, &partition);
    if (err)
        return err;
    return store_partition(c, &partition);
}

err_t control_partition_remove(struct control *c, const char *name)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    struct control_partition partition;
    bool exists;
    err_t err = find_partition(c, name, &partition, &exists);
    if (!err && !exists)
        return control_fail(c, E_NOT_FOUND, "%s: no such partition; `job partitions` lists them", name);
    if (err)
        return err;
    err = SCHEDULER_CALL(c, set_partition_plan, &partition.plan, sizeof partition.plan, true, refusal);
    return policy_change_result(c, err, name, refusal);
}

static void partition_json(struct control *c, struct json *j, const struct control_partition *partition)
{
    const struct job_partition_plan *plan = &partition->plan;
    const struct job_partition_row *row = &plan->row;
    char text[CONTROL_TEXT_BYTES];
    json_object(j, NULL);
    json_string(j, "name", row->name);
    json_string(j, "state", control_partition_state_text(plan->state));
    json_bool(j, "default", row->is_default);
    json_string(j, "require", row->require[0] ? row->require : NULL);
    json_uint(j, "time_ms", row->default_ms);
    json_uint(j, "max_time_ms", row->max_ms);
    json_array(j, "nodes");
    EACH_NODE_OF (node, &partition->members)
        json_uint(j, NULL, node);
    json_end(j);
    json_array(j, "accounts");
    for (uint32_t i = 0; i < row->account_count; i++)
        json_string(j, NULL, control_owner_text(row->accounts[i], text));
    json_end(j);
    json_array(j, "groups");
    for (uint32_t i = 0; i < partition->groups.count; i++)
        json_string(j, NULL, control_group_text(c, partition->groups.ids[i], text));
    json_end(j);
    json_end(j);
}

err_t control_partitions_write(struct control *c, struct json *j)
{
    struct control_partition *rows;
    uint32_t count;
    const err_t err = control_partitions(c, &rows, &count);
    if (!err) {
        json_array(j, NULL);
        for (uint32_t i = 0; i < count; i++)
            partition_json(c, j, &rows[i]);
        json_end(j);
    }
    free(rows);
    return err;
}

/* ---- owners ---- */

static const struct {
    const char *key, *option, *field;
} limit_names[JOB_LIMITS] = {{"cpu", "cpu", "millicores"},    {"mem", "mem", "memory_bytes"},
                             {"running", "count", "running"}, {"jobs", "count", "jobs"},
                             {"time", "timeout", "time_ms"},  {"shares", "count", "shares"}};

static err_t read_limit(struct control *c, const struct control_setting *setting, uint32_t limit, uint64_t *value_out)
{
    struct sched_spec read;
    const uint64_t whole = sched_job_id(setting->value);
    *value_out = strcmp(setting->value, "none") == 0 ? JOB_UNLIMITED : 0;
    if (*value_out || strcmp(setting->value, "default") == 0)
        return E_OK;
    if (limit == JOB_LIMIT_MILLICORES && whole && whole <= UINT32_MAX) { /* more than one task can have */
        *value_out = whole * 1000;
        return E_OK;
    }
    const err_t err = read_as(c, limit_names[limit].option, setting, &read);
    const uint64_t values[JOB_LIMITS] = {read.millicores, read.memory_bytes, read.count,
                                         read.count,      read.timeout_ms,   read.count};
    *value_out = values[limit];
    return err;
}

err_t control_limits_set(struct control *c, const char *owner, const struct control_setting *settings)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    uint64_t limits[JOB_LIMITS] = {0};
    uint32_t user = JOB_OWNER_DEFAULT, which = 0;
    err_t err = E_OK;
    if (strcmp(owner, "default") != 0)
        err = find_owner(c, owner, &user);
    for (; !err && settings->key; settings++) {
        uint32_t limit = 0;
        while (limit < JOB_LIMITS && strcmp(settings->key, limit_names[limit].key) != 0)
            limit++;
        if (limit == JOB_LIMITS)
            return control_fail(c, E_INVALID, "unknown limit '%.40s': expected cpu, mem, running, jobs, time or shares",
                                settings->key);
        err = read_limit(c, settings, limit, &limits[limit]);
        which |= 1u << limit;
    }
    if (err)
        return err;
    c->intent = JOB_INTENT_CHANGE;
    return policy_change_result(c, SCHEDULER_CALL(c, set_limits, user, which, limits, sizeof limits, refusal), owner,
                                refusal);
}

struct owner_list {
    struct control_owner *owners;
    uint32_t count;
    bool is_out_of_memory;
};

static struct control_owner *owner_in(struct owner_list *list, uint32_t user)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (list->owners[i].row.owner == user)
            return &list->owners[i];
    if (!GROW_ARRAY(&list->owners, list->count, 1, realloc)) {
        list->is_out_of_memory = true;
        return NULL;
    }
    list->owners[list->count] = (struct control_owner){.row.owner = user};
    return &list->owners[list->count++];
}

static void add_finished(const struct job_summary *job, void *list)
{
    struct control_owner *owner = owner_in(list, cluster_user(job->classes));
    if (!owner)
        return;
    owner->finished++;
    if (job->row.state == JOB_FAILED)
        owner->failed++;
    owner->used_cpu_ms += job->cpu_ms;
}

static err_t read_owners(struct control *c, struct owner_list *list)
{
    struct job_owner_row rows[SCHEDULER_OWNERS_ROWS_MAX / sizeof(struct job_owner_row)];
    for (uint32_t first = 0, bytes = sizeof rows; bytes == sizeof rows;) {
        const err_t err = SCHEDULER_CALL(c, owners, first, rows, sizeof rows, &bytes);
        if (err)
            return policy_list_result(err);
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; first = rows[i++].owner + 1) {
            struct control_owner *owner = owner_in(list, rows[i].owner);
            if (owner)
                owner->row = rows[i];
        }
    }
    return E_OK;
}

err_t control_owners(struct control *c, bool has_period, uint64_t since_s, struct control_owner **owners_out,
                     uint32_t *count_out)
{
    struct owner_list list = {0};
    const struct control_job_filter filter = {.state = "finished", .since_s = since_s};
    err_t err = read_owners(c, &list);
    if (!err && has_period)
        err = control_jobs_query(c, &filter, add_finished, &list);
    *owners_out = list.owners;
    *count_out = list.count;
    if (!list.is_out_of_memory)
        return err;
    return control_fail(c, E_NO_MEMORY, "out of memory");
}

static void owner_json(struct json *j, const struct control_owner *owner, bool has_period)
{
    const struct job_owner_row *row = &owner->row;
    char text[CONTROL_TEXT_BYTES];
    json_object(j, NULL);
    json_string(j, "owner", control_owner_text(row->owner, text));
    json_object(j, "limits");
    for (uint32_t i = 0; i < JOB_LIMITS; i++)
        json_uint(j, limit_names[i].field, row->limits[i]);
    json_end(j);
    json_uint(j, "millicores", row->millicores);
    json_uint(j, "memory_bytes", row->memory_bytes);
    json_uint(j, "running", row->running);
    json_uint(j, "jobs", row->jobs);
    json_uint(j, "reserved_cpu_ms", row->cpu_ms);
    json_uint(j, "recent_ppm", row->recent_ppm);
    if (has_period) {
        json_uint(j, "finished", owner->finished);
        json_uint(j, "failed", owner->failed);
        json_uint(j, "cpu_ms", owner->used_cpu_ms);
    }
    json_end(j);
}

err_t control_owners_write(struct control *c, struct json *j, bool has_period, uint64_t since_s)
{
    struct control_owner *owners;
    uint32_t count;
    const err_t err = control_owners(c, has_period, since_s, &owners, &count);
    if (!err) {
        json_array(j, NULL);
        for (uint32_t i = 0; i < count; i++)
            if (!has_period || owners[i].row.owner != JOB_OWNER_DEFAULT)
                owner_json(j, &owners[i], has_period);
        json_end(j);
    }
    free(owners);
    return err;
}
