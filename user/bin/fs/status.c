/* `fs status` and `fs scrub`. */
#include "command.h"

#include <cli/json.h>
#include <err.h>
#include <unistd.h>

const struct control_storage *fetch_status(void)
{
    static struct control_storage report;
    struct control c;
    control_open(&c, HANDLE_NONE, DEADLINE_NEVER);
    if (control_storage_read(&c, &report))
        errx(1, "%s", c.error);
    return &report;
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

void print_warning(void)
{
    const char *warning = control_storage_warning();
    fflush(stdout);
    if (warning)
        fprintf(stderr, "WARNING: %s\n", warning);
}

static void print_time_left(uint32_t seconds)
{
    enum { MINUTE = 60, HOUR = 3600 };
    if (seconds >= 2 * HOUR)
        printf(", %u h left", seconds / HOUR);
    else if (seconds >= 2 * MINUTE)
        printf(", %u min left", seconds / MINUTE);
    else if (seconds)
        printf(", %u s left", seconds);
}

static void print_store(const struct fs_store_row *row)
{
    if (!row->total_bytes) {
        printf("%4u %s%s", row->node, control_store_state_text(row->state),
               row->state == FS_STORE_SPARE ? ", cannot be used; see `log`" : "");
        return;
    }
    printf("%4u %-7s %-8s %7s %7s %9lu %8lu %8lu %s", row->node, control_store_state_text(row->state),
           row->domain[0] ? row->domain : "-", human_size(row->total_bytes).text, human_size(row->free_bytes).text,
           row->registers, row->chunks, row->repaired, control_store_activity_text(row->activity));
    if (row->activity && row->visited < row->registers + row->chunks)
        printf(" %lu%%", 100 * row->visited / (row->registers + row->chunks));
    print_time_left(row->seconds_left);
    if (row->incomplete)
        printf(", %lu short of replicas", row->incomplete);
    if (row->damaged)
        printf(", %lu damaged (see `fs check`)", row->damaged);
}

int status_command(bool json)
{
    const struct control_storage *report = fetch_status();
    const struct fs_status *s = &report->status;
    if (json) {
        control_storage_json(&(struct json){.out = stdout}, report);
    } else if (!s->epoch) {
        puts(s->health == FS_UNUSED ? "/data: unused; it is created on first use"
                                    : "/data: unavailable; this node is not in a cluster with a quorum (see `status`)");
    } else {
        printf("/data: %s, ", control_storage_health_text(s->health));
        print_replicas(s);
        printf(", %s free of %s, epoch %u\n", human_size(s->free_bytes).text, human_size(s->total_bytes).text,
               s->epoch);
        puts("NODE STATE   DOMAIN      SIZE    FREE REGISTERS   CHUNKS REPAIRED ACTIVITY");
        for (uint32_t i = 0; i < s->store_count; i++) {
            print_store(&report->stores[i]);
            if (report->disks[i][0])
                printf(" [%s]", report->disks[i]);
            putchar('\n');
        }
        print_warning();
        if (s->replicas == 1 && s->store_count > 1 && s->health == FS_HEALTHY && isatty(STDOUT_FILENO))
            puts("/data has one copy, so it does not survive the loss of a disk; see `fs mirror`.");
        if (s->health == FS_UNAVAILABLE)
            puts("Bring the missing stores back. For each that is permanently lost, run `fs abandon NUMBER`.");
    }
    return 0;
}

/* Sums the rows of the stores that are up, and counts the members that are not. */
static struct fs_store_row scrub_totals(uint32_t *absent)
{
    const struct control_storage *report = fetch_status();
    struct fs_store_row sum = {0};
    *absent = 0;
    if (report->status.health == FS_UNAVAILABLE)
        errx(1, "%s", control_storage_error_text(E_IO));
    for (const struct fs_store_row *row = report->stores; row < report->stores + report->status.store_count; row++) {
        if (row->state >= FS_STORE_DOWN && row->state < FS_STORE_SPARE)
            (*absent)++;
        if (row->state >= FS_STORE_DOWN)
            continue;
        sum.visited += row->visited;
        sum.registers += row->registers;
        sum.chunks += row->chunks;
        sum.repaired += row->repaired;
        sum.damaged += row->damaged;
    }
    return sum;
}

static bool is_scrubbing(void)
{
    bool answer;
    const err_t err = fs_scrubbing(file_server(), DEADLINE_NEVER, &answer);
    if (err)
        errx(1, "%s", control_storage_error_text(err));
    return answer;
}

int scrub_command(bool wait)
{
    uint32_t absent_before, absent;
    struct fs_store_row before = scrub_totals(&absent_before), now;
    err_t err = fs_scrub(file_server(), DEADLINE_NEVER);
    if (err == E_ACCESS)
        errx(1, "only an admin starts a scrub; `fs check PATH` verifies your own files");
    if (err)
        errx(1, "%s", control_storage_error_text(err));
    if (!wait)
        return 0;
    for (unsigned polls = 1;; polls++) {
        const bool has_ended = !is_scrubbing();
        if (has_ended || polls % 10 == 0)
            now = scrub_totals(&absent);
        if (has_ended && !is_scrubbing()) /* a store may just have returned */
            break;
        if (polls % 10 == 0)
            fprintf(stderr, "%lu of %lu copies\n", now.visited, now.registers + now.chunks);
        usleep(500000);
    }
    uint64_t repaired = now.repaired > before.repaired ? now.repaired - before.repaired : 0;
    printf("scrubbed %lu copies: %lu repaired, %lu damaged\n", now.registers + now.chunks, repaired, now.damaged);
    if (absent)
        warnx("stores that are down and not fully scrubbed: %u; see `fs status`", absent);
    return now.damaged > 0 || absent > absent_before;
}
