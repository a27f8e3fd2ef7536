#include <base/compare.h>
#include <base/crc32c.h>
#include <errno.h>
#include <fcntl.h>
#include <jobs/usage_series.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

#define INTERVAL_MAX_MS (1ull << 40)

bool series_is_valid(const struct usage_series *s)
{
    return s->magic == SERIES_MAGIC && s->interval_ms && s->interval_ms <= INTERVAL_MAX_MS &&
           s->elapsed_ms <= s->interval_ms * SERIES_POINTS;
}

static void halve(struct usage_series *s)
{
    static_assert(SERIES_POINTS % 2 == 0, "points merge in pairs");
    for (size_t i = 0; i < SERIES_POINTS / 2; i++) {
        const struct usage_point a = s->points[2 * i], b = s->points[2 * i + 1];
        s->points[i] = (struct usage_point){(a.millicores + b.millicores) / 2, (uint32_t)larger(a.pages, b.pages)};
    }
    memset(s->points + SERIES_POINTS / 2, 0, sizeof s->points / 2);
    s->interval_ms *= 2;
}

/* CPU time is spread evenly since the last measurement. A new peak was reached in that time, however briefly. */
void series_add(struct usage_series *s, uint64_t elapsed_ms, uint64_t cpu_us, uint64_t memory_bytes,
                uint64_t peak_bytes)
{
    const uint64_t most = peak_bytes > s->peak_bytes ? peak_bytes : memory_bytes;
    elapsed_ms = larger(elapsed_ms, s->elapsed_ms + 1);
    cpu_us = larger(cpu_us, s->cpu_us);
    while (s->elapsed_ms < elapsed_ms) {
        if (s->elapsed_ms == s->interval_ms * SERIES_POINTS)
            halve(s);
        struct usage_point *point = &s->points[s->elapsed_ms / s->interval_ms];
        const uint64_t covered_ms = s->elapsed_ms % s->interval_ms, left_ms = elapsed_ms - s->elapsed_ms;
        const uint64_t part_ms = left_ms < s->interval_ms - covered_ms ? left_ms : s->interval_ms - covered_ms;
        const uint64_t part_us = (cpu_us - s->cpu_us) * part_ms / left_ms;
        s->open_cpu_us = (covered_ms ? s->open_cpu_us : 0) + part_us;
        point->millicores = (uint32_t)(s->open_cpu_us / (covered_ms + part_ms));
        point->pages = (uint32_t)larger(point->pages, most / SERIES_PAGE);
        s->cpu_us += part_us;
        s->elapsed_ms += part_ms;
    }
    s->memory_bytes = memory_bytes;
    s->peak_bytes = larger(s->peak_bytes, peak_bytes);
}

static uint32_t checksum(const struct usage_series *s)
{
    const size_t first = offsetof(struct usage_series, rank);
    return crc32c(0, (const char *)s + first, sizeof *s - first);
}

static off_t slot_of(uint32_t rank)
{
    return (off_t)sizeof(struct usage_series) * (rank < SERIES_RANKS ? rank : SERIES_RANKS + rank % SERIES_RANKS);
}

int series_load(uint64_t job, uint64_t token, uint32_t rank, struct usage_series *out)
{
    char path[STORE_PATH_MAX];
    store_usage_path(job, token, path);
    const int fd = open(path, O_RDONLY);
    if (fd < 0)
        return errno;
    const ssize_t count = pread(fd, out, sizeof *out, slot_of(rank));
    const int error = count < 0 ? errno : ENOENT;
    close(fd);
    return count == sizeof *out && series_is_valid(out) && out->crc == checksum(out) && out->rank == rank ? 0 : error;
}

int series_store(uint64_t job, uint64_t token, struct usage_series *s)
{
    char path[STORE_PATH_MAX];
    struct usage_series old = {0};
    if (series_load(job, token, s->rank, &old) == 0 && old.allocation > s->allocation)
        return 0;
    store_usage_path(job, token, path);
    const int fd = store_create(path, 0, STORE_ANYONE);
    if (fd < 0)
        return errno;
    s->crc = checksum(s);
    int error;
    if (lseek(fd, slot_of(s->rank), SEEK_SET) < 0)
        error = errno;
    else
        error = store_write_all(fd, s, sizeof *s);
    return close(fd) != 0 && !error ? errno : error;
}
