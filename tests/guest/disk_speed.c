/* disk_speed MIB: writes and reads the end of the data partition in 64 KiB requests, and prints both rates.
 * It destroys what is stored there. Used by `make bench-drivers`. */
#include <abi/hardware.h>
#include <base/assert.h>
#include <idl/block.h>
#include <idl/disks.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>

enum { REQUEST_BYTES = 65536, REQUEST_SECTORS = REQUEST_BYTES / 512 };

static handle_t block;
static struct os_memory buffer;

static unsigned long kib_per_second(bool write, uint64_t first, uint64_t end)
{
    uint64_t began = os_clock(CLOCK_ID_MONOTONIC_NS), *last_word = (uint64_t *)buffer.at + REQUEST_BYTES / 8 - 1;
    for (uint64_t sector = first; sector < end; sector += REQUEST_SECTORS) {
        *last_word = write ? sector : 0;
        err_t err = (write ? block_write : block_read)(block, DEADLINE_NEVER, sector, buffer.handle, 0, REQUEST_BYTES);
        ASSERT(err == E_OK && *last_word == sector);
    }
    return (end - first) / 2 * 1000000000 / (os_clock(CLOCK_ID_MONOTONIC_NS) - began);
}

int main(int argc, char **argv)
{
    handle_t disks;
    uint32_t sector_bytes, read_only;
    uint64_t end;
    if (argc != 2 || os_lookup("disks", DEADLINE_NEVER, &disks) ||
        disks_open(disks, DEADLINE_NEVER, DISK_ROLE_DATA, 0, &block, &sector_bytes) ||
        block_info(block, DEADLINE_NEVER, &end, &read_only, NULL) || os_memory_create(REQUEST_BYTES, 0, &buffer)) {
        fputs("usage: disk_speed MIB, on a node with a data partition\n", stderr);
        return 1;
    }
    uint64_t first = end - strtoul(argv[1], NULL, 10) * 2048;
    printf("write %lu KiB/s\n", kib_per_second(true, first, end));
    printf("read %lu KiB/s\n", kib_per_second(false, first, end));
    return 0;
}
