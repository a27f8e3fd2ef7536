/* The kernel log: a ring of text. Its own short lock, since it must work in interrupts and without the kernel lock.
 * A line may begin with its event (abi/log_event.h), and ends with its severity (abi/log_severity.h). */
#include <base/format.h>
#include <kernel/arch.h>
#include <kernel/console.h>
#include <kernel/debug.h>

#define RING_BYTES 65536u
#define LINE_MAX   512u

static char ring[RING_BYTES];
static volatile uint64_t ring_end; /* position after the newest byte; position 0 is the first byte since power-on */
static uint32_t ring_lock;

static uint64_t lock_ring(void)
{
    uint64_t flags = arch_irq_save();
    while (!panic_in_progress() && __atomic_exchange_n(&ring_lock, 1, __ATOMIC_ACQUIRE))
        arch_relax();
    return flags;
}

static void unlock_ring(uint64_t flags)
{
    __atomic_store_n(&ring_lock, 0, __ATOMIC_RELEASE);
    arch_irq_restore(flags);
}

static void append(const char *text, size_t length)
{
    uint64_t end = ring_end;
    for (size_t i = 0; i < length; i++)
        ring[(end + i) % RING_BYTES] = text[i];
    ring_end = end + length;
}

void klog_event(enum log_event event, enum log_severity severity, const char *format, ...)
{
    char line[LINE_MAX];
    assert(log_is_severity(severity) && (event == LOG_EVENT_NONE || log_is_event(event)));
    uint64_t us = time_now_ns() / 1000;
    size_t used = kformat(line, LINE_MAX, "[%5lu.%06lu] ", us / 1000000, us % 1000000);
    va_list args;
    va_start(args, format);
    used += (size_t)base_vformat(line + used, LINE_MAX - 1 - used, format, args);
    va_end(args);
    const size_t length = used < LINE_MAX - 2 ? used : LINE_MAX - 2;
    for (size_t i = 0; i < length; i++) /* a name in the text cannot move the cursor, end the line or set a severity */
        if ((uint8_t)line[i] < ' ' && line[i] != '\t')
            line[i] = '?';
    line[length] = '\n';
    uint64_t flags = lock_ring();
    append(event ? &(char){(char)event} : line, 1);
    append(line + 1, length - 1);
    append(&(char){(char)severity}, 1);
    console_write(line, length + 1);
    unlock_ring(flags);
}

void klog_raw(const char *text, size_t length)
{
    uint64_t flags = lock_ring();
    append(text, length);
    console_write(text, length);
    unlock_ring(flags);
}

uint64_t klog_end(void)
{
    return ring_end;
}

size_t klog_read(uint64_t position, char *buffer, size_t length, uint64_t *next_out)
{
    uint64_t flags = lock_ring();
    uint64_t oldest = ring_end > RING_BYTES ? ring_end - RING_BYTES : 0;
    if (position < oldest || position > ring_end)
        position = position < oldest ? oldest : ring_end;
    size_t n = ring_end - position < length ? ring_end - position : length;
    for (size_t i = 0; i < n; i++)
        buffer[i] = ring[(position + i) % RING_BYTES];
    *next_out = position + n;
    unlock_ring(flags);
    return n;
}
