#include "direct_read.h"

#include <idl/direct_read.h>
#include <idl/file.h>
#include <idl/images.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <sys/param.h>
#include <unistd.h>

#include "standing.h"

enum {
    LARGE_BYTES = 256 << 10,
    RETRY_BYTES = 16 << 20, /* after a refusal */
    PIECE_BYTES = 1 << 20   /* the most that one recall wastes */
};

enum { REFUSAL_PAUSE = 1024 }; /* reads */

/* Of the thread's standing grant, if that is for a file. */
static __thread struct {
    uint64_t at, end, bytes;
} standing;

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
    if (credit >= LARGE_BYTES || file->device == FILE_DEVICE_DATA)
        return;
    set_credit(file, credit + (int32_t)MIN(bytes, LARGE_BYTES));
    if (credit_of(file) >= LARGE_BYTES)
        file->is_large = true;
}

/* The file has changed or the process has moved since the server chose the bytes. A truncation leaves fewer. */
static err_t read_again(struct open_file *file, uint64_t position, bool has_advanced, char *to, uint32_t *count)
{
    uint32_t done = 0;
    err_t err = E_OK;
    while (done < *count) {
        uint32_t part;
        err = file_move_some(file, position + done, to + done, *count - done, false, &part);
        if (err)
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

/* For a file of an image, only the root can give the grant. */
static err_t request_standing(struct open_file *file, uint64_t *position_out)
{
    if (file->device != FILE_DEVICE_IMAGE) {
        const err_t err =
            direct_read_stand(file->handle, DEADLINE_NEVER, &standing.at, &standing.end, &standing.bytes, position_out);
        if (err != E_BAD_SYSCALL)
            return err;
    }
    const err_t err = images_stand(shoal_root(), DEADLINE_NEVER, file->handle, &standing.at, &standing.end,
                                   &standing.bytes, position_out);
    if (!err)
        file->device = FILE_DEVICE_IMAGE;
    return err;
}

bool direct_read_ask(struct open_file *file, uint64_t *position_out)
{
    if (file->loan.is_offered)
        return lent_file_ask(file, position_out);
    if (!file->is_large)
        return false;
    if (__atomic_load_n(&file->standing_pause, __ATOMIC_RELAXED) > 0) {
        __atomic_sub_fetch(&file->standing_pause, 1, __ATOMIC_RELAXED);
        return false;
    }
    libc_standing_subject = 0;
    if (request_standing(file, position_out)) {
        __atomic_store_n(&file->standing_pause, REFUSAL_PAUSE, __ATOMIC_RELAXED);
        return false;
    }
    libc_standing_subject = file->serial;
    return true;
}

/* The file may have grown since the grant, so only a new grant can show where it ends. */
static bool read_standing(struct open_file *file, uint64_t offset, char *to, uint32_t most, uint32_t *count_out)
{
    uint64_t position;
    err_t err = E_BAD_HANDLE;
    *count_out = most;
    if (libc_standing_subject == file->serial && offset + most <= standing.end)
        err = libc_copy_granted(standing.at + offset, to, most);
    if (err != E_BAD_HANDLE)
        return !err;
    if (!direct_read_ask(file, &position))
        return false;
    if (offset >= standing.bytes) {
        *count_out = 0;
        return true;
    }
    *count_out = (uint32_t)MIN(most, standing.bytes - offset);
    return offset + *count_out <= standing.end && !libc_copy_granted(standing.at + offset, to, *count_out);
}

/* A program's page faults run in parallel, but those of a copy under an ordinary grant take the kernel lock. */
static void touch_pages(volatile char *to, uint32_t count)
{
    for (uint64_t at = 0; at < count; at += PAGE_BYTES - (uint64_t)(to + at) % PAGE_BYTES)
        (void)__sync_val_compare_and_swap(&to[at], 0, 0); /* a store that changes nothing */
}

err_t direct_read(struct open_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out)
{
    uint64_t position, at, done;
    const uint32_t most = (uint32_t)MIN(bytes, PIECE_BYTES);
    if (offset != FILE_OFFSET_OWN && file->is_large && !file->loan.is_offered) {
        if (read_standing(file, offset, to, most, count_out))
            return E_OK;
        if (libc_standing_subject == file->serial) /* a page is missing, and a message loads it */
            return E_NOT_SUPPORTED;
    }
    if (bytes <= FILE_READ_DATA_MAX || credit_of(file) < LARGE_BYTES)
        return E_NOT_SUPPORTED;
    if (direct_read_begin(file->handle, DEADLINE_NEVER, offset, most, &position, &at, count_out)) {
        set_credit(file, -RETRY_BYTES);
        return E_NOT_SUPPORTED;
    }
    if (*count_out > most)
        return E_BAD_MESSAGE;
    touch_pages(to, *count_out);
    if (!*count_out || os_memory_rw(HANDLE_NONE, at, to, *count_out, IPC_LEND_IN, &done) == E_OK)
        return E_OK;
    return read_again(file, position, offset == FILE_OFFSET_OWN, to, count_out);
}
