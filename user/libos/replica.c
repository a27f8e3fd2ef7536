/* Writing the stores to a replica back to its file. */
#include <base/try.h>
#include <idl/file.h>
#include <os/replica.h>

/* For a server without file.merge. */
static err_t write_runs(handle_t file, uint64_t deadline, uint64_t offset, const uint8_t *page, const uint8_t *twin,
                        uint32_t bytes)
{
    for (uint32_t first = 0, end; first < bytes; first = end + 1) {
        uint32_t written = 0;
        for (end = first; end < bytes && page[end] != twin[end];)
            end++;
        if (end > first)
            TRY(file_write(file, deadline, offset + first, page + first, end - first, &written));
        if (written < end - first)
            return E_FULL;
    }
    return E_OK;
}

err_t os_replica_write(handle_t file, uint64_t deadline, uint64_t offset, const uint8_t *page, const uint8_t *twin,
                       uint32_t bytes)
{
    err_t err = E_OK;
    for (uint32_t at = 0, part; !err && at < bytes; at += part) {
        uint8_t mask[FILE_MERGE_MASK_MAX] = {0}, any = 0;
        part = bytes - at < FILE_MERGE_DATA_MAX ? bytes - at : FILE_MERGE_DATA_MAX;
        for (uint32_t i = 0; i < part; i++)
            any |= mask[i / 8] |= (uint8_t)((page[at + i] != twin[at + i]) << i % 8);
        if (any)
            err = file_merge(file, deadline, offset + at, page + at, part, mask, sizeof mask);
        else
            err = E_OK;
        if (err == E_BAD_SYSCALL)
            err = write_runs(file, deadline, offset + at, page + at, twin + at, part);
    }
    return err;
}
