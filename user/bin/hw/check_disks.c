/* hw test: reads samples of each disk and flushes it. Nothing is written. */
#include "checks.h"

#include <abi/hardware.h>
#include <idl/disks.h>
#include <os/log.h>
#include <os/service.h>
#include <stdio.h>

enum { ROUNDS = 21, PATIENCE_MS = 20000 };

static bool is_late(err_t err)
{
    return err == E_UNKNOWN || err == E_NOT_DELIVERED;
}

/* False if the server still waits for this disk, and so cannot reach any other. */
static bool check_disk(handle_t server, uint32_t index, const struct disk_row *row)
{
    char name[16];
    uint64_t slowest_read_ns = 0, slowest_flush_ns = 0, all_flushes_ns = 0;
    snprintf(name, sizeof name, "disk%u", (unsigned)index);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        const uint32_t thousandths = round * 1000 / (ROUNDS - 1);
        uint64_t read_ns, flush_ns;
        uint32_t flush_error = E_OK;
        err_t err =
            disks_exercise(server, os_deadline_ms(PATIENCE_MS), index, thousandths, &read_ns, &flush_ns, &flush_error);
        if (is_late(err)) {
            report(name, FAILED, "%s (%s): no answer in %u s; later disks are not checked", row->model, row->driver,
                   PATIENCE_MS / 1000);
            return false;
        }
        if (err != E_OK || flush_error != E_OK) {
            report(name, FAILED, "%s (%s): %s at %u%% failed: %s", row->model, row->driver,
                   err != E_OK ? "a read" : "the flush after a read", (unsigned)thousandths / 10,
                   os_error_text(err != E_OK ? err : (err_t)flush_error));
            return true;
        }
        if (read_ns > slowest_read_ns)
            slowest_read_ns = read_ns;
        if (flush_ns > slowest_flush_ns)
            slowest_flush_ns = flush_ns;
        all_flushes_ns += flush_ns;
    }
    char flushes[48] = "read-only";
    if (!row->read_only) {
        measured(name, "flush", all_flushes_ns / ROUNDS / 1000, "us");
        snprintf(flushes, sizeof flushes, "%u flushes up to %lu us", ROUNDS, (unsigned long)(slowest_flush_ns / 1000));
    }
    report(name, PASSED, "%s (%s), %lu MiB; %u reads up to %lu us; %s", row->model, row->driver,
           (unsigned long)(row->bytes >> 20), ROUNDS, (unsigned long)(slowest_read_ns / 1000), flushes);
    return true;
}

void check_disks(void)
{
    handle_t server = HANDLE_NONE;
    struct disk_row row;
    uint32_t index = 0, bytes;
    err_t err = os_lookup("disks", os_deadline_ms(PATIENCE_MS), &server);
    while (err == E_OK) {
        err = disks_list(server, os_deadline_ms(PATIENCE_MS), index, &row, sizeof row, &bytes);
        if (err == E_OK && !check_disk(server, index++, &row))
            break;
    }
    if (err != E_OK && err != E_NOT_FOUND)
        report("disks", FAILED, "cannot list them: %s", is_late(err) ? "a disk does not answer" : os_error_text(err));
    else if (index == 0)
        report("disks", SKIPPED, "no disk was found");
    if (server)
        os_handle_close(server);
}
