/* Partitions: named sets of nodes, each with its time limits, accounts and groups. A job keeps its partition's name, so
 * a change of the nodes applies to queued jobs. The other rules apply when a job is submitted or changed. Of a list of
 * partitions, a job keeps those that admit it.
 *
 * Version 2 of the record has a state and a set of nodes before the accounts, and version 3 has the groups after
 * those nodes. A partition has the lowest version that can describe it. */
#include "../state/stored.h"

#define PARTITION_BYTES (sizeof(struct job_partition_row) + 2 + NODE_LIST_BYTES + sizeof(struct job_partition_groups))
#define PLAN_VERSION    2u
#define GROUPS_VERSION  3u

static_assert(PARTITION_BYTES + 2 * SCHED_RECORD_BYTES < SCHED_BATCH_BYTES, "a record fits one batch");

const struct job_partition_row *partition_next(const struct sched *s, const char **names)
{
    const char *name = *names, *comma = strchr(name, ',');
    const size_t length = comma ? (size_t)(comma - name) : strlen(name);
    *names = comma ? comma + 1 : NULL;
    for (uint32_t i = 0; length && i < JOB_PARTITIONS_MAX; i++)
        if (strlen(s->partitions[i].name) == length && memcmp(s->partitions[i].name, name, length) == 0)
            return &s->partitions[i];
    return NULL;
}

static const struct sched_partition_plan *plan_of(const struct sched *s, const struct job_partition_row *partition)
{
    return &s->partition_plans[partition - s->partitions];
}

static uint8_t record_version(const struct sched_partition_plan *plan)
{
    if (plan->groups.count)
        return GROUPS_VERSION;
    return plan->state == JOB_PARTITION_UP && !plan->nodes.is_listed ? RECORD_VERSION : PLAN_VERSION;
}

static struct node_set members_of(const struct sched *s, const struct job_partition_row *partition)
{
    struct node_set nodes = {0};
    EACH_NODE_OF (n, node_list_members(s, &plan_of(s, partition)->nodes))
        if (sched_is_member(s, n) &&
            (!partition->require[0] || sched_labels_match(&s->nodes[n - 1].row, partition->require)))
            node_set_add(&nodes, n);
    return nodes;
}

struct node_set sched_partition_members(const struct sched *s, const char *name)
{
    return members_of(s, partition_next(s, &name));
}

const struct job_partition_groups *sched_partition_groups(const struct sched *s, const char *name)
{
    return &plan_of(s, partition_next(s, &name))->groups;
}

struct node_set partition_nodes(const struct sched *s, const struct job_partition_row *partition)
{
    return plan_of(s, partition)->state & JOB_PARTITION_DOWN ? (struct node_set){0} : members_of(s, partition);
}

bool partitions_are_down(const struct sched *s, const char *names)
{
    while (names) {
        const struct job_partition_row *partition = partition_next(s, &names);
        if (!partition || !(plan_of(s, partition)->state & JOB_PARTITION_DOWN))
            return false;
    }
    return true;
}

bool partitions_exist(const struct sched *s, const char *names)
{
    while (names)
        if (!partition_next(s, &names))
            return false;
    return true;
}

static bool is_among(const struct sched *s, const char *names, const struct job_partition_row *partition)
{
    while (names)
        if (partition_next(s, &names) == partition)
            return true;
    return false;
}

static bool is_valid(const struct job_partition_row *row)
{
    return !row->name[sizeof row->name - 1] && !row->require[sizeof row->require - 1] && row->name[0] &&
           !row->name[sched_name_span(row->name)] && row->account_count <= JOB_PARTITION_USERS;
}

static void put_groups(struct wire_writer *w, const struct job_partition_groups *groups)
{
    wire_put_u8(w, (uint8_t)groups->count);
    for (uint32_t i = 0; i < groups->count; i++)
        wire_put_u32(w, groups->ids[i]);
}

static bool get_groups(struct wire_reader *r, struct job_partition_groups *groups)
{
    groups->count = wire_get_u8(r);
    for (uint32_t i = 0; i < groups->count && i < JOB_PARTITION_GROUPS; i++)
        groups->ids[i] = wire_get_u32(r);
    return groups->count && groups->count <= JOB_PARTITION_GROUPS;
}

static void store_partition(struct sched *s, const struct job_partition_row *row)
{
    uint8_t value[PARTITION_BYTES];
    struct wire_writer w = wire_writer(value, sizeof value);
    const struct sched_partition_plan *plan = plan_of(s, row);
    const uint8_t version = record_version(plan);
    wire_put_u8(&w, version);
    wire_put_u64(&w, row->default_ms);
    wire_put_u64(&w, row->max_ms);
    wire_put_u8(&w, (uint8_t)row->is_default);
    wire_put_bytes(&w, row->name, sizeof row->name);
    wire_put_bytes(&w, row->require, sizeof row->require);
    if (version >= PLAN_VERSION) {
        wire_put_u8(&w, (uint8_t)plan->state);
        node_list_put(&w, &plan->nodes);
    }
    if (version >= GROUPS_VERSION)
        put_groups(&w, &plan->groups);
    for (uint32_t i = 0; i < row->account_count; i++)
        wire_put_u16(&w, row->accounts[i]);
    store_policy(s, 'p', (uint64_t)(row - s->partitions) + 1, value, row->name[0] ? (uint32_t)w.used : 0);
}

static void define(struct sched *s, struct job_partition_row *slot, const struct job_partition_row *row,
                   struct sched_partition_plan plan)
{
    *slot = *row;
    s->partition_plans[slot - s->partitions] = plan;
    s->has_down_partition = false;
    for (uint32_t i = 0; i < JOB_PARTITIONS_MAX; i++)
        s->has_down_partition |= s->partition_plans[i].state & JOB_PARTITION_DOWN;
}

bool partition_load(struct sched *s, uint64_t id, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    struct job_partition_row row = {0};
    const uint32_t version = wire_get_u8(&r);
    row.default_ms = wire_get_u64(&r);
    row.max_ms = wire_get_u64(&r);
    row.is_default = wire_get_u8(&r);
    wire_get_bytes(&r, row.name, sizeof row.name);
    wire_get_bytes(&r, row.require, sizeof row.require);
    struct sched_partition_plan plan = {.state = version >= PLAN_VERSION ? wire_get_u8(&r) : JOB_PARTITION_UP};
    if (version < RECORD_VERSION || version > GROUPS_VERSION ||
        (version >= PLAN_VERSION && !node_list_get(&r, &plan.nodes)) ||
        (version >= GROUPS_VERSION && !get_groups(&r, &plan.groups)))
        return false;
    while (wire_left(&r) >= sizeof row.accounts[0] && row.account_count < JOB_PARTITION_USERS)
        row.accounts[row.account_count++] = wire_get_u16(&r);
    if (plan.state > JOB_PARTITION_INACTIVE || !wire_done(&r) || !is_valid(&row) || id > JOB_PARTITIONS_MAX)
        return false;
    define(s, &s->partitions[id - 1], &row, plan);
    return true;
}

static const struct sched_job *job_in(const struct sched *s, const struct job_partition_row *partition)
{
    for (uint32_t i = 0; i < s->queue_count; i++)
        if (is_among(s, s->queue[i]->partition, partition))
            return s->queue[i];
    return NULL;
}

static struct job_partition_row *slot_for(struct sched *s, const char *name)
{
    const struct job_partition_row *same = partition_next(s, &name);
    if (same)
        return &s->partitions[same - s->partitions];
    for (uint32_t i = 0; i < JOB_PARTITIONS_MAX; i++)
        if (!s->partitions[i].name[0])
            return &s->partitions[i];
    return NULL;
}

static void set_partition(struct sched *s, const struct job_partition_row *row, const struct sched_partition_plan *plan,
                          bool removes, char refusal[JOB_TEXT_MAX + 1])
{
    if (!is_valid(row)) {
        REFUSE(refusal, "a partition's name has up to %u letters, digits, '.', '_' or '-'", JOB_PARTITION_NAME_MAX);
        return;
    }
    struct job_partition_row *slot = slot_for(s, row->name);
    const struct sched_job *user = removes && slot ? job_in(s, slot) : NULL;
    if (user)
        REFUSE(refusal, "job %llu is in it and has not finished", (unsigned long long)user->id);
    else if (!slot && !removes)
        REFUSE(refusal, "there can be at most %u partitions", JOB_PARTITIONS_MAX);
    else if (!removes && row->max_ms && row->default_ms > row->max_ms)
        REFUSE(refusal, "its default time is above its maximum");
    if (refusal[0] || !slot)
        return;
    if (removes)
        define(s, slot, &(struct job_partition_row){0}, (struct sched_partition_plan){0});
    else
        define(s, slot, row, *plan);
    store_partition(s, slot);
    for (struct job_partition_row *other = s->partitions; other < s->partitions + JOB_PARTITIONS_MAX; other++) {
        if (other != slot && other->is_default && slot->is_default) {
            other->is_default = false;
            store_partition(s, other);
        }
    }
}

static void set_plan(struct sched *s, const struct job_partition_plan *given, const struct job_partition_groups *groups,
                     bool removes, char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_partition_plan plan = {.state = given->state, .groups = *groups};
    refusal[0] = 0;
    if (plan.state > JOB_PARTITION_INACTIVE)
        REFUSE(refusal, "its state is unknown");
    else if (groups->count > JOB_PARTITION_GROUPS)
        REFUSE(refusal, "a partition lists at most %u groups", JOB_PARTITION_GROUPS);
    else if (node_list_from_message(s, &given->nodes, &plan.nodes, refusal))
        set_partition(s, &given->row, &plan, removes, refusal);
}

/* The sender may not know of groups, and must not open the partition by accident. */
void sched_set_partition_plan(struct sched *s, const struct job_partition_plan *given, bool removes,
                              char refusal[JOB_TEXT_MAX + 1])
{
    const struct job_partition_row *slot = is_valid(&given->row) ? slot_for(s, given->row.name) : NULL;
    set_plan(s, given, slot ? &plan_of(s, slot)->groups : &(struct job_partition_groups){0}, removes, refusal);
}

void sched_set_partition_groups(struct sched *s, const struct job_partition_plan *given,
                                const struct job_partition_groups *groups, char refusal[JOB_TEXT_MAX + 1])
{
    set_plan(s, given, groups, false, refusal);
}

void partitions_forget_removed(struct sched *s)
{
    for (uint32_t i = 0; i < JOB_PARTITIONS_MAX; i++)
        if (node_list_forget_removed(s, &s->partition_plans[i].nodes))
            store_partition(s, &s->partitions[i]);
}

struct node_set sched_listed_nodes(const struct sched *s)
{
    struct node_set nodes = {0};
    for (uint32_t i = 0; i < JOB_PARTITIONS_MAX; i++)
        node_set_unite(&nodes, &s->partition_plans[i].nodes.listed);
    return nodes;
}

bool sched_partition(const struct sched *s, uint32_t index, struct job_partition_row *row)
{
    for (uint32_t i = 0; i < JOB_PARTITIONS_MAX; i++) {
        if (!s->partitions[i].name[0] || index--)
            continue;
        *row = s->partitions[i];
        row->nodes = members_of(s, &s->partitions[i]).words[0];
        return true;
    }
    return false;
}

bool sched_partition_plan(const struct sched *s, uint32_t index, struct job_partition_plan *out)
{
    *out = (struct job_partition_plan){0};
    if (!sched_partition(s, index, &out->row))
        return false;
    const struct sched_partition_plan *plan = plan_of(s, partition_next(s, &(const char *){out->row.name}));
    out->state = plan->state;
    node_list_to_message(&plan->nodes, &out->nodes);
    return true;
}

/* ---- admission ---- */

static const struct job_partition_row *default_partition(const struct sched *s)
{
    for (uint32_t i = 0; i < JOB_PARTITIONS_MAX; i++)
        if (s->partitions[i].is_default)
            return &s->partitions[i];
    return NULL;
}

static bool is_open_to(const struct sched *s, const struct job_partition_row *partition, uint32_t user)
{
    const struct job_partition_groups *groups = &plan_of(s, partition)->groups;
    for (uint32_t i = 0; i < partition->account_count; i++)
        if (partition->accounts[i] == user)
            return true;
    for (uint32_t i = 0; i < groups->count && s->host.has_member; i++)
        if (s->host.has_member(groups->ids[i], user))
            return true;
    return (!partition->account_count && !groups->count) || user == OWNER_ADMIN;
}

const struct job_partition_row *partition_closed_to(const struct sched *s, const char *names, uint32_t user)
{
    while (names) {
        const struct job_partition_row *partition = partition_next(s, &names);
        if (!is_open_to(s, partition, user))
            return partition;
    }
    return NULL;
}

static bool apply_time_limits(const struct sched *s, const struct job_partition_row *partition, struct sched_spec *spec,
                              char refusal[JOB_TEXT_MAX + 1])
{
    const uint32_t user = cluster_user(spec->classes);
    const uint64_t own_ms = owner_limit(s, user, JOB_LIMIT_TIME);
    const bool is_partitions = partition && partition->max_ms && (!own_ms || partition->max_ms < own_ms);
    const uint64_t max_ms = is_partitions ? partition->max_ms : own_ms;
    const char *whose = is_partitions ? "its partition" : "its owner", *list = is_partitions ? "partitions" : "limits";
    if (spec->restart == JOB_RESTART_ALWAYS) {
        if (max_ms && user != OWNER_ADMIN)
            REFUSE(refusal, "a service never ends, and %s has a time limit; see `job %s`", whose, list);
    } else if (max_ms && spec->timeout_ms > max_ms) {
        REFUSE(refusal, "its time limit is above that of %s, %llu s; see `job %s`", whose,
               (unsigned long long)(max_ms / 1000), list);
    } else if (!spec->timeout_ms) {
        const uint64_t default_ms = partition ? partition->default_ms : 0;
        spec->timeout_ms = default_ms && (!max_ms || default_ms < max_ms) ? default_ms : max_ms;
    }
    return !refusal[0];
}

bool time_limit_admits(const struct sched *s, const struct sched_spec *of_job, uint64_t timeout_ms,
                       char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_spec spec = *of_job;
    spec.timeout_ms = timeout_ms;
    for (const char *names = sched_item_next(of_job, SCHED_PARTITION, NULL); names;)
        (void)apply_time_limits(s, partition_next(s, &names), &spec, refusal);
    return apply_time_limits(s, NULL, &spec, refusal);
}

static bool partition_admits(const struct sched *s, const struct job_partition_row *partition, const char *joined,
                             struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    if (!is_open_to(s, partition, cluster_user(spec->classes)))
        REFUSE(refusal, "the partition %s is not open to you; `job partitions` lists the others", partition->name);
    else if (plan_of(s, partition)->state & JOB_PARTITION_DRAIN && !is_among(s, joined, partition))
        REFUSE(refusal, "the partition %s accepts no new jobs; `job partitions` lists the others", partition->name);
    return !refusal[0] && apply_time_limits(s, partition, spec, refusal);
}

/* The first partition that admits the job decides its default time limit. */
static bool apply_partitions(const struct sched *s, const char *names, const char *joined, struct sched_draft *d,
                             char refusal[JOB_TEXT_MAX + 1])
{
    char kept[JOB_PARTITIONS_MAX * (JOB_PARTITION_NAME_MAX + 1)] = "";
    for (size_t used = 0; names;) {
        const char *name = names;
        const struct job_partition_row *partition = partition_next(s, &names);
        struct sched_spec spec = d->spec;
        if (!partition)
            return REFUSE(refusal, "there is no partition %.*s; `job partitions` lists them",
                          (int)sched_name_span(name), name),
                   false;
        const bool is_too_short = used && !spec.timeout_ms && partition->max_ms && spec.restart != JOB_RESTART_ALWAYS;
        if (is_too_short || is_among(s, kept, partition) ||
            !partition_admits(s, partition, joined, used ? &spec : &d->spec, refusal))
            continue;
        used += (size_t)base_format(kept + used, sizeof kept - used, "%s%s", used ? "," : "", partition->name);
    }
    sched_draft_remove_all(d, SCHED_PARTITION);
    if (kept[0])
        REFUSE(refusal, "%s",
               sched_draft_add(d, SCHED_PARTITION, kept)
                   ? ""
                   : "the command and options are too long; put them in a script");
    return !refusal[0];
}

bool policy_apply(const struct sched *s, const struct sched_job *job, const struct sched_spec *given,
                  struct sched_draft *out, char refusal[JOB_TEXT_MAX + 1])
{
    const char *names = sched_item_next(given, SCHED_PARTITION, NULL);
    const char *joined = job ? job->partition : NULL; /* these keep it even if they accept no new jobs */
    if (!names && default_partition(s))
        names = default_partition(s)->name;
    if (!draft_copy(out, given, refusal))
        return false;
    sched_draft_remove_all(out, SCHED_RANKS);
    refusal[0] = 0;
    return (names ? apply_partitions(s, names, joined, out, refusal)
                  : apply_time_limits(s, NULL, &out->spec, refusal)) &&
           owner_admits(s, &out->spec, refusal);
}

static bool could_run_in(const struct sched *s, const struct job_partition_row *partition,
                         const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    const struct sched_node_list *list = partition ? &plan_of(s, partition)->nodes : &(struct sched_node_list){0};
    struct node_set among = *node_list_members(s, list);
    node_set_intersect(&among, &s->known);
    DRAFT(narrow, s);
    if (!draft_copy(&narrow, spec, refusal))
        return false;
    refusal[0] = 0;
    if (partition && partition->require[0] && !sched_draft_add(&narrow, SCHED_REQUIRE, partition->require))
        REFUSE(refusal, "%s", narrow.error);
    else if (list->is_listed && node_set_is_empty(&list->listed))
        REFUSE(refusal, "its partition has no nodes");
    return !refusal[0] && !sched_never_fits(s->nodes, &among, &narrow.spec, refusal) &&
           (!spec->mpi || gang_admits(s, &among, &narrow.spec, refusal));
}

bool job_could_run(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    const char *names = sched_item_next(spec, SCHED_PARTITION, NULL);
    while (!could_run_in(s, names ? partition_next(s, &names) : NULL, spec, refusal))
        if (!names)
            return false;
    return licenses_admit(s, spec, refusal);
}
