/* Magic numbers of formats that are put on a whole disk. */
#include "signature.h"

#include <string.h>

#define MAGIC(offset, text) {offset, sizeof(text) - 1, text}

static const struct {
    uint32_t offset, bytes;
    const char *magic;
} signatures[] = {
    MAGIC(0, "XFSB"),
    MAGIC(0, "LUKS\xba\xbe"),
    MAGIC(0, "bluestore block device"),
    MAGIC(0, "\xfc\x4e\x2b\xa9\1\0\0\0"),    /* Linux RAID 1.1 */
    MAGIC(512, "LABELONE"),                  /* LVM */
    MAGIC(1024, "\x10\x20\xf5\xf2"),         /* F2FS */
    MAGIC(4086, "SWAPSPACE2"),               /* Linux swap */
    MAGIC(4096, "\xfc\x4e\x2b\xa9\1\0\0\0"), /* Linux RAID 1.2 */
    MAGIC(4120, "\xc6\x85\x73\xf6\x4e\x1a"), /* bcache */
};

/* Its two bytes could also be part of a superblock of Shoal's, but mkfs zeroes the sector in front. */
static bool is_ext(const uint8_t *start)
{
    static const uint8_t zeros[8];
    return memcmp(start + 1080, "\x53\xef", 2) == 0 && memcmp(start, zeros, sizeof zeros) == 0;
}

bool signature_is_foreign(const uint8_t *start)
{
    for (size_t i = 0; i < sizeof signatures / sizeof *signatures; i++)
        if (memcmp(start + signatures[i].offset, signatures[i].magic, signatures[i].bytes) == 0)
            return true;
    return is_ext(start);
}
