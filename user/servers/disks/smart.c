#include "smart.h"

#include <base/compare.h>
#include <base/format.h>
#include <string.h>

enum { NVME_KELVIN = 1, NVME_WEAR = 5, NVME_HOURS = 128, NVME_ERRORS = 160, NVME_WARNINGS = 0x1f, ZERO_CELSIUS = 273 };
enum { ATA_PASSED = 0xc24f, ATA_FAILING = 0x2cf4, ATTRIBUTES = 30, ATTRIBUTE_BYTES = 12, NORMALISED = 3, RAW = 5 };
enum {
    REALLOCATED = 5,
    POWER_ON_HOURS = 9,
    WEAR_LEVELLING = 177,
    AIRFLOW = 190,
    TEMPERATURE = 194,
    PENDING = 197,
    WEAR_OUT = 233
};
enum { LOG_PAGES = 0, LOG_READ_ERRORS = 3, LOG_SOLID_STATE = 0x11, LOG_SCANS = 0x15, LOG_EXCEPTIONS = 0x2f };
enum { LOG_HEADER = 4, UNCORRECTED = 6, ENDURANCE = 1, SENSE_WARNING = 0x0b, SENSE_TOO_HOT = 1, NO_TEMPERATURE = 0xff };

struct reading {
    const struct medium *medium;
    struct disk_health *health;
    bool is_late;
    uint8_t page[DISK_PAGE_BYTES];
};

static bool fetch(struct reading *r, uint32_t page)
{
    err_t err = E_TIMED_OUT;
    if (!r->is_late)
        err = medium_health_page(r->medium, page, r->page);
    r->is_late = err == E_TIMED_OUT;
    return err == E_OK;
}

static void set(struct disk_health *health, enum disk_figure figure, uint64_t value)
{
    health->known |= 1u << figure;
    health->figures[figure] = (int32_t)smaller(value, INT32_MAX);
}

static uint64_t little_endian(const uint8_t *from, size_t bytes)
{
    uint64_t value = 0;
    memcpy(&value, from, bytes);
    return value;
}

static void take_nvme(struct disk_health *health, const uint8_t *log)
{
    health->has_verdict = true;
    health->warnings = log[0] & NVME_WARNINGS;
    if (little_endian(log + NVME_KELVIN, 2)) {
        set(health, DISK_CELSIUS, little_endian(log + NVME_KELVIN, 2));
        health->figures[DISK_CELSIUS] -= ZERO_CELSIUS;
    }
    set(health, DISK_WEAR_PERCENT, log[NVME_WEAR]);
    set(health, DISK_HOURS, little_endian(log + NVME_HOURS, 8));
    set(health, DISK_MEDIA_ERRORS, little_endian(log + NVME_ERRORS, 8));
}

/* No standard defines the attributes. Most vendors agree on these, and on the low bytes of their raw values. */
static void take_attribute(struct disk_health *health, const uint8_t *attribute)
{
    const uint8_t id = attribute[0], left_percent = attribute[NORMALISED], *raw = attribute + RAW;
    if (id == REALLOCATED || id == PENDING)
        set(health, DISK_MEDIA_ERRORS, (uint64_t)health->figures[DISK_MEDIA_ERRORS] + little_endian(raw, 2));
    else if (id == POWER_ON_HOURS)
        set(health, DISK_HOURS, little_endian(raw, 3));
    else if (id == AIRFLOW || id == TEMPERATURE)
        set(health, DISK_CELSIUS, raw[0]);
    else if ((id == WEAR_LEVELLING || id == WEAR_OUT) && left_percent > 0 && left_percent <= 100)
        set(health, DISK_WEAR_PERCENT, larger((uint64_t)health->figures[DISK_WEAR_PERCENT], 100u - left_percent));
}

static void read_ata(struct reading *r)
{
    const uint64_t status = little_endian(r->page, 2);
    r->health->has_verdict = status == ATA_PASSED || status == ATA_FAILING;
    r->health->warnings = status == ATA_FAILING ? DISK_WARNING_FAILING : 0;
    if (fetch(r, DISK_PAGE_ATA_DATA))
        for (size_t i = 0; i < ATTRIBUTES; i++)
            take_attribute(r->health, r->page + 2 + i * ATTRIBUTE_BYTES);
}

static uint64_t big_endian(const uint8_t *from, size_t bytes)
{
    return __builtin_bswap64(little_endian(from, bytes)) >> (64 - 8 * bytes);
}

static void take_parameter(struct disk_health *health, uint8_t page, uint64_t code, const uint8_t *value, size_t bytes)
{
    if (page == LOG_EXCEPTIONS && code == 0 && bytes >= 2) {
        const bool is_hot = value[0] == SENSE_WARNING && value[1] == SENSE_TOO_HOT;
        health->has_verdict = true;
        if (value[0])
            health->warnings = is_hot ? DISK_WARNING_TEMPERATURE : DISK_WARNING_FAILING;
        if (bytes > 2 && value[2] && value[2] != NO_TEMPERATURE)
            set(health, DISK_CELSIUS, value[2]);
    } else if (page == LOG_SOLID_STATE && code == ENDURANCE && bytes >= 4) {
        set(health, DISK_WEAR_PERCENT, value[3]);
    } else if (page == LOG_READ_ERRORS && code == UNCORRECTED && bytes > 0 && bytes <= 8) {
        set(health, DISK_MEDIA_ERRORS, big_endian(value, bytes));
    } else if (page == LOG_SCANS && code == 0 && bytes >= 4) {
        set(health, DISK_HOURS, big_endian(value, 4) / 60);
    }
}

static size_t log_end(const uint8_t *log)
{
    return smaller(LOG_HEADER + big_endian(log + 2, 2), DISK_PAGE_BYTES);
}

static void take_log(struct disk_health *health, const uint8_t *log)
{
    for (size_t at = LOG_HEADER; at + LOG_HEADER <= log_end(log); at += LOG_HEADER + log[at + 3])
        if (at + LOG_HEADER + log[at + 3] <= log_end(log))
            take_parameter(health, log[0] & DISK_PAGE_SCSI_LAST, big_endian(log + at, 2), log + at + LOG_HEADER,
                           log[at + 3]);
}

static void read_scsi(struct reading *r)
{
    static const uint8_t wanted[] = {LOG_EXCEPTIONS, LOG_SOLID_STATE, LOG_READ_ERRORS, LOG_SCANS};
    uint64_t listed = 0;
    for (size_t at = LOG_HEADER; at < log_end(r->page); at++)
        listed |= 1ull << (r->page[at] & DISK_PAGE_SCSI_LAST);
    for (size_t i = 0; i < sizeof wanted; i++)
        if ((listed >> wanted[i] & 1) && fetch(r, wanted[i]))
            take_log(r->health, r->page);
}

bool smart_read(const struct medium *m, struct disk_health *health)
{
    enum { WORN_PERCENT = 95 };
    struct reading r = {.medium = m, .health = health};
    if (fetch(&r, DISK_PAGE_NVME))
        take_nvme(health, r.page);
    else if (fetch(&r, DISK_PAGE_ATA_STATUS))
        read_ata(&r);
    else if (fetch(&r, LOG_PAGES))
        read_scsi(&r);
    if (health->figures[DISK_WEAR_PERCENT] >= WORN_PERCENT)
        health->warnings |= DISK_WARNING_WORN;
    return !r.is_late;
}

void smart_explain(struct disk_health *health)
{
    static const char *const texts[] = {"few spare blocks", "unsafe temperature",           "failure predicted",
                                        "read-only medium", "failed power-loss protection", "worn out"};
    health->warning_text[0] = 0;
    for (size_t bit = 0; bit < sizeof texts / sizeof *texts; bit++) {
        const size_t used = strlen(health->warning_text);
        if (health->warnings >> bit & 1)
            base_format(health->warning_text + used, sizeof health->warning_text - used, "%s%s", used ? ", " : "",
                        texts[bit]);
    }
}
