/* `fs status` and `fs scrub`. */
#include "command.h"

#include <cli/json.h>
#include <err.h>
#include <os/memory.h>
#include <unistd.h>

static const char *const healths[] = {"unused", "healthy", "repairing", "degraded", "unavailable"};
static const char *const states[] = {"", "up", "joining", "leaving", "down", "failed", "lost", "spare", "foreign"};
static const char *const activities[] = {"idle", "repair", "scrub"};

#define NAME_OF(names, value) ((value) < sizeof(names) / sizeof *(names) ? (names)[value] : "unknown")

const struct status_report *fetch_status(void)
{
    static struct os_memory memory;
    err_t err = memory.at ? E_OK : os_memory_create(sizeof(struct status_report), 0, &memory);
    if (!err)
        err = fs_status(file_server(), DEADLINE_NEVER, memory.handle, 0, sizeof(struct status_report));
    if (err)
        errx(1, "%s", explain(err));
    struct status_report *report = memory.at;
    if (report->status.store_count > sizeof report->stores / sizeof *report->stores)
        report->status.store_count = sizeof report->stores / sizeof *report->stores;
    return report;
}

struct size_text human_size(uint64_t bytes)
{
    struct size_text size;
    const char *unit = "KMGTPE";
    uint64_t tenths = bytes * 10 / 1024;
    for (; tenths >= 10240; tenths /= 1024)
        unit++;
    snprintf(size.text, sizeof size.text, "%lu.%lu%c", tenths / 10, tenths % 10, *unit);
    return size;
}

void print_replicas(const struct fs_status *status)
{
    if (status->available_replicas < status->replicas)
        printf("%u of ", status->available_replicas);
    printf("%u replica%s%s", status->replicas, status->replicas == 1 ? "" : "s", status->in_memory ? " in memory" : "");
}

static void print_store_json(struct json *j, const struct fs_store_row *row)
{
    json_object(j, NULL);
    json_uint(j, "node", row->node);
    json_string(j, "state", NAME_OF(states, row->state));
    json_string(j, "activity", NAME_OF(activities, row->activity));
    json_string(j, "domain", row->domain[0] ? row->domain : NULL);
    json_uint(j, "total_bytes", row->total_bytes);
    json_uint(j, "free_bytes", row->free_bytes);
    json_uint(j, "registers", row->registers);
    json_uint(j, "chunks", row->chunks);
    json_uint(j, "visited", row->visited);
    json_uint(j, "incomplete", row->incomplete);
    json_uint(j, "damaged", row->damaged);
    json_uint(j, "repaired", row->repaired);
    json_uint(j, "corrupt", row->corrupt);
    json_uint(j, "collected", row->collected);
    json_end(j);
}

static void print_json(const struct status_report *report)
{
    const struct fs_status *s = &report->status;
    struct json j = {.out = stdout};
    json_object(&j, NULL);
    json_string(&j, "health", NAME_OF(healths, s->health));
    json_uint(&j, "epoch", s->epoch);
    json_uint(&j, "replicas", s->replicas);
    json_uint(&j, "available_replicas", s->available_replicas);
    json_bool(&j, "in_memory", s->in_memory);
    json_uint(&j, "total_bytes", s->total_bytes);
    json_uint(&j, "free_bytes", s->free_bytes);
    json_array(&j, "stores");
    for (uint32_t i = 0; i < s->store_count; i++)
        print_store_json(&j, &report->stores[i]);
    json_end(&j);
    json_end(&j);
}

static void print_store(const struct fs_store_row *row)
{
    if (!row->total_bytes) {
        printf("%4u %s\n", row->node, NAME_OF(states, row->state));
        return;
    }
    printf("%4u %-7s %-8s %7s %7s %9lu %8lu %8lu %s", row->node, NAME_OF(states, row->state),
           row->domain[0] ? row->domain : "-", human_size(row->total_bytes).text, human_size(row->free_bytes).text,
           row->registers, row->chunks, row->repaired, NAME_OF(activities, row->activity));
    if (row->activity && row->visited < row->registers + row->chunks)
        printf(" %lu%%", 100 * row->visited / (row->registers + row->chunks));
    if (row->incomplete)
        printf(", %lu short of replicas", row->incomplete);
    if (row->damaged)
        printf(", %lu damaged (see `fs check`)", row->damaged);
    putchar('\n');
}

int status_command(bool json)
{
    const struct status_report *report = fetch_status();
    const struct fs_status *s = &report->status;
    if (json) {
        print_json(report);
    } else if (!s->epoch) {
        puts(s->health == FS_UNUSED ? "/data: unused; it is created on first use"
                                    : "/data: unavailable; this node is not in a cluster with a quorum (see `status`)");
    } else {
        printf("/data: %s, ", NAME_OF(healths, s->health));
        print_replicas(s);
        printf(", %s free of %s, epoch %u\n", human_size(s->free_bytes).text, human_size(s->total_bytes).text,
               s->epoch);
        puts("NODE STATE   DOMAIN      SIZE    FREE REGISTERS   CHUNKS REPAIRED ACTIVITY");
        for (uint32_t i = 0; i < s->store_count; i++)
            print_store(&report->stores[i]);
    }
    return 0;
}

/* Sums the rows of the stores that are up; the activity is FS_SCRUB while any of them scrubs. */
static struct fs_store_row scrub_totals(void)
{
    const struct status_report *report = fetch_status();
    struct fs_store_row sum = {0};
    if (report->status.health == FS_UNAVAILABLE)
        errx(1, "%s", explain(E_IO));
    for (const struct fs_store_row *row = report->stores; row < report->stores + report->status.store_count; row++) {
        if (row->state >= FS_STORE_DOWN)
            continue;
        sum.activity |= row->activity & FS_SCRUB;
        sum.visited += row->visited;
        sum.registers += row->registers;
        sum.chunks += row->chunks;
        sum.repaired += row->repaired;
        sum.damaged += row->damaged;
    }
    return sum;
}

int scrub_command(bool wait)
{
    struct fs_store_row before = scrub_totals(), now;
    err_t err = fs_scrub(file_server(), DEADLINE_NEVER);
    if (err)
        errx(1, "%s", explain(err));
    if (!wait)
        return 0;
    for (unsigned polls = 1; (now = scrub_totals()).activity; polls++) {
        if (polls % 10 == 0)
            fprintf(stderr, "%lu of %lu copies\n", now.visited, now.registers + now.chunks);
        usleep(500000);
    }
    uint64_t repaired = now.repaired > before.repaired ? now.repaired - before.repaired : 0;
    printf("scrubbed %lu copies: %lu repaired, %lu damaged\n", now.registers + now.chunks, repaired, now.damaged);
    return now.damaged > 0;
}
