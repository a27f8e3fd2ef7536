/* Ranges of a disk that are, or are to become, zeros. They begin and end on sectors, and nothing here flushes. */
#pragma once

#include "medium.h"

/* E_EXISTS: the range holds data. */
err_t zeros_check(const struct medium *m, uint64_t from, uint64_t to);
err_t zeros_write(const struct medium *m, uint64_t from, uint64_t to);
/* Writes only if the range does not read as zeros, which spares an SSD's cells and a virtual disk's space. */
err_t zeros_wipe(const struct medium *m, uint64_t from, uint64_t to);
