/* Gives musl's time zone code its files, and makes the names in tm_zone outlive a change of zone.
 *
 * A zone NAME is the file /usr/share/zoneinfo/NAME or, if that is missing, an entry of the bundle's pack. The pack is a
 * header, its entries, and the TZif files that they point to; tools/build/pack_zones.py writes it. */
#include <abi/mounts.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <shoal/mounts.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libc.h"
#include "time/zone.h"

#define ZONE_FOLDER    "/usr/share/zoneinfo/"
#define PACK_PATH      "/share/zoneinfo.pack"
#define PACK_VERSION   1
#define ZONE_BYTES_MAX (1u << 20)

struct pack_header {
    char magic[8];
    uint32_t version, count;
};

struct pack_entry {
    char name[40];
    uint32_t offset, bytes;
};

/* The header of each block of a TZif file (RFC 8536) ends in these counts. */
enum { UT_FLAGS, STANDARD_FLAGS, LEAPS, TRANSITIONS, TYPES, NAME_BYTES, COUNTS };
enum { TZIF_HEADER_BYTES = 44, TZIF_TYPE_BYTES = 6 };

const unsigned char *__map_file(const char *path, size_t *bytes_out);
void __musl_secs_to_zone(long long time, int local, int *summer, long *offset, long *other_offset, const char **name);
void __secs_to_zone(long long time, int local, int *summer, long *offset, long *other_offset, const char **name);
extern const char __utc[];

/* The size of a block whose indexes stay inside it, or 0. */
static size_t block_bytes(const unsigned char *block, size_t available, size_t time_bytes)
{
    size_t count[COUNTS];
    if (available < TZIF_HEADER_BYTES || memcmp(block, "TZif", 4) != 0)
        return 0;
    for (int i = 0; i < COUNTS; i++) {
        uint32_t big_endian;
        memcpy(&big_endian, block + TZIF_HEADER_BYTES - 4 * (COUNTS - i), sizeof big_endian);
        count[i] = __builtin_bswap32(big_endian);
    }
    const size_t indexes = TZIF_HEADER_BYTES + count[TRANSITIONS] * time_bytes, types = indexes + count[TRANSITIONS];
    const size_t names = types + count[TYPES] * TZIF_TYPE_BYTES, names_end = names + count[NAME_BYTES];
    const size_t bytes = names_end + count[LEAPS] * (time_bytes + 4) + count[STANDARD_FLAGS] + count[UT_FLAGS];
    if (bytes > available || !count[TYPES] || !count[NAME_BYTES] || block[names_end - 1])
        return 0;
    for (size_t at = indexes; at < types; at++)
        if (block[at] >= count[TYPES])
            return 0;
    for (size_t at = types + TZIF_TYPE_BYTES - 1; at < names; at += TZIF_TYPE_BYTES)
        if (block[at] >= count[NAME_BYTES])
            return 0;
    return bytes;
}

/* musl trusts the file. It must have a block of 32-bit times, one of 64-bit times, and a rule between two newlines. */
static bool is_whole_zone(const unsigned char *zone, size_t bytes)
{
    const size_t first = block_bytes(zone, bytes, 4), second = first ? block_bytes(zone + first, bytes - first, 8) : 0;
    return second && zone[4] >= '2' && bytes - first - second >= 2 && zone[first + second] == '\n' &&
           zone[bytes - 1] == '\n';
}

static void *read_part(int fd, off_t offset, size_t bytes)
{
    char *part = bytes <= ZONE_BYTES_MAX ? libc_malloc(bytes + 1) : NULL;
    if (part && pread(fd, part, bytes, offset) == (ssize_t)bytes) {
        part[bytes] = 0;
        return part;
    }
    libc_free(part);
    return NULL;
}

static void *read_packed(int fd, const char *name, size_t *bytes_out)
{
    struct pack_header header;
    void *zone = NULL;
    if (read(fd, &header, sizeof header) != sizeof header || memcmp(header.magic, "SHOALTZS", 8) != 0 ||
        header.version != PACK_VERSION)
        return NULL;
    struct pack_entry *entries = read_part(fd, sizeof header, header.count * sizeof *entries);
    for (uint32_t i = 0; entries && !zone && i < header.count; i++)
        if (strncmp(entries[i].name, name, sizeof entries[i].name) == 0)
            zone = read_part(fd, entries[i].offset, *bytes_out = entries[i].bytes);
    libc_free(entries);
    return zone;
}

static void *read_zone(const char *path, size_t *bytes_out)
{
    struct stat status;
    void *zone = NULL;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd >= 0 && fstat(fd, &status) == 0) {
        zone = read_part(fd, 0, *bytes_out = (size_t)status.st_size);
    } else if (fd < 0 && strncmp(path, ZONE_FOLDER, strlen(ZONE_FOLDER)) == 0) {
        fd = open(shoal_root() ? MOUNT_OUTSIDE PACK_PATH : PACK_PATH, O_RDONLY | O_CLOEXEC);
        if (fd >= 0)
            zone = read_packed(fd, path + strlen(ZONE_FOLDER), bytes_out);
    }
    if (fd >= 0)
        close(fd);
    return zone;
}

/* Blocks. Called under library_state_lock; musl releases the result with libc_free. */
const unsigned char *__map_file(const char *path, size_t *bytes_out)
{
    const int error = errno;
    int cancel_state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    unsigned char *zone = read_zone(path, bytes_out);
    pthread_setcancelstate(cancel_state, NULL);
    if (zone && !is_whole_zone(zone, *bytes_out)) {
        libc_free(zone);
        zone = NULL;
    }
    errno = error;
    return zone;
}

/* Each ends in a zero byte, and the first empty one ends the list. The whole database needs a quarter of this. */
static char names[4096];

static const char *lasting(const char *name)
{
    char *at = names;
    while (*at && strcmp(at, name) != 0)
        at += strlen(at) + 1;
    if (*at)
        return at;
    return *name && strlen(name) + 2 <= (size_t)(names + sizeof names - at) ? strcpy(at, name) : "";
}

void __secs_to_zone(long long time, int local, int *summer, long *offset, long *other_offset, const char **name)
{
    library_state_lock();
    __musl_secs_to_zone(time, local, summer, offset, other_offset, name);
    *name = lasting(*name);
    library_state_unlock();
}

const char *__tm_to_tzname(const struct tm *time)
{
    if (time->tm_zone == __utc || (uintptr_t)time->tm_zone - (uintptr_t)names < sizeof names)
        return time->tm_zone;
    library_state_lock();
    tzset();
    const char *name = lasting(tzname[time->tm_isdst > 0 && *tzname[1]]);
    library_state_unlock();
    return name;
}
