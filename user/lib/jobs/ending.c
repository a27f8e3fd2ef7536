#include <abi/info.h>
#include <abi/job.h>
#include <jobs/ending.h>
#include <os/shortages.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define MEMORY_UNIT    4096u
#define TIME_UNIT_MS   10u
#define MIB            (1u << 20)
#define PLAIN_MASK     0xffu
#define SHORTAGE_SHIFT 8u
#define SHORTAGE_MASK  7u
#define SPACE_SHIFT    11u

static uint32_t with_limit(uint64_t units, uint32_t shift)
{
    return ENDING_HAS_LIMIT | (units < ENDING_HAS_LIMIT >> shift ? (uint32_t)units << shift : 0);
}

uint32_t ending_of_memory(uint64_t limit_bytes)
{
    return with_limit(limit_bytes / MEMORY_UNIT, 0);
}

uint32_t ending_of_timeout(uint64_t limit_ms)
{
    return with_limit(limit_ms / TIME_UNIT_MS, 0);
}

uint32_t ending_of_shortage(uint32_t code, uint32_t shortage, uint64_t limit_bytes)
{
    static_assert(SHORTAGES <= SHORTAGE_MASK + 1, "a stored format");
    return with_limit(limit_bytes % MIB ? 0 : limit_bytes / MIB, SPACE_SHIFT) | shortage << SHORTAGE_SHIFT |
           (code & PLAIN_MASK);
}

uint32_t ending_plain_code(uint32_t cause, uint32_t code)
{
    if (!(code & ENDING_HAS_LIMIT))
        return code;
    return cause <= EXIT_FAULT ? code & PLAIN_MASK : 0;
}

__attribute__((format(printf, 3, 4))) static void append(char *text, size_t capacity, const char *format, ...)
{
    const size_t used = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text + used, capacity - used, format, arguments);
    va_end(arguments);
}

static void append_size(char *text, size_t capacity, const char *label, uint64_t bytes)
{
    const uint32_t shift = bytes >> 30 ? 30 : 20;
    const unsigned long long tenths = (bytes * 10 + (1u << shift) / 2) >> shift;
    if (!bytes)
        return;
    append(text, capacity, ", %s %llu", label, tenths / 10);
    if (tenths % 10)
        append(text, capacity, ".%llu", tenths % 10);
    append(text, capacity, " %s", shift == 30 ? "GiB" : "MiB");
}

static void append_time(char *text, size_t capacity, unsigned long long ms)
{
    if (ms % 1000 && ms < 60000)
        append(text, capacity, ", limit %llu ms", ms);
    else if (ms)
        append(text, capacity, ", limit %02llu:%02llu:%02llu", ms / 3600000, ms / 60000 % 60, ms / 1000 % 60);
}

void ending_append_limit(uint32_t cause, uint32_t code, char *text, size_t capacity)
{
    static const char *const shortages[SHORTAGE_MASK + 1] = {[SHORTAGE_QUOTA] = "its quota in /data was used up",
                                                             [SHORTAGE_OTHER_QUOTA] =
                                                                 "the quota of the file's group or owner was used up",
                                                             [SHORTAGE_DATA] = "/data was full",
                                                             [SHORTAGE_SCRATCH] = "its scratch space was full",
                                                             [SHORTAGE_TMP] = "its node's /tmp or /dev/shm was full"};
    const uint64_t value = code & ~ENDING_HAS_LIMIT;
    const char *shortage = shortages[value >> SHORTAGE_SHIFT & SHORTAGE_MASK];
    if (!(code & ENDING_HAS_LIMIT))
        return;
    if (cause == EXIT_MEMORY) {
        append_size(text, capacity, "limit", value * MEMORY_UNIT);
    } else if (cause == TASK_TIMED_OUT) {
        append_time(text, capacity, value * TIME_UNIT_MS);
    } else if (shortage) {
        append(text, capacity, " after a failed write: %s", shortage);
        append_size(text, capacity, "limit", (value >> SPACE_SHIFT) * MIB);
    }
}

void ending_append_peak(uint32_t cause, uint64_t peak_bytes, char *text, size_t capacity)
{
    if (cause == EXIT_MEMORY)
        append_size(text, capacity, "peak", peak_bytes);
}
