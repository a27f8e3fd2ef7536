#include "lent_file.h"

#include <base/compare.h>
#include <fcntl.h>
#include <idl/direct_read.h>
#include <idl/file.h>

#include "process/process.h"
#include "standing.h"

enum { PIECE_BYTES = 1 << 20 };

bool lent_file_ask(struct open_file *file, uint64_t *position_out)
{
    struct file_loan *loan = &file->loan;
    struct file_attributes attributes;
    uint64_t ticket;
    uint32_t bytes;
    if (__atomic_load_n(&loan->pause, __ATOMIC_RELAXED) > 0) {
        __atomic_sub_fetch(&loan->pause, 1, __ATOMIC_RELAXED);
        return false;
    }
    const bool is_lent = !direct_read_lend(file->handle, DEADLINE_NEVER, &ticket, position_out, &attributes,
                                           sizeof attributes, &bytes) &&
                         bytes == sizeof attributes;
    libc_lock();
    loan->ticket = is_lent ? ticket : 0;
    if (is_lent)
        loan->attributes = attributes;
    else
        __atomic_store_n(&loan->pause, LOAN_REFUSAL_PAUSE, __ATOMIC_RELAXED);
    libc_unlock();
    return is_lent;
}

/* Even a copy of no bytes shows that the attributes still hold. */
static err_t try_copy(const struct open_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out,
                      struct file_attributes *attributes_out)
{
    libc_lock();
    const uint64_t ticket = file->loan.ticket, size = file->loan.attributes.bytes;
    if (attributes_out)
        *attributes_out = file->loan.attributes;
    libc_unlock();
    const uint64_t first = smaller(offset, size);
    return libc_copy_lent(ticket, first, to, (uint32_t)smaller(smaller(bytes, PIECE_BYTES), size - first), count_out);
}

static err_t copy(struct open_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out,
                  struct file_attributes *attributes_out)
{
    if (file->flags & O_DIRECT)
        return E_NOT_SUPPORTED;
    const err_t err = try_copy(file, offset, to, bytes, count_out, attributes_out);
    if (err != E_BAD_HANDLE || !lent_file_ask(file, &(uint64_t){0}))
        return err;
    return try_copy(file, offset, to, bytes, count_out, attributes_out);
}

/* To the caller, a count below FILE_READ_DATA_MAX means the end of the file. */
bool lent_file_read(struct open_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out)
{
    const err_t err = copy(file, offset, to, bytes, count_out, NULL);
    return !err || (err == E_NOT_FOUND && *count_out >= FILE_READ_DATA_MAX);
}

bool lent_file_attributes(struct open_file *file, struct file_attributes *attributes_out)
{
    signals_hold();
    const err_t err = copy(file, 0, NULL, 0, &(uint32_t){0}, attributes_out);
    signals_release();
    return !err;
}
