#include "direct_read.h"

#include <idl/direct_read.h>
#include <idl/file.h>
#include <os/syscall.h>
#include <sys/param.h>
#include <unistd.h>

enum {
    LARGE_BYTES = 256 << 10,
    RETRY_BYTES = 16 << 20, /* after a refusal */
    PIECE_BYTES = 1 << 20   /* the most that one recall wastes */
};

static int32_t credit_of(const struct open_file *file)
{
    return __atomic_load_n(&file->direct_credit, __ATOMIC_RELAXED);
}

static void set_credit(struct open_file *file, int32_t bytes)
{
    __atomic_store_n(&file->direct_credit, bytes, __ATOMIC_RELAXED);
}

void direct_read_credit(struct open_file *file, uint64_t bytes)
{
    const int32_t credit = credit_of(file);
    if (credit < LARGE_BYTES && file->device != FILE_DEVICE_DATA)
        set_credit(file, credit + (int32_t)MIN(bytes, LARGE_BYTES));
}

/* A program's page faults run in parallel, but those of a copy in the kernel take its lock. */
static void touch(volatile char *to, uint32_t count)
{
    for (uint64_t at = 0; at < count; at += PAGE_BYTES - (uint64_t)(to + at) % PAGE_BYTES)
        (void)__sync_val_compare_and_swap(&to[at], 0, 0); /* a store that changes nothing */
}

/* The file has changed or the process has moved since the server chose the bytes. A truncation leaves fewer. */
static err_t read_again(struct open_file *file, uint64_t position, bool has_advanced, char *to, uint32_t *count)
{
    uint32_t done = 0;
    err_t err = E_OK;
    while (done < *count) {
        uint32_t part;
        if ((err = file_move_some(file, position + done, to + done, *count - done, false, &part)))
            break;
        done += part;
        if (part != IPC_LENT_MAX && part != FILE_READ_DATA_MAX) /* the end; more bytes would be of a later write */
            break;
    }
    if (has_advanced && done < *count)
        (void)file_seek(file->handle, DEADLINE_NEVER, -(int64_t)(*count - done), SEEK_CUR, &position);
    *count = done;
    return done ? E_OK : err;
}

err_t direct_read(struct open_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out)
{
    uint64_t position, at, done;
    if (bytes <= FILE_READ_DATA_MAX || credit_of(file) < LARGE_BYTES)
        return E_NOT_SUPPORTED;
    const uint32_t most = (uint32_t)MIN(bytes, PIECE_BYTES);
    if (direct_read_begin(file->handle, DEADLINE_NEVER, offset, most, &position, &at, count_out)) {
        set_credit(file, -RETRY_BYTES);
        return E_NOT_SUPPORTED;
    }
    if (*count_out > most)
        return E_BAD_MESSAGE;
    touch(to, *count_out);
    if (!*count_out || os_memory_rw(HANDLE_NONE, at, to, *count_out, IPC_LEND_IN, &done) == E_OK)
        return E_OK;
    return read_again(file, position, offset == FILE_OFFSET_OWN, to, count_out);
}
