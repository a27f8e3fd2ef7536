/* What SCSI devices answer, during the scan and to a request for each disk found. An answer is a byte of flags, then,
 * unless that is 0, a status and sense data, and during the scan a piece of data. */
#include "scsi.c" // NOLINT(bugprone-suspicious-include): each input needs a new list of disks

#include <setjmp.h>

#include "fuzz.h"

enum { SENSE_USED = 13, SHORT = 4 };

const char driver_name[] = "scsi";
static struct input device;
static struct scsi_result last;
static jmp_buf restarted;
static unsigned outcomes;

static void collect(void)
{
    static uint8_t sense[SCSI_SENSE_BYTES];
    const uint8_t flags = device.left ? input_byte(&device) : SCSI_UNDELIVERED;
    last = (struct scsi_result){flags & 3, 0, flags ? input_byte(&device) : 0, flags & SHORT, sense};
    for (size_t i = 0; i < SENSE_USED; i++)
        sense[i] = flags ? input_byte(&device) : 0;
    if (scan.running) {
        size_t bytes;
        uint8_t *data = input_piece(&device, &bytes);
        memcpy(scan.answer.at, data, bytes < ANSWER_BYTES ? bytes : ANSWER_BYTES);
        free(data);
    }
    scsi_done(0, &last);
}

static bool is_printable(const char text[BLOCK_TEXT_BYTES])
{
    size_t at = 0;
    while (at < BLOCK_TEXT_BYTES - 1 && text[at] >= ' ' && text[at] <= '~')
        at++;
    return !text[at];
}

err_t block_run_units(struct driver *driver, const struct block_hardware *found, uint32_t count)
{
    MUST(count <= BLOCK_UNITS_MAX);
    for (const struct block_hardware *u = found; u < found + count; u++) {
        const enum block_kind kind = BLOCK_READ + input_byte(&device) % 3;
        MUST(is_printable(u->identity) && is_printable(u->serial) && u->sectors <= UINT64_MAX / BLOCK_SECTOR_BYTES);
        MUST(u->submit(u->context, 0, kind, 0, 0, kind == BLOCK_FLUSH ? 0 : 4096) == (u->sectors ? E_OK : E_IO));
        if (!u->sectors)
            continue;
        MUST(u->sector_bytes >= BLOCK_SECTOR_BYTES && 4096 % u->sector_bytes == 0);
        outcomes = 0;
        u->interrupt(u->context, 1);
        MUST(outcomes == 1);
    }
    return E_OK;
}

void block_done(uint32_t slot, err_t err)
{
    const bool is_recovered = last.status == STATUS_CHECK_CONDITION &&
                              ((last.sense[1] & 15) == KEY_RECOVERED || (last.sense[2] & 15) == KEY_RECOVERED);
    MUST(err || (last.delivery == SCSI_DELIVERED && !last.is_short && (!last.status || is_recovered)));
    outcomes++;
}

err_t driver_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    static uint8_t answer[ANSWER_BYTES]; /* no more, so that reading beyond an answer is seen */
    memory_out->at = answer;
    return E_OK;
}

// clang-format off
static err_t accept_command(uint32_t slot, const struct scsi_command *command) { return E_OK; }
void *block_data(uint32_t slot) { abort(); }
void block_failed_with_cache(uint32_t slot) { outcomes++; }
void block_retry(uint32_t slot, enum block_failure failure) { outcomes++; }
void driver_restart(const struct driver *driver, const char *reason) { longjmp(restarted, 1); }
void driver_sleep_us(uint32_t us) {}
void os_log_at(enum log_severity severity, const char *format, ...) {}
// clang-format on

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static struct driver driver;
    static const struct scsi_adapter host = {.targets = 2, .slots = 1, .send = accept_command, .collect = collect};
    device = (struct input){data, bytes};
    unit_count = 0;
    if (!setjmp(restarted))
        MUST(scsi_run(&driver, &host) == E_OK);
    return 0;
}
