/* disk: lists this node's disks, erases one for Shoal's use, or destroys the keys of one. */
#include "commands.h"

#include <abi/hardware.h>
#include <cli/json.h>
#include <control/disk_health.h>
#include <control/encryption.h>
#include <control/storage.h>
#include <idl/disks.h>
#include <os/log.h>
#include <os/service.h>
#include <shoal/cluster.h>
#include <string.h>
#include <unistd.h>

static const char *const contents[] = {"unreadable",     "no partitions", "other data",
                                       "whole-disk log", "partitioned",   "checking"};

enum { REPORT_MS = 30000 };

struct text {
    char bytes[24];
};

static handle_t server;
static struct disk_row rows[NODE_DISKS_MAX];
static struct disk_encryption encryption[NODE_DISKS_MAX];
static uint32_t row_count;

static struct text size_text(uint64_t bytes)
{
    struct text text;
    const char *unit = "KMGTPE";
    for (bytes >>= 10; bytes >= 10240 || (bytes > 0 && bytes % 1024 == 0); bytes >>= 10)
        unit++;
    snprintf(text.bytes, sizeof text.bytes, "%lu%c", (unsigned long)bytes, *unit);
    return text;
}

static struct text name_of(const struct disk_row *row)
{
    struct text text;
    snprintf(text.bytes, sizeof text.bytes, "disk%d", (int)(row - rows));
    return text;
}

static err_t read_encryption(void)
{
    struct disk_encryption page[DISKS_ENCRYPTION_ROWS_MAX / sizeof *encryption];
    for (uint32_t count = 0, bytes = sizeof page; bytes == sizeof page;) {
        const err_t err = disks_encryption(server, DEADLINE_NEVER, count, page, sizeof page, &bytes);
        if (err != E_OK)
            return err;
        for (uint32_t i = 0; i < bytes / sizeof *page && count < NODE_DISKS_MAX; i++)
            encryption[count++] = page[i];
    }
    return E_OK;
}

static err_t read_rows(void)
{
    uint32_t bytes;
    for (row_count = 0; row_count < NODE_DISKS_MAX; row_count++) {
        err_t err = disks_list(server, DEADLINE_NEVER, row_count, &rows[row_count], sizeof *rows, &bytes);
        if (err == E_NOT_FOUND)
            break;
        if (err != E_OK)
            return err;
    }
    return read_encryption();
}

static enum partition_state state_of(const struct disk_row *row)
{
    return control_encryption_state(&encryption[row - rows]);
}

/* The server counts a disk as in use even if it cannot open any of it. */
static bool has_users(const struct disk_row *row)
{
    for (uint32_t role = 0; row->in_use && role < DISK_ROLES; role++) {
        const enum partition_state state = encryption[row - rows].states[role];
        if (state != PARTITION_NONE && state != PARTITION_LOCKED && state != PARTITION_DAMAGED &&
            state != PARTITION_ERASED)
            return true;
    }
    return false;
}

static void print_encryption(const struct disk_row *row)
{
    const struct disk_encryption *e = &encryption[row - rows];
    const enum partition_state state = state_of(row);
    bool is_expected = e->is_wanted;
    for (const struct disk_row *other = rows; other < rows + row_count; other++)
        is_expected |= state_of(other) > PARTITION_CLEAR;
    if (state == PARTITION_WIPING)
        printf(", overwritten to %u%%", (unsigned)e->wiped_percent);
    else if (state > PARTITION_CLEAR)
        printf(", %s", control_encryption_text(state));
    else if (state == PARTITION_CLEAR && is_expected)
        fputs(", in the clear", stdout);
}

static void print_content(const struct disk_row *row)
{
    uint64_t log = row->partition_bytes[DISK_ROLE_LOG], data = row->partition_bytes[DISK_ROLE_DATA];
    if (row->content < DISK_PARTITIONED)
        fputs(contents[row->content], stdout);
    else if (log)
        printf("log %s", size_text(log).bytes);
    if (row->content == DISK_PARTITIONED && data)
        printf("%sdata %s", log ? ", " : "", size_text(data).bytes);
    if (row->content == DISK_CHECKING)
        printf(", blank check at %u%%", (unsigned)(row->checked_bytes * 100 / row->bytes));
    print_encryption(row);
    if (row->in_use && state_of(row) != PARTITION_LOCKED)
        puts(" (in use)");
    else
        puts(row->read_only ? " (read-only)" : "");
}

static void print_table(const struct disk_row *first, uint32_t count)
{
    int driver = 12, serial = sizeof "SERIAL", model = sizeof "MODEL";
    for (const struct disk_row *row = first; row < first + count; row++) {
        if ((int)strlen(row->driver) > driver)
            driver = (int)strlen(row->driver);
        if ((int)strlen(row->serial) > serial)
            serial = (int)strlen(row->serial);
        if ((int)strlen(row->model) > model)
            model = (int)strlen(row->model);
    }
    printf("DISK   %-*s   SIZE SECTOR  %-*s  %-*s  CONTENT\n", driver, "DRIVER", serial, "SERIAL", model, "MODEL");
    for (const struct disk_row *row = first; row < first + count; row++) {
        printf("%-6s %-*s %6s %6u  %-*s  %-*s  ", name_of(row).bytes, driver, row->driver, size_text(row->bytes).bytes,
               (unsigned)row->sector_bytes, serial, row->serial[0] ? row->serial : "-", model, row->model);
        print_content(row);
    }
}

static struct disk_health health_of(const struct disk_row *row)
{
    struct disk_health health;
    uint32_t bytes;
    const err_t err = disks_health(server, DEADLINE_NEVER, (uint32_t)(row - rows), &health, sizeof health, &bytes);
    return err == E_OK ? health : (struct disk_health){0};
}

/* The lines are indented, so that a search for the lines that begin with a disk's name finds only the table's. */
static void print_health(void)
{
    static const char *const units[DISK_FIGURES] = {" C", "% worn", " media errors", " hours"};
    const char *heading = "\nHealth:\n";
    for (const struct disk_row *row = rows; row < rows + row_count; row++) {
        const struct disk_health health = health_of(row);
        if (!health.has_verdict && !health.warnings && !health.known)
            continue;
        printf("%s  %s: %s", heading, name_of(row).bytes, control_disk_health_text(&health));
        if (health.warnings)
            printf(" (%s)", health.warning_text);
        for (uint32_t figure = 0; figure < DISK_FIGURES; figure++)
            if (health.known >> figure & 1)
                printf(", %d%s", (int)health.figures[figure], units[figure]);
        putchar('\n');
        heading = "";
    }
}

static int print_json(void)
{
    struct json j = {.out = stdout};
    json_array(&j, NULL);
    for (const struct disk_row *row = rows; row < rows + row_count; row++) {
        json_object(&j, NULL);
        json_string(&j, "name", name_of(row).bytes);
        json_string(&j, "driver", row->driver);
        json_string(&j, "serial", row->serial);
        json_string(&j, "model", row->model);
        json_string(&j, "content", contents[row->content]);
        json_uint(&j, "bytes", row->bytes);
        json_uint(&j, "sector_bytes", row->sector_bytes);
        json_uint(&j, "log_bytes", row->partition_bytes[DISK_ROLE_LOG]);
        json_uint(&j, "data_bytes", row->partition_bytes[DISK_ROLE_DATA]);
        json_bool(&j, "read_only", row->read_only);
        json_bool(&j, "in_use", row->in_use);
        json_string(&j, "encryption", control_encryption_text(state_of(row)));
        const struct disk_health health = health_of(row);
        control_disk_health_json(&j, &health);
        json_end(&j);
    }
    json_end(&j);
    return 0;
}

static const struct disk_row *find(const char *word)
{
    const struct disk_row *found = NULL;
    uint32_t matches = 0;
    for (const struct disk_row *row = rows; row < rows + row_count; row++) {
        if (strcmp(word, name_of(row).bytes) == 0 || (word[0] && strcmp(word, row->serial) == 0)) {
            found = row;
            matches++;
        }
    }
    if (matches != 1)
        fail("'%s' names %s; see `disk list`", word, matches ? "several disks" : "no disk");
    return matches == 1 ? found : NULL;
}

static bool is_answered(const struct disk_row *row, bool keeps_log)
{
    char answer[64] = "";
    print_table(row, 1);
    printf("This erases everything on the disk%s. Type %s to continue: ", keeps_log ? " except the log" : "",
           name_of(row).bytes);
    fflush(stdout);
    if (!fgets(answer, sizeof answer, stdin))
        return false;
    answer[strcspn(answer, "\r\n")] = 0;
    return strcmp(answer, name_of(row).bytes) == 0;
}

/* Prints why not. */
static bool confirm(const struct disk_row *row, bool keeps_log)
{
    if (!isatty(STDIN_FILENO))
        return !fail("nothing was erased; confirm at a terminal, or add --yes");
    return is_answered(row, keeps_log) || !fail("nothing was erased: the answer was not %s", name_of(row).bytes);
}

static int refuse(const struct disk_row *row, err_t err)
{
    static const char *const reasons[E_COUNT] = {
        [E_BUSY] = "this node uses it; boot with `disk = none` to erase it",
        [E_EXISTS] = "this node already has a log and a data partition; a second needs the node to be a member of "
                     "a cluster that has finalized its upgrade (see `status` and `upgrade status`)",
        [E_RANGE] = "it is smaller than 6 MiB, or 10 MiB for a further disk; encryption needs 2 MiB more",
        [E_READ_ONLY] = "it is read-only"};
    return fail("cannot initialise %s: %s", name_of(row).bytes, reasons[err] ? reasons[err] : os_error_text(err));
}

/* It may be another path to the same disk. If not, the file server could take the one for the other. */
static const struct disk_row *duplicate_with_data(const struct disk_row *row)
{
    for (const struct disk_row *other = rows; row->serial[0] && other < rows + row_count; other++)
        if (other != row && other->in_use && other->partition_bytes[DISK_ROLE_DATA] &&
            !strcmp(other->serial, row->serial))
            return other;
    return NULL;
}

static int open_server(void)
{
    err_t err = os_lookup("disks", DEADLINE_NEVER, &server);
    if (err == E_OK)
        err = read_rows();
    return err == E_OK ? 0 : fail("cannot list the disks: %s", os_error_text(err));
}

int disk_init_run(const char *name, bool yes, bool data_only)
{
    const struct disk_row *row = open_server() ? NULL : find(name);
    if (!row)
        return 1;
    bool was_in_use = has_users(row);
    if (row->read_only || (was_in_use && row->content != DISK_CHECKING))
        return refuse(row, row->read_only ? E_READ_ONLY : E_BUSY);
    const struct disk_row *duplicate = duplicate_with_data(row);
    if (duplicate)
        return fail("cannot initialise %s: it has the serial number of %s, which holds a part of /data",
                    name_of(row).bytes, name_of(duplicate).bytes);
    if (!yes && !confirm(row, was_in_use))
        return 1;
    err_t err = E_EXISTS;
    if (!data_only)
        err = disks_init(server, DEADLINE_NEVER, (uint32_t)(row - rows), row->serial);
    const bool adds = err == E_EXISTS;
    if (adds)
        err = disks_add(server, DEADLINE_NEVER, (uint32_t)(row - rows), row->serial);
    if (err == E_OK)
        err = read_rows();
    if (err != E_OK)
        return refuse(row, err);
    struct disk_row *shown = &rows[row - rows];
    bool selected = shown->in_use;
    const bool is_added = adds && selected && control_storage_scan() == E_OK;
    shown->in_use = was_in_use || is_added; /* until the reboot */
    print_table(shown, 1);
    if (!selected)
        puts("The `disk` setting in shoal.conf does not select this disk.");
    else if (is_added)
        puts("It joins /data; see `fs status`.");
    else if (!was_in_use)
        puts("Run `reboot` to start using it.");
    return 0;
}

/* A store that is away has no name, so only one that is shown as left out counts as unneeded. */
static bool is_out_of_data(const struct disk_row *row)
{
    static struct control_storage report;
    struct cluster_status status;
    struct control c;
    control_open(&c, shoal_cluster(), os_deadline_ms(REPORT_MS));
    const bool is_read = !shoal_cluster_status(c.cluster, c.deadline, &status) && !control_storage_read(&c, &report);
    control_close(&c);
    for (uint32_t i = 0; is_read && i < report.status.store_count; i++) {
        const bool is_named = strcmp(report.disks[i], row->serial[0] ? row->serial : name_of(row).bytes) == 0;
        if (report.stores[i].node == status.node && (is_named || !report.disks[i][0]) &&
            report.stores[i].state == FS_STORE_SPARE)
            return true;
    }
    return false;
}

static int check_erasable(const struct disk_row *row, bool force)
{
    const struct text name = name_of(row);
    if (row->content == DISK_UNREADABLE)
        return fail("cannot erase %s: it cannot be read", name.bytes);
    const struct disk_row *duplicate = duplicate_with_data(row);
    if (state_of(row) == PARTITION_NONE && duplicate)
        return fail("cannot erase %s: it has the serial number of %s; if both are paths to one disk, name that one",
                    name.bytes, name_of(duplicate).bytes);
    if (state_of(row) == PARTITION_NONE || control_encryption_is_exposed(&encryption[row - rows]))
        return fail("cannot erase %s: it is not encrypted, so it has no key to destroy", name.bytes);
    if (force || !has_users(row))
        return 0;
    if (row->partition_bytes[DISK_ROLE_LOG])
        return fail("%s holds this node's log; run `nodes remove` for the node, and then add --force", name.bytes);
    if (!is_out_of_data(row))
        return fail("/data may need %s; run `fs drain` and wait until it is spare, or add --force", name.bytes);
    return 0;
}

int disk_erase_run(const char *name, bool yes, bool force)
{
    const struct disk_row *row = open_server() ? NULL : find(name);
    if (!row || check_erasable(row, force) || (!yes && !confirm(row, false)))
        return 1;
    const err_t err = disks_erase(server, DEADLINE_NEVER, (uint32_t)(row - rows), row->serial);
    if (err != E_OK)
        return fail("%s may still have its keys: %s", name_of(row).bytes, os_error_text(err));
    if (row->in_use)
        (void)control_storage_scan(); /* so that the file server misses the disk at once */
    printf("The keys of %s are destroyed.\n", name_of(row).bytes);
    return 0;
}

int disk_list_run(bool json)
{
    if (open_server())
        return 1;
    if (json)
        return print_json();
    print_table(rows, row_count);
    print_health();
    return 0;
}
