/* Health pages that QEMU's disks never give. */
#include "smart.h"

#include <test/check.h>

typedef uint8_t page_bytes[DISK_PAGE_BYTES];
typedef const uint8_t *page_set[DISK_PAGE_ATA_STATUS + 1];

static const uint8_t *const *pages; /* NULL: the disk hangs */
static uint32_t requests;

err_t medium_health_page(const struct medium *m, uint32_t page, uint8_t to[DISK_PAGE_BYTES])
{
    requests++;
    if (!pages || !pages[page])
        return pages ? E_NOT_SUPPORTED : E_TIMED_OUT;
    memcpy(to, pages[page], DISK_PAGE_BYTES);
    return E_OK;
}

static struct disk_health health_of(const page_set set)
{
    struct disk_health health = {0};
    pages = set;
    requests = 0;
    CHECK_EQUAL(smart_read(NULL, &health), set != NULL);
    smart_explain(&health);
    return health;
}

static void expect(const page_set set, const char *warnings, const int32_t figures[DISK_FIGURES])
{
    const struct disk_health health = health_of(set);
    CHECK(health.has_verdict && health.known == 15 && strcmp(health.warning_text, warnings) == 0);
    for (size_t i = 0; i < DISK_FIGURES; i++)
        CHECK_EQUAL(health.figures[i], figures[i]);
}

static void test_nvme(void)
{
    static const page_bytes log = {0x1f, 12, 1, [5] = 120, [129] = 1, [165] = 1};
    expect((page_set){[DISK_PAGE_NVME] = log},
           "few spare blocks, unsafe temperature, failure predicted, read-only medium, failed power-loss protection, "
           "worn out",
           (int32_t[]){-5, 120, INT32_MAX, 256});
}

static void test_sata(void)
{
    static const uint8_t attributes[][12] = {{5, [5] = 8},    {9, [6] = 2, [9] = 77},
                                             {177, [3] = 93}, {194, [5] = 38, 0, 20, 0, 55},
                                             {197, [5] = 3},  {233, [3] = 200}};
    static const page_bytes status = {0xf4, 0x2c};
    page_bytes data = {0};
    memcpy(data + 2, attributes, sizeof attributes);
    expect((page_set){[DISK_PAGE_ATA_DATA] = data, [DISK_PAGE_ATA_STATUS] = status}, "failure predicted",
           (int32_t[]){38, 7, 11, 512});
}

static void test_scsi(void)
{
    static const page_bytes list = {0, 0, 0, 4, 3, 0x11, 0x15, 0x2f};
    static const page_bytes errors = {3, 0, 0, 11, 0, 5, 0, 1, 99, 0, 6, 0, 2, 1, 2};
    static const page_bytes wear = {0x11, 0, 0, 8, 0, 1, 3, 4, 0, 0, 0, 12};
    static const page_bytes scans = {0x95, 0, 0xff, 0xff, 0,   0,          3,
                                     12,   0, 0,    0,    180, [511] = 255}; /* longer than a page */
    static const page_bytes exceptions = {0x2f, 0, 0, 7, 0, 0, 3, 3, 0x5d, 0x10, 41};
    expect((page_set){list, [3] = errors, [0x11] = wear, [0x15] = scans, [0x2f] = exceptions}, "failure predicted",
           (int32_t[]){41, 12, 258, 3});
}

static void test_a_silent_disk_is_not_called_healthy(void)
{
    CHECK(!health_of((page_set){0}).has_verdict);
    CHECK(!health_of(NULL).has_verdict && requests == 1);
}

int main(void)
{
    RUN(test_nvme);
    RUN(test_sata);
    RUN(test_scsi);
    RUN(test_a_silent_disk_is_not_called_healthy);
    return 0;
}
