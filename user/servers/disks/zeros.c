#include "zeros.h"

#include <base/compare.h>
#include <base/try.h>
#include <string.h>

static uint64_t buffer[MEDIUM_IO_MAX / sizeof(uint64_t)];

err_t zeros_check(const struct medium *m, uint64_t from, uint64_t to)
{
    for (uint64_t at = from; at < to; at += sizeof buffer) {
        const uint32_t bytes = (uint32_t)smaller(sizeof buffer, to - at);
        uint64_t any = 0;
        TRY(medium_read(m, at, buffer, bytes));
        for (uint32_t i = 0; i < bytes / sizeof *buffer; i++)
            any |= buffer[i];
        if (any)
            return E_EXISTS;
    }
    return E_OK;
}

err_t zeros_write(const struct medium *m, uint64_t from, uint64_t to)
{
    memset(buffer, 0, sizeof buffer);
    for (uint64_t at = from; at < to; at += sizeof buffer)
        TRY(medium_write(m, at, buffer, (uint32_t)smaller(sizeof buffer, to - at)));
    return E_OK;
}

err_t zeros_wipe(const struct medium *m, uint64_t from, uint64_t to)
{
    if (zeros_check(m, from, to) == E_OK)
        return E_OK;
    return zeros_write(m, from, to);
}
