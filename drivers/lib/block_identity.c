/* Checks what a disk reports about itself. */
#include <driver/block.h>
#include <os/log.h>

bool block_set_size(struct block_hardware *unit, uint64_t blocks, uint64_t block_bytes)
{
    if (block_bytes < BLOCK_SECTOR_BYTES || block_bytes > 4096 || (block_bytes & (block_bytes - 1))) {
        os_log_warning("%s: a disk with %lu-byte sectors is not supported", driver_name, block_bytes);
        return false;
    }
    unit->sector_bytes = (uint32_t)block_bytes;
    unit->sectors = blocks * (block_bytes / BLOCK_SECTOR_BYTES);
    return blocks > 0 && blocks <= UINT64_MAX / block_bytes;
}

void block_set_text(char to[BLOCK_TEXT_BYTES], const void *field, uint32_t bytes)
{
    const char *from = field;
    uint32_t length = 0;
    for (uint32_t i = 0; i < bytes && from[i] && length < BLOCK_TEXT_BYTES - 1; i++)
        if (length > 0 || from[i] != ' ')
            to[length++] = (char)(from[i] >= ' ' && from[i] <= '~' ? from[i] : '?');
    while (length > 0 && to[length - 1] == ' ')
        length--;
    to[length] = 0;
}
