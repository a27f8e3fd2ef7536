#define _DEFAULT_SOURCE
#include "mock_medium.h"

#include <sys/mman.h>

uint8_t *image;
struct volume v;
uint32_t sector_bytes;
uint64_t sectors_written, power_fails_at;
bool garbles;
struct disk_key earlier_key;

static void check_request(const struct medium *m, uint64_t offset, uint32_t bytes)
{
    CHECK((offset | bytes) % m->sector_bytes == 0 && bytes > 0 && bytes <= MEDIUM_IO_MAX && offset + bytes <= m->bytes);
}

err_t medium_read(const struct medium *m, uint64_t offset, void *to, uint32_t bytes)
{
    check_request(m, offset, bytes);
    memcpy(to, image + offset, bytes);
    return E_OK;
}

err_t medium_write(const struct medium *m, uint64_t offset, const void *from, uint32_t bytes)
{
    check_request(m, offset, bytes);
    for (uint32_t done = 0; done < bytes; done += m->sector_bytes, sectors_written++) {
        if (sectors_written == power_fails_at) {
            if (garbles)
                memset(image + offset + done, 0x5a, m->sector_bytes);
            garbles = false;
            return E_IO;
        }
        memcpy(image + offset + done, (const uint8_t *)from + done, m->sector_bytes);
    }
    return E_OK;
}

err_t medium_flush(const struct medium *m)
{
    return E_OK;
}

void medium_random(void *to, uint32_t bytes)
{
    static uint64_t state = 1;
    for (uint32_t i = 0; i < bytes; i++) {
        state = state * 6364136223846793005ull + 1442695040888963407ull;
        ((uint8_t *)to)[i] = (uint8_t)(state >> 56);
    }
}

bool disk_key_find_earlier(const struct disk_keys *keys, uint64_t id, struct disk_key *out)
{
    *out = earlier_key;
    return id == earlier_key.id;
}

enum disk_content probe(void)
{
    volume_probe(&v);
    return v.content;
}

void new_disk(uint64_t bytes)
{
    if (image)
        munmap(image, v.medium.bytes);
    image = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(image != MAP_FAILED);
    v.medium = (struct medium){.bytes = bytes, .sector_bytes = sector_bytes};
    sectors_written = 0;
    power_fails_at = UINT64_MAX;
    garbles = false;
    CHECK_EQUAL(probe(), DISK_UNPARTITIONED);
}
