/* Reads of a large file that copy straight from the Memory that holds it. */
#pragma once

#include "libc.h"

/* The file had that size when it was opened, or messages have moved that much. Small files are never asked. */
void direct_read_credit(struct open_file *file, uint64_t bytes);
/* One read of a regular file. E_NOT_SUPPORTED: nothing was done, and it takes a message. */
err_t direct_read(struct open_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out);
/* Blocks. Asks for a standing grant, if the file is large and its server has not refused one lately. For a lent file it
 * asks for a timed one. */
bool direct_read_ask(struct open_file *file, uint64_t *position_out);
