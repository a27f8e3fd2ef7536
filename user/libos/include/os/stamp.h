/* The stamp says which program ABI a native program was linked for. It lies just before the entry point.
 *
 * It is no ELF note, because the loaders in saved tasks take a file with one for a Linux program. */
#pragma once

#include <abi/types.h>

#define STAMP_MAGIC 0x4942414c414f4853ull /* "SHOALABI" */

struct program_stamp {
    uint64_t magic;
    uint32_t abi;     /* SHOAL_ABI_VERSION */
    char refusal[52]; /* what a loader says if it has another ABI; it names the program's release */
};

/* Why this release does not run a native program, as a text that lasts as long as the image. NULL: it does, or the file
 * is no native program. */
const char *os_stamp_refusal(const void *image, uint64_t bytes);
