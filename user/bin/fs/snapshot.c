/* `fs snapshot`. */
#include "command.h"

#include <abi/snapshots.h>
#include <base/time_units.h>
#include <cli/json.h>
#include <cli/options.h>
#include <control/events.h>
#include <err.h>
#include <idl/snapshots.h>
#include <os/startup.h>
#include <time.h>

#define UNCHANGED UINT64_MAX
#define DIRECTORY "/data/" FS_SNAPSHOTS_NAME

struct catalog {
    uint32_t hourly, daily, count;
    struct fs_snapshot at[FS_SNAPSHOTS_MAX];
    uint64_t bytes[FS_SNAPSHOTS_MAX];
};

static const char *const kinds[] = {"unknown", "manual", "hourly", "daily", "temporary"};

static const char *explain(err_t err)
{
    switch (err) {
    case E_NO_RIGHT:
        return "changing snapshots needs the permission `admin`";
    case E_BUSY:
        return "the file " DIRECTORY " would hide the snapshots; rename it";
    case E_FULL:
        return "the cluster's tables are full";
    default:
        return control_storage_error_text(err);
    }
}

static void require(err_t err)
{
    if (err)
        errx(1, "%s", explain(err));
}

static handle_t authority(void)
{
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    require(cluster ? E_OK : E_NO_RIGHT);
    return cluster;
}

static void record(const char *verb, const char *arguments)
{
    char action[CONTROL_ACTION_BYTES];
    snprintf(action, sizeof action, "fs snapshot %s %s", verb, arguments);
    control_event_report(authority(), NULL, 0, action);
}

static const char *time_text(time_t when, const char *format)
{
    static char text[32];
    (void)strftime(text, sizeof text, format, gmtime(&when));
    return text;
}

static struct catalog *read_catalog(void)
{
    static struct catalog c;
    struct fs_snapshot page[SNAPSHOTS_LIST_ROWS_MAX / sizeof(struct fs_snapshot)];
    for (uint32_t bytes = 1; bytes && c.count < FS_SNAPSHOTS_MAX;) {
        const uint32_t after = c.count ? c.at[c.count - 1].epoch : 0;
        require(snapshots_list(file_server(), DEADLINE_NEVER, after, &c.hourly, &c.daily, page, sizeof page, &bytes));
        for (size_t i = 0; i < bytes / sizeof *page && c.count < FS_SNAPSHOTS_MAX; i++)
            c.at[c.count++] = page[i];
    }
    return &c;
}

static err_t measure(struct catalog *c)
{
    struct fs_snapshot_space rows[FS_SNAPSHOTS_MAX];
    uint64_t position = 0;
    uint32_t bytes;
    do {
        const err_t err =
            snapshots_space(file_server(), DEADLINE_NEVER, position, &position, rows, sizeof rows, &bytes);
        if (err)
            return err;
        for (size_t row = 0; row < bytes / sizeof *rows; row++)
            for (uint32_t i = 0; i < c->count; i++)
                c->bytes[i] += c->at[i].epoch == rows[row].epoch ? rows[row].bytes : 0;
    } while (position);
    return E_OK;
}

static void print_json(const struct catalog *c, bool has_sizes)
{
    struct json j = {.out = stdout};
    json_array(&j, NULL);
    for (uint32_t i = 0; i < c->count; i++) {
        json_object(&j, NULL);
        JSON_FIELD(&j, "name", c->at[i].name);
        json_string(&j, "kind", WORD_OF(kinds, c->at[i].kind));
        json_uint(&j, "created_ms", c->at[i].created_ns / NS_PER_MS);
        if (has_sizes)
            json_uint(&j, "held_bytes", c->bytes[i]);
        else
            json_null(&j, "held_bytes");
        json_end(&j);
    }
    json_end(&j);
}

static void print_table(const struct catalog *c, bool has_sizes)
{
    puts("CREATED (UTC)       KIND        HOLDS NAME");
    for (uint32_t i = 0; i < c->count; i++)
        printf("%s %-9s %7s %s\n", time_text((time_t)(c->at[i].created_ns / NS_PER_S), "%Y-%m-%d %H:%M:%S"),
               WORD_OF(kinds, c->at[i].kind), has_sizes ? human_size(c->bytes[i]).text : "-", c->at[i].name);
}

static int list(bool json, bool wants_sizes)
{
    struct catalog *c = read_catalog();
    err_t err = E_OK;
    if (wants_sizes && c->count)
        err = measure(c);
    if (err)
        warnx("cannot measure the snapshots: %s", explain(err));
    (json ? print_json : print_table)(c, wants_sizes && !err);
    return err != E_OK;
}

static int create(const char *name)
{
    const err_t err = snapshots_create(file_server(), DEADLINE_NEVER, FS_SNAPSHOT_MANUAL, name, authority(), NULL);
    if (err == E_INVALID || err == E_TOO_LONG)
        errx(2, "'%s' is not a name of up to %u letters, digits and ._-+:@, without . or - at its start", name,
             FS_SNAPSHOT_NAME_MAX);
    if (err == E_EXISTS)
        errx(1, "the snapshot %s exists already", name);
    if (err == E_RANGE)
        errx(1, "there are %u snapshots already; remove one", FS_SNAPSHOTS_MAX);
    require(err);
    record("create", name);
    printf(DIRECTORY "/%s\n", name);
    return 0;
}

static int remove_all(char **names)
{
    int status = 0;
    for (; *names; names++) {
        const err_t err = snapshots_remove(file_server(), DEADLINE_NEVER, *names, authority());
        if (err == E_NOT_FOUND || err == E_TOO_LONG) {
            warnx("there is no snapshot '%s'", *names);
            status = 1;
            continue;
        }
        require(err);
        record("remove", *names);
    }
    return status;
}

static int schedule(uint64_t hourly, uint64_t daily)
{
    struct catalog *c = read_catalog();
    char arguments[48];
    if (hourly != UNCHANGED)
        c->hourly = (uint32_t)hourly;
    if (daily != UNCHANGED)
        c->daily = (uint32_t)daily;
    if (hourly != UNCHANGED || daily != UNCHANGED) {
        const err_t err = snapshots_schedule(file_server(), DEADLINE_NEVER, c->hourly, c->daily, authority());
        if (err == E_RANGE)
            errx(2, "the schedule keeps at most %u snapshots", FS_SCHEDULED_MAX);
        require(err);
        snprintf(arguments, sizeof arguments, "--hourly %u --daily %u", c->hourly, c->daily);
        record("schedule", arguments);
    }
    printf("the schedule keeps %u hourly and %u daily snapshots\n", c->hourly, c->daily);
    return 0;
}

int snapshot_command(char **words, bool json, const char *usage)
{
    bool no_sizes = false;
    uint64_t hourly = UNCHANGED, daily = UNCHANGED;
    const struct cli_option fs_list_options[] = {CLI_FLAG("json", 0, &json), CLI_FLAG("no-sizes", 0, &no_sizes),
                                                 CLI_END};
    const struct cli_option fs_schedule_options[] = {CLI_NUMBER("hourly", 0, &hourly, 0, FS_SCHEDULED_MAX),
                                                     CLI_NUMBER("daily", 0, &daily, 0, FS_SCHEDULED_MAX), CLI_END};
    const char *verb = *words && **words != '-' ? *words++ : "list";
    struct cli_parser p = {0};
    if (!strcmp(verb, "list")) {
        if (cli_parse(&p, fs_list_options, words))
            return list(json, !no_sizes);
        return cli_usage(&p, usage);
    }
    if (json)
        errx(2, "`fs snapshot %s` has no --json", verb);
    if (!strcmp(verb, "schedule")) {
        if (cli_parse(&p, fs_schedule_options, words))
            return schedule(hourly, daily);
        return cli_usage(&p, usage);
    }
    p = (struct cli_parser){.min = 1, .max = CLI_ANY};
    if (!strcmp(verb, "remove")) {
        if (cli_parse(&p, NULL, words))
            return remove_all(p.operands);
        return cli_usage(&p, usage);
    }
    p = (struct cli_parser){.max = 1};
    if (strcmp(verb, "create") != 0)
        (void)cli_fail(&p, "unknown command: snapshot %s", verb);
    else if (cli_parse(&p, NULL, words))
        return create(p.count ? p.operands[0] : time_text(time(NULL), "%Y-%m-%d-%H%M%S"));
    return cli_usage(&p, usage);
}
