/* hw test: reads samples of each disk and flushes it. Nothing is written. */
#include "checks.h"

#include <abi/hardware.h>
#include <idl/disks.h>
#include <os/log.h>
#include <os/service.h>
#include <stdio.h>

enum { ROUNDS = 21 };

static void check_disk(handle_t server, uint32_t index, const struct disk_row *row)
{
    char name[16];
    uint64_t slowest_read_ns = 0, slowest_flush_ns = 0;
    snprintf(name, sizeof name, "disk%u", (unsigned)index);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        const uint32_t thousandths = round * 1000 / (ROUNDS - 1);
        uint64_t read_ns, flush_ns;
        err_t err = disks_exercise(server, DEADLINE_NEVER, index, thousandths, &read_ns, &flush_ns);
        if (err != E_OK) {
            report(name, FAILED, "%s (%s): a read at %u%% or the flush after it failed: %s", row->model, row->driver,
                   (unsigned)thousandths / 10, os_error_text(err));
            return;
        }
        slowest_read_ns = read_ns > slowest_read_ns ? read_ns : slowest_read_ns;
        slowest_flush_ns = flush_ns > slowest_flush_ns ? flush_ns : slowest_flush_ns;
    }
    char flushes[48] = "read-only";
    if (!row->read_only)
        snprintf(flushes, sizeof flushes, "%u flushes up to %lu us", ROUNDS, (unsigned long)(slowest_flush_ns / 1000));
    report(name, PASSED, "%s (%s), %lu MiB; %u reads up to %lu us; %s", row->model, row->driver,
           (unsigned long)(row->bytes >> 20), ROUNDS, (unsigned long)(slowest_read_ns / 1000), flushes);
}

void check_disks(void)
{
    handle_t server = HANDLE_NONE;
    struct disk_row row;
    uint32_t index = 0, bytes;
    err_t err = os_lookup("disks", DEADLINE_NEVER, &server);
    while (err == E_OK && (err = disks_list(server, DEADLINE_NEVER, index, &row, sizeof row, &bytes)) == E_OK)
        check_disk(server, index++, &row);
    if (err != E_NOT_FOUND)
        report("disks", FAILED, "cannot list them: %s", os_error_text(err));
    else if (index == 0)
        report("disks", SKIPPED, "no disk was found");
    if (server)
        os_handle_close(server);
}
