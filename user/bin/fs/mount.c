/* `mount`: adds, lists and removes the NFS mounts of the cluster. A mount's state is what this node's client sees. */
#include "command.h"

#include <base/compare.h>
#include <base/levels.h>
#include <cli/json.h>
#include <cli/options.h>
#include <control/events.h>
#include <err.h>
#include <mounts/record.h>
#include <os/log.h>
#include <os/service.h>
#include <pthread.h>
#include <shoal/format_level.h>
#include <shoal/keys.h>
#include <shoal/net_mounts.h>
#include <stdlib.h>

#define CALL_MS     10000u
#define PROBE_MS    15000u
#define STACK_BYTES ((size_t)64 * 1024)

static const char usage[] =
    "usage: mount [list] [--json]\n"
    "       mount add NAME HOST:/EXPORT [--at PATH] [--read-only] [--cluster-locks] [--no-check]\n"
    "       mount at NAME PATH|none\n"
    "       mount remove NAME\n";

/* ---- the stored table ---- */

static _Noreturn void fail_to_store(err_t err)
{
    if (err == E_NO_RIGHT)
        errx(1, "changing the mounts needs the permission `admin`");
    if (err == E_NOT_DELIVERED || err == E_TIMED_OUT || err == E_UNKNOWN)
        errx(1, "the cluster does not answer; see `status`, and then `mount list`");
    errx(1, "cannot store the mounts: %s", os_error_text(err));
}

/* Returns its revision. */
static uint64_t read_table(struct mount_table *table)
{
    uint64_t revision = SHOAL_ABSENT;
    size_t bytes = 0;
    const err_t err = shoal_get(shoal_cluster(), os_deadline_ms(CALL_MS), MOUNTS_KEY, table->text, sizeof table->text,
                                &bytes, &revision);
    if (err && err != E_NOT_FOUND)
        fail_to_store(err);
    table->bytes = err ? 0 : (uint32_t)bytes;
    if (!mount_table_is_readable(table))
        errx(1, "the key " MOUNTS_KEY " is damaged, or a later release has written it");
    return err ? SHOAL_ABSENT : revision;
}

/* False: another command has changed it since that revision. */
static bool write_table(const struct mount_table *table, uint64_t revision)
{
    if (shoal_level_is_below(LEVEL_PREVIOUS_RELEASE))
        errx(1, "an admin must run `upgrade finalize` first");
    const err_t err =
        shoal_put(shoal_cluster(), os_deadline_ms(CALL_MS), MOUNTS_KEY, table->text, table->bytes, revision, NULL);
    if (err && err != E_CONFLICT)
        fail_to_store(err);
    return !err;
}

static void refuse_overlap(const struct mount_table *table, const struct mount_record *record)
{
    struct mount_record other;
    if (mount_table_find_overlap(table, record, &other))
        errx(1, "the mount '%s' is at %s, and one mount cannot lie at or in another", other.name, other.site_path);
}

static _Noreturn void fail_for_space(void)
{
    errx(1, "a cluster has at most %u mounts, with %u bytes of records in all", NET_MOUNTS_MAX, MOUNT_TABLE_BYTES);
}

static void set_site_path(struct mount_record *record, const char *path)
{
    const char *fault = mount_record_set_site_path(record, path);
    if (fault)
        errx(2, "cannot mount at '%s': %s", path, fault);
}

static void store_record(struct mount_record *record)
{
    struct mount_table table;
    uint64_t revision;
    do {
        revision = read_table(&table);
        record->id = revision + 1; /* the key is never deleted, so its revision only rises */
        const err_t err = mount_table_add(&table, record);
        if (err == E_EXISTS)
            errx(1, NET_DIRECTORY "/%s exists; remove it first to change it", record->name);
        if (err)
            fail_for_space();
        refuse_overlap(&table, record);
    } while (!write_table(&table, revision));
    (void)read_table(&table); /* this waits for the node's own copy */
}

/* With `id` 0, whichever mount has the name. Returns whether there was one. */
static bool delete_record(const char *name, uint64_t id)
{
    struct mount_table table;
    struct mount_record found;
    uint64_t revision;
    do {
        revision = read_table(&table);
        if (!mount_table_find(&table, name, &found) || (id && found.id != id))
            return false;
        (void)mount_table_remove(&table, name);
    } while (!write_table(&table, revision));
    return true;
}

/* ---- states ---- */

struct probe {
    struct mount_record record;
    pthread_t thread;
    uint32_t state; /* enum net_mount_state */
    char reason[NET_MOUNTS_STATE_REASON_MAX + 1];
};

uint32_t mount_probe(const char *name, char reason_out[NET_MOUNTS_STATE_REASON_MAX + 1])
{
    handle_t client;
    uint32_t state;
    err_t err = shoal_net_client(name, &client);
    if (!err)
        err = net_mounts_state(client, os_deadline_ms(PROBE_MS), true, &state, reason_out);
    if (!err)
        return state;
    snprintf(reason_out, NET_MOUNTS_STATE_REASON_MAX + 1, "this node's NFS client does not answer (%s); see `service`",
             os_error_text(err));
    return NET_MOUNT_UNREACHABLE;
}

static void *probe_server(void *context)
{
    struct probe *p = context;
    p->state = mount_probe(p->record.name, p->reason);
    return NULL;
}

/* All at once, because each dead server takes seconds. */
static void probe_all(struct probe *probes, uint32_t count)
{
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    for (uint32_t i = 0; i < count; i++)
        if (pthread_create(&probes[i].thread, &attributes, probe_server, &probes[i]))
            errx(1, "out of memory");
    for (uint32_t i = 0; i < count; i++)
        pthread_join(probes[i].thread, NULL);
}

static bool has_lock_problem(const struct probe *p)
{
    return p->state == NET_MOUNT_UP && p->reason[0];
}

static const char *state_word(uint32_t state)
{
    static const char *const words[] = {"unknown", "connecting", "up", "unreachable", "refused"};
    return WORD_OF(words, state);
}

/* ---- commands ---- */

static void print_json(const struct probe *probes, uint32_t count)
{
    struct json j = {.out = stdout};
    char path[NET_MOUNT_PATH_BYTES];
    json_array(&j, NULL);
    for (const struct probe *p = probes; p < probes + count; p++) {
        json_object(&j, NULL);
        json_string(&j, "name", p->record.name);
        json_string(&j, "path", mount_record_path(&p->record, path));
        json_string(&j, "site_path", p->record.site_path[0] ? p->record.site_path : NULL);
        json_string(&j, "host", p->record.host);
        json_string(&j, "export", p->record.export);
        json_bool(&j, "read_only", p->record.flags & NET_MOUNT_READ_ONLY);
        json_string(&j, "state", state_word(p->state));
        json_string(&j, "reason", p->state == NET_MOUNT_UP ? NULL : p->reason);
        json_bool(&j, "cluster_locks", p->record.flags & NET_MOUNT_CLUSTER_LOCKS);
        json_string(&j, "lock_problem", has_lock_problem(p) ? p->reason : NULL);
        json_end(&j);
    }
    json_end(&j);
}

static void print_rows(const struct probe *probes, uint32_t count)
{
    char source[MOUNT_SOURCE_BYTES];
    int name_width = 0, source_width = sizeof "SOURCE" - 1;
    for (const struct probe *p = probes; p < probes + count; p++) {
        name_width = larger(name_width, (int)strlen(p->record.name));
        source_width = larger(source_width, (int)strlen(mount_record_source(&p->record, source)));
    }
    printf("%-*s  %-*s  MODE  STATE\n", (int)sizeof NET_DIRECTORY + name_width, "PATH", source_width, "SOURCE");
    for (const struct probe *p = probes; p < probes + count; p++) {
        const char *joint = has_lock_problem(p) ? ", but " : ": ";
        printf(NET_DIRECTORY "/%-*s  %-*s  %-4s  %s%s%s%s\n", name_width, p->record.name, source_width,
               mount_record_source(&p->record, source), p->record.flags & NET_MOUNT_READ_ONLY ? "ro" : "rw",
               state_word(p->state), p->reason[0] ? joint : "", p->reason,
               p->record.flags & NET_MOUNT_CLUSTER_LOCKS ? " (cluster locks)" : "");
    }
    for (const struct probe *p = probes; p < probes + count; p++)
        if (p->record.site_path[0])
            printf(NET_DIRECTORY "/%s is also at %s.\n", p->record.name, p->record.site_path);
}

static int list_command(bool json)
{
    static struct probe probes[NET_MOUNTS_MAX];
    struct mount_table table;
    uint32_t count = 0;
    table.bytes = shoal_net_table(table.text, sizeof table.text);
    for (uint32_t at = 0; count < NET_MOUNTS_MAX && mount_table_next(&table, &at, &probes[count].record);)
        count++;
    probe_all(probes, count);
    if (json)
        print_json(probes, count);
    else if (count)
        print_rows(probes, count);
    else
        puts("The cluster has no NFS mounts.");
    return 0;
}

static int add_command(char **words, int argc, char **argv)
{
    bool is_read_only = false, has_cluster_locks = false, is_unchecked = false;
    const char *site_path = NULL;
    const struct cli_option mount_add_options[] = {
        CLI_TEXT("at", 0, &site_path), CLI_FLAG("read-only", 0, &is_read_only),
        CLI_FLAG("cluster-locks", 0, &has_cluster_locks), CLI_FLAG("no-check", 0, &is_unchecked), CLI_END};
    struct cli_parser p = {.min = 2, .max = 2};
    struct probe probe = {.state = NET_MOUNT_UP};
    if (!cli_parse(&p, mount_add_options, words))
        return cli_usage(&p, usage);
    const char *name = p.operands[0], *source = p.operands[1], *fault = mount_record_begin(&probe.record, name, source);
    if (fault)
        errx(2, "cannot mount '%s' as '%s': %s", source, name, fault);
    probe.record.flags = is_read_only ? NET_MOUNT_READ_ONLY : 0;
    if (site_path)
        set_site_path(&probe.record, site_path);
    if (has_cluster_locks)
        probe.record.flags |= NET_MOUNT_CLUSTER_LOCKS;
    store_record(&probe.record);
    if (!is_unchecked)
        (void)probe_server(&probe);
    if (probe.state != NET_MOUNT_UP) {
        (void)delete_record(name, probe.record.id);
        errx(1, "cannot mount %s: %s", source, probe.reason);
    }
    if (has_lock_problem(&probe) && !has_cluster_locks)
        warnx("locks will fail, because %s; mend that, or add the mount anew with --cluster-locks", probe.reason);
    control_event_report_command(0, argc, argv);
    printf("Every node has %s at " NET_DIRECTORY "/%s%s%s.\n", source, name, site_path ? " and " : "",
           probe.record.site_path);
    return 0;
}

static int at_command(char **words, int argc, char **argv)
{
    struct cli_parser p = {.min = 2, .max = 2};
    struct mount_table table;
    struct mount_record record;
    uint64_t revision;
    if (!cli_parse(&p, NULL, words))
        return cli_usage(&p, usage);
    do {
        revision = read_table(&table);
        if (!mount_table_find(&table, p.operands[0], &record))
            errx(1, "there is no mount named '%s'; see `mount list`", p.operands[0]);
        record.site_path[0] = 0;
        if (strcmp(p.operands[1], "none") != 0)
            set_site_path(&record, p.operands[1]);
        refuse_overlap(&table, &record);
        if (mount_table_update(&table, &record))
            fail_for_space();
    } while (!write_table(&table, revision));
    (void)read_table(&table); /* this waits for the node's own copy */
    control_event_report_command(0, argc, argv);
    return 0;
}

static int remove_command(char **words, int argc, char **argv)
{
    struct cli_parser p = {.min = 1, .max = 1};
    if (!cli_parse(&p, NULL, words))
        return cli_usage(&p, usage);
    if (!delete_record(p.operands[0], 0))
        errx(1, "there is no mount named '%s'; see `mount list`", p.operands[0]);
    control_event_report_command(0, argc, argv);
    return 0;
}

int mount_command(int argc, char **argv)
{
    bool json = false;
    const struct cli_option mount_options[] = {CLI_FLAG("json", 0, &json), CLI_END};
    struct cli_parser p = {0};
    const char *verb = argc > 1 ? argv[1] : "";
    if (strcmp(verb, "--help") == 0)
        return fputs(usage, stdout) == EOF;
    if (strcmp(verb, "add") == 0)
        return add_command(argv + 2, argc, argv);
    if (strcmp(verb, "at") == 0)
        return at_command(argv + 2, argc, argv);
    if (strcmp(verb, "remove") == 0)
        return remove_command(argv + 2, argc, argv);
    if (cli_parse(&p, mount_options, argv + 1 + (strcmp(verb, "list") == 0)))
        return list_command(json);
    return cli_usage(&p, usage);
}
