/* Sits between mptsas and its controller, and spoils commands so that the disk refuses them. `refuse.mode` among the
 * arguments does that to MODE SENSE, and `refuse.flush` to SYNCHRONIZE CACHE. */
#include "../../drivers/linux/process/linux_process.h"

#include <os/startup.h>
#include <string.h>

enum { REQUEST_QUEUE = 0x40, REQUEST_FLAGS = 7, REQUEST_FUNCTION = 3, REQUEST_CDB = 24, FUNCTION_SCSI = 0 };
enum { MODE_SENSE_6 = 0x1a, MODE_SENSE_10 = 0x5a, SYNCHRONIZE_CACHE = 0x35, UNKNOWN_COMMAND = 0x02 };

typeof(host_register_write) write_register __asm__("__wrap_host_register_write");
typeof(host_register_write) really_write __asm__("__real_host_register_write");

static bool has_argument(const char *wanted)
{
    const char *word = (const char *)os_startup() + os_startup()->argv_offset;
    for (uint32_t i = 0; i < os_startup()->argc; i++, word += strlen(word) + 1)
        if (strcmp(word, wanted) == 0)
            return true;
    return false;
}

static bool is_refused(uint8_t command)
{
    if (command == MODE_SENSE_6 || command == MODE_SENSE_10)
        return has_argument("refuse.mode");
    return command == SYNCHRONIZE_CACHE && has_argument("refuse.flush");
}

void write_register(volatile void *address, uint32_t width, uint64_t value)
{
    if ((uintptr_t)address % PAGE_BYTES == REQUEST_QUEUE) {
        uint8_t *request = (uint8_t *)(LINUX_HEAP_OFFSET + (value & ~(uint64_t)REQUEST_FLAGS));
        if (request[REQUEST_FUNCTION] == FUNCTION_SCSI && is_refused(request[REQUEST_CDB]))
            request[REQUEST_CDB] = UNKNOWN_COMMAND;
    }
    really_write(address, width, value);
}
