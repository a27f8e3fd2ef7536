/* The bytes of a direct move, in frames: a uint32_t length, and that many bytes, compressed with LZ4 unless the length
 * has FRAME_PLAIN. Nothing beyond a frame is read, because the job servers use the pipe after the movers. */
#include <idl/file.h>
#include <lz4.h>
#include <os/memory.h>
#include <string.h>

#include "direct.h"

#define FRAME_PLAIN (1u << 31)
#define FRAME_BYTES (IPC_LENT_MAX - sizeof(uint32_t))

static char plain[FRAME_BYTES];
static uint32_t filled, taken;
static uint64_t sending_ns;

static const struct os_memory *frame(void)
{
    static struct os_memory memory;
    if (!memory.at)
        must(os_memory_create(IPC_LENT_MAX, 0, &memory), "get memory");
    return &memory;
}

void stream_flush(void)
{
    if (!filled)
        return;
    const uint64_t began = now_ns();
    char *body = (char *)frame()->at + sizeof(uint32_t);
    const int packed = LZ4_compress_default(plain, body, (int)filled, (int)(filled - filled / 16));
    const uint32_t length = packed ? (uint32_t)packed : filled, word = packed ? length : length | FRAME_PLAIN;
    if (!packed)
        memcpy(body, plain, length);
    memcpy(frame()->at, &word, sizeof word);
    for (uint32_t done = 0, written; done < sizeof word + length; done += written)
        must(file_write_bulk(mover.stream, DEADLINE_NEVER, FILE_OFFSET_OWN, frame()->handle, done,
                             sizeof word + length - done, &written),
             "send the task to its new node");
    filled = 0;
    sending_ns += now_ns() - began;
    let_task_run();
}

uint64_t stream_take_sending_ns(void)
{
    const uint64_t ns = sending_ns;
    sending_ns = 0;
    return ns;
}

void stream_put(const void *bytes, size_t count)
{
    for (size_t done = 0, part; done < count; done += part) {
        if (filled == FRAME_BYTES)
            stream_flush();
        part = count - done < FRAME_BYTES - filled ? count - done : FRAME_BYTES - filled;
        memcpy(plain + filled, (const char *)bytes + done, part);
        filled += (uint32_t)part;
    }
}

static const void *read_exactly(uint32_t bytes)
{
    for (uint32_t done = 0, count; done < bytes; done += count) {
        must(file_read_bulk(mover.stream, DEADLINE_NEVER, FILE_OFFSET_OWN, frame()->handle, done, bytes - done, &count),
             "receive the task");
        if (!count)
            fail(MOVER_FAILED, "its old node has stopped sending it");
    }
    return frame()->at;
}

static void read_frame(void)
{
    const uint32_t word = *(const uint32_t *)read_exactly(sizeof word);
    const uint32_t length = word & ~FRAME_PLAIN;
    int count = 0;
    if (length <= FRAME_BYTES && word & FRAME_PLAIN) {
        memcpy(plain, read_exactly(length), length);
        count = (int)length;
    } else if (length <= FRAME_BYTES) {
        count = LZ4_decompress_safe(read_exactly(length), plain, (int)length, FRAME_BYTES);
    }
    must(count > 0 ? E_OK : E_BAD_MESSAGE, "receive the task");
    filled = (uint32_t)count;
    taken = 0;
}

void stream_get(void *to, size_t count)
{
    for (size_t done = 0, part; done < count; done += part) {
        if (taken == filled)
            read_frame();
        part = count - done < filled - taken ? count - done : filled - taken;
        memcpy((char *)to + done, plain + taken, part);
        taken += (uint32_t)part;
    }
}
