/* `run` and `on`. Foreground programs are placed by the scheduler's library from this node's view of the cluster, so
 * they need no quorum and make no reservation in the tables. */
#include <abi/mounts.h>
#include <control/images.h>
#include <errno.h>
#include <idl/jobs.h>
#include <images/start.h>
#include <jobs/nodes.h>
#include <jobs/store.h>
#include <sched/container.h>
#include <shoal/mounts.h>
#include <shoal/net_mounts.h>
#include <unistd.h>

#include "../steps/steps.h"

#define BALANCE_MS       1000u
#define PROCESS_BYTES    (256u << 10) /* assumed for a program without --mem */
#define FOREGROUND_SLOTS 512u

struct placement {
    struct sched_spec spec;
    struct sched_demand demand;
    struct node_set among;
    struct sched_node *nodes; /* up to the highest member */
    bool alone, quorum;       /* alone: in no cluster; nodes[0] stands for this machine */
    int status;
};

static bool is_confined;

static void set_number(const char *name, uint32_t value)
{
    char text[12];
    snprintf(text, sizeof text, "%u", value);
    setenv(name, text, 1);
}

static bool apply_flags(const struct run_flags *flags)
{
    const bool is_allocation = flags->draft.spec.allocation; /* which has the limits */
    const char *job_only = is_allocation ? NULL : flags->job_only;
    if (flags->json || flags->wait)
        job_only = flags->json ? "json" : "wait";
    if (job_only)
        return fail("--%s needs `run --job`", job_only), false;
    const char *directory = sched_item_next(&flags->draft.spec, SCHED_GIVEN_DIRECTORY, NULL);
    if (directory && strcmp(directory, SCHED_SCRATCH) == 0)
        return fail("--directory " SCHED_SCRATCH " needs `run --job`"), false;
    start_options.memory_bytes = is_allocation ? 0 : flags->draft.spec.memory_bytes;
    start_options.cpu_millis = is_allocation ? 0 : flags->draft.spec.millicores;
    if (flags->caller_net)
        setenv("SHOAL_NET", "caller", 1);
    else
        unsetenv("SHOAL_NET");
    SCHED_EACH_ITEM(variable, &flags->draft.spec, SCHED_ENV)
    {
        putenv((char *)variable);
    }
    return true;
}

char **as_command(char **words)
{
    static char *line[] = {"sh", "-c", NULL, NULL};
    line[2] = words[0];
    return words[0] && !words[1] && strpbrk(words[0], " \t\n") && access(words[0], F_OK) != 0 ? line : words;
}

static bool has_command(const struct run_flags *flags, char **words)
{
    const char *image = sched_item_next(&flags->draft.spec, SCHED_IMAGE, NULL);
    return words[0] || (image && strcmp(image, IMAGE_NONE) != 0);
}

/* Of an image's directories, only those in /data and the mounts have the same name outside. */
static bool leave_image(void)
{
    char directory[STORE_PATH_MAX];
    shoal_directory_name(directory);
    const bool is_shared = sched_path_is_shared(directory) || shoal_net_is_site_path(directory);
    return (is_shared || chdir("/tmp") == 0) && setenv("PATH", "/bin", 1) == 0;
}

/* As for a job, the program's own path starts at the caller's directory. */
static bool enter_directory(const char *directory, char **words)
{
    char *program = words[0] && strchr(words[0], '/') && words[0][0] != '/' ? realpath(words[0], NULL) : NULL;
    if (program)
        words[0] = program;
    return chdir(directory) == 0 && unsetenv("PWD") == 0;
}

/* Sets start_options.command. Returns words whose first names the program in messages, or NULL after an error. */
static char **choose_image(const struct sched_spec *spec, char **words)
{
    static char image[IMAGE_HASH_CHARS + sizeof(image_hash)], *default_command[2];
    static handle_t hold; /* until this process ends: ranks may start much later */
    const char *name = sched_item_next(spec, SCHED_IMAGE, NULL);
    const bool is_none = name && strcmp(name, IMAGE_NONE) == 0;
    if (is_none && shoal_root() && !leave_image())
        return fail("cannot leave the image: %s", strerror(errno)), NULL;
    const char *directory = sched_item_next(spec, SCHED_GIVEN_DIRECTORY, NULL);
    if (directory && (!name || is_none) && !enter_directory(directory, words))
        return fail("%s: %s", directory, strerror(errno)), NULL;
    if (name && !is_none && control_image_hold(control(), name, image, &hold))
        return fail("%s", control()->error), NULL;
    if (name ? !is_none : image_current(image))
        strlcat(image, name ? name : "", sizeof image);
    if (!image[0] && sched_item_next(spec, SCHED_VOLUME, NULL))
        return fail("--volume needs --image"), NULL;
    start_options.command = image_command(image[0] ? image : NULL, name ? IMAGE_FRESH : IMAGE_INHERITED, spec, words);
    if (!start_options.command)
        return fail("out of memory"), NULL;
    default_command[0] = (char *)name;
    return words[0] ? words : default_command;
}

/* The nodes of the caller's job, if those are all that `run` and `on all` use. Otherwise, all nodes. */
bool is_unknown_node(uint32_t node)
{
    struct member_view members = {0};
    const bool is_absent =
        !member_view_read(os_startup_handle(STARTUP_CLUSTER), &members) && !member_view_get(&members, node)->node;
    free(members.rows);
    return !node_number_is_valid(node) || is_absent;
}

static bool is_in_cluster(void)
{
    return cluster_nodes_now()->count;
}

static bool is_allowed(uint32_t node)
{
    struct cluster_status status;
    if (allocation_current())
        return control_allocation_rank(allocation_current(), node);
    return !is_confined || (getenv("SHOAL_JOB") && cluster_status_read(&status) && status.node == node);
}

static int tell_confined(void)
{
    return fail("accounts may use only the nodes of their own job here; use `run --job`, or `run --nodes COUNT`"),
           STATUS_NO_NODE;
}

static bool lacks_job(void)
{
    is_confined = caller_is_confined();
    return is_confined && !getenv("SHOAL_JOB") && !allocation_current();
}

/* One program that uses the caller's descriptors directly. */
static int run_attached(uint32_t node, char **words)
{
    handle_t service;
    if (!node)
        return run_here(words, HANDLE_NONE);
    if (is_confined && !is_allowed(node))
        return tell_confined();
    allocation_enter(node);
    err_t err = node_processes(node, &service);
    if (!err)
        return spawn_and_wait(service, node_text(node), words, HANDLE_NONE);
    if (err == E_NOT_FOUND || !node_number_is_valid(node) || (is_in_cluster() && is_unknown_node(node)))
        return fail("node %u is not known; `nodes` lists them", node), STATUS_NO_NODE;
    const char *why = err == E_NOT_DELIVERED ? "it is down or cut off; `nodes` shows its state" : words_for(err);
    return fail("node %u cannot be reached: %s", node, why), STATUS_NO_NODE;
}

static int reap_all(const char *program, int result)
{
    for (uint32_t node; group_running();) {
        int status = group_reap(program, &node);
        if (status)
            result = status;
    }
    return result;
}

/* ---- on ---- */

/* `all`, or names and numbers separated by commas. Returns none after printing an error. */
static struct node_set select_nodes(char *list, const struct member_view *members)
{
    static const struct node_set none;
    struct node_set selected = none;
    for (uint32_t node = 1; node <= members->highest && strcmp(list, "all") == 0; node++)
        if (member_view_get(members, node)->node && is_allowed(node))
            node_set_add(&selected, node);
    if (!node_set_is_empty(&selected))
        return selected;
    /* A comma may end the list. */
    for (;;) {
        const char *word = strsep(&list, ",");
        if (!word || (!*word && !list && !node_set_is_empty(&selected)))
            break;
        uint32_t node = cluster_node_number(word);
        if (!member_view_get(members, node)->node)
            return fail("'%s' is not a node; `nodes` lists them", word), none;
        if (is_confined && !is_allowed(node))
            return tell_confined(), none;
        node_set_add(&selected, node);
    }
    return selected;
}

static int on_several(char *list, bool label, char **words)
{
    struct member_view members = {0};
    if (strcmp(list, "all") == 0 && !is_in_cluster())
        return run_attached(0, words);
    (void)member_view_read(os_startup_handle(STARTUP_CLUSTER), &members);
    const struct node_set selected = select_nodes(list, &members);
    int status = node_set_is_empty(&selected) ? STATUS_NO_NODE : 0;
    set_number("SHOAL_COUNT", node_set_count(&selected));
    for (uint32_t rank = 0, node = 0; status != STATUS_NO_PROGRAM;) {
        node = node_set_next(&selected, node);
        if (!node)
            break;
        set_number("SHOAL_RANK", rank++);
        set_number("SHOAL_NODE", node);
        err_t err = group_start(node, label ? member_view_get(&members, node)->name : "", words);
        if (err)
            status = tell_start(node_text(node), words[0], err);
    }
    status = reap_all(words[0], status);
    free(members.rows);
    return status;
}

int on_run(int argc, char **argv)
{
    struct run_flags flags = {0};
    const struct sched_spec *spec = &flags.draft.spec;
    control_draft_init(&flags.draft);
    char **target = flags_read(&flags, argv + 1);
    char **words = target && *target ? flags_read(&flags, target + 1) : target;
    if (!words || !apply_flags(&flags))
        return STATUS_USAGE;
    if (!*target || !has_command(&flags, words) || flags.job || spec->mpi || spec->count > 1 || spec->per_node ||
        sched_item_next(spec, SCHED_REQUIRE, NULL))
        return usage();
    if (lacks_job())
        return tell_confined();
    words = choose_image(spec, as_command(words));
    if (!words)
        return STATUS_NO_NODE;
    if (flags.label || strcmp(*target, "all") == 0 || strchr(*target, ','))
        return on_several(*target, flags.label, words);
    uint32_t node = cluster_node_number(*target);
    if (!node)
        return fail("'%s' is not a node; `nodes` lists them", *target), STATUS_NO_NODE;
    set_number("SHOAL_NODE", node);
    return run_attached(node, words);
}

/* ---- run ---- */

static bool needs_labels(const struct sched_spec *spec)
{
    SCHED_EACH_ITEM(constraint, spec, SCHED_REQUIRE)
    {
        if (strncmp(constraint, "node", 4) != 0 || sched_name_span(constraint) != 4)
            return true;
    }
    return false;
}

static void add_member(struct placement *p, const struct cluster_node *member, const struct job_node_row *labelled)
{
    struct sched_node *node = &p->nodes[member->node - 1];
    nodes_describe(member, &node->row);
    memcpy(node->labels, labelled->labels, sizeof node->labels);
    node->memory_bytes = member->free_bytes ? member->free_bytes : INT64_MAX; /* no load report yet */
    node->millicores = (member->cpus ? member->cpus : 1) * 1000;
    node->slots = FOREGROUND_SLOTS;
    node->drained &= !allocation_current();
    node_set_add(&p->among, member->node);
}

/* False: out of memory. */
static bool survey(struct placement *p, const struct control_job_nodes *labelled)
{
    struct member_view members = {0};
    struct cluster_status status;
    p->alone = !cluster_status_read(&status) || !status.node ||
               member_view_read(os_startup_handle(STARTUP_CLUSTER), &members) ||
               !member_view_get(&members, status.node)->node;
    p->quorum = !p->alone && status.quorum;
    const struct member_view usable =
        p->alone ? (struct member_view){&(struct cluster_node){.node = 1, .state = 1, .cpus = FOREGROUND_SLOTS}, 1}
                 : members;
    p->nodes = calloc(usable.highest, sizeof *p->nodes);
    for (uint32_t node = 1; p->nodes && node <= usable.highest; node++)
        if (member_view_get(&usable, node)->node && is_allowed(node))
            add_member(p, member_view_get(&usable, node), control_job_node(labelled, node));
    free(members.rows);
    sched_demand_begin(&p->demand, &p->spec, &p->among);
    return p->nodes;
}

/* The node for the next program; 0: none has capacity. The job server breaks ties by load. */
static uint32_t choose(struct placement *p)
{
    static handle_t server;
    const struct node_set best = sched_best(p->nodes, &p->demand);
    const uint64_t deadline = os_deadline_ms(BALANCE_MS);
    const uint32_t count = node_set_count(&best);
    uint32_t node = 0;
    if (!count)
        return 0;
    p->quorum = p->quorum &&
                (server || !cluster_jobs_server(os_startup_handle(STARTUP_CLUSTER), deadline, 0, &server)) &&
                !jobs_balance_among(server, deadline, &best, sizeof best, &node);
    if (p->quorum)
        return node;
    node = node_set_next(&best, 0);
    for (uint64_t skip = os_startup()->process_id % count; skip; skip--)
        node = node_set_next(&best, node);
    return node;
}

static void reap_one(struct placement *p, const char *program)
{
    uint32_t node;
    int status = group_reap(program, &node);
    uint32_t i = p->alone ? 0 : node - 1;
    if (status)
        p->status = status;
    sched_release(&p->nodes[i], &p->spec);
    p->demand.own[i]--;
    p->demand.held = (struct node_set){0};
}

static int tell_no_node(const struct placement *p)
{
    char why[JOB_TEXT_MAX + 1];
    if (!sched_never_fits(p->nodes, &p->among, &p->spec, why))
        sched_obstacles(p->nodes, &p->demand, why, sizeof why);
    return fail("no node can run it: %s", why), STATUS_NO_NODE;
}

/* A node that turns out to be full or unreachable is skipped until a program ends. Returns an exit status. */
static int start_next(struct placement *p, const char *label, char **words)
{
    for (err_t err = E_OK;;) {
        uint32_t chosen = choose(p), node = p->alone ? 0 : chosen;
        if (!chosen && !group_running()) {
            if (err)
                return tell_start("", words[0], err);
            return tell_no_node(p);
        }
        if (!chosen) {
            reap_one(p, words[0]);
            continue;
        }
        set_number("SHOAL_NODE", node);
        err = group_start(node, label, words);
        if (!err) {
            sched_reserve(&p->nodes[chosen - 1], &p->spec);
            p->demand.own[chosen - 1]++;
            return 0;
        }
        if (err != E_NO_MEMORY && err != E_FULL && err != E_AGAIN && err != E_NOT_DELIVERED)
            return tell_start(node_text(node), words[0], err);
        node_set_add(&p->demand.held, chosen);
    }
}

static int run_several(struct placement *p, bool label, char **words)
{
    for (uint32_t rank = 0; rank < p->spec.count; rank++) {
        set_number("SHOAL_RANK", rank);
        int status = start_next(p, label ? getenv("SHOAL_RANK") : "", words);
        if (status && rank)
            fail("ranks %u to %u were not started", rank, p->spec.count - 1);
        if (status)
            return reap_all(words[0], status);
    }
    return reap_all(words[0], p->status);
}

/* ---- MPI: all ranks have a place before any starts, and they end with this process ---- */

/* `nodes_out` is by position. Returns an exit status. */
static int place_ranks(struct placement *p, struct agent_layout *layout, uint32_t nodes_out[CLUSTER_NODES_MAX])
{
    for (uint32_t rank = 0; rank < p->spec.count; rank++) {
        uint32_t node = choose(p), position = 0;
        if (!node && rank)
            return fail("MPI needs all %u ranks at once, and only %u fit; none was started", p->spec.count, rank),
                   STATUS_NO_NODE;
        if (!node)
            return tell_no_node(p);
        sched_reserve(&p->nodes[node - 1], &p->spec);
        p->demand.own[node - 1]++;
        if (p->alone)
            node = 0;
        while (position < layout->positions && nodes_out[position] != node)
            position++;
        nodes_out[position] = node;
        agent_layout_add(layout, position, 1);
    }
    return 0;
}

static int run_mpi(struct placement *p, bool label, char **words)
{
    uint32_t nodes[CLUSTER_NODES_MAX];
    struct agent_layout layout = {0};
    int status = place_ranks(p, &layout, nodes);
    if (!status)
        status = mpi_run(&layout, nodes, label, words[0]);
    agent_layout_free(&layout);
    return status;
}

static int run_placed(struct placement *p, bool label, char **words)
{
    set_number("SHOAL_COUNT", p->spec.count);
    if (p->spec.mpi)
        return run_mpi(p, label, words);
    if (p->spec.count > 1 || label)
        return run_several(p, label, words);
    uint32_t node = choose(p);
    if (!node)
        return tell_no_node(p);
    if (p->alone)
        node = 0;
    set_number("SHOAL_RANK", 0);
    set_number("SHOAL_NODE", node);
    return run_attached(node, words);
}

static int run_foreground(const struct run_flags *flags, char **words)
{
    struct placement p = {.spec = flags->draft.spec};
    struct control_job_nodes labelled = {0};
    err_t err = E_OK;
    if (needs_labels(&p.spec))
        err = control_job_nodes(control(), JOB_INTENT_QUERY, &labelled);
    int status = err == E_NOT_FOUND ? 0 : report(err);
    if (!p.spec.memory_bytes)
        p.spec.memory_bytes = PROCESS_BYTES;
    if (!status)
        status = survey(&p, &labelled) ? run_placed(&p, flags->label, words) : fail("out of memory");
    free(labelled.rows);
    free(p.nodes);
    return status;
}

static void tell_waiting(uint64_t job)
{
    fail("job %llu waits for its nodes; `job why %llu` says why", (unsigned long long)job, (unsigned long long)job);
}

/* The program runs on the allocation's first node, with this process's terminal. */
static int run_interactive(const struct run_flags *flags, char **words)
{
    struct sched_draft draft = flags->draft;
    draft.blocks = NULL; /* it needs its own */
    draft.spec.items_bytes = 0;
    if (!sched_draft_copy(&draft, &flags->draft.spec))
        return fail("%s", draft.error);
    const char *program = words[0] ? words[0] : sched_item_next(&draft.spec, SCHED_IMAGE, NULL);
    const int status = report(allocation_acquire(&draft, program, tell_waiting));
    if (status)
        return status;
    words = choose_image(&flags->draft.spec, words);
    if (!words)
        return STATUS_NO_NODE;
    const uint32_t node = allocation_current()->ranks[0].node;
    set_number("SHOAL_NODE", node);
    return run_attached(node, words);
}

int run_run(int argc, char **argv)
{
    struct run_flags flags = {0};
    control_draft_init(&flags.draft);
    char **words = flags_read(&flags, argv + 1);
    if (!words)
        return STATUS_USAGE;
    if (!has_command(&flags, words))
        return usage();
    if (flags.job)
        return submit_words(&flags, words, false);
    if (!apply_flags(&flags))
        return STATUS_USAGE;
    if (flags.draft.spec.allocation)
        return run_interactive(&flags, as_command(words));
    if (lacks_job())
        return tell_confined();
    words = choose_image(&flags.draft.spec, as_command(words));
    return words ? run_foreground(&flags, words) : STATUS_NO_NODE;
}
