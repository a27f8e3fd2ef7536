/* The client's side of <sched/queue_page.h>. It links without the scheduler. */
#include <sched/queue_page.h>
#include <wire/wire.h>

uint32_t queue_page_read(const void *rest, uint32_t bytes, union queue_entry *entry)
{
    struct wire_reader r = wire_reader(rest, bytes);
    const uint32_t count = wire_get_u16(&r);
    for (uint32_t first = 0; first < count; first += QUEUE_GROUP_WORDS) {
        for (uint64_t changed = wire_get_u64(&r); changed; changed &= changed - 1) {
            const uint32_t i = first + (uint32_t)__builtin_ctzll(changed);
            if (i >= sizeof entry->words / sizeof *entry->words)
                return 0;
            entry->words[i] = wire_get_u64(&r);
        }
    }
    return r.failed || entry->brief_bytes > sizeof entry->brief ? 0 : bytes - (uint32_t)wire_left(&r);
}
