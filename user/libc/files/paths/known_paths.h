/* The program's side of abi/known_paths.h: lookups in its image, and files that it reads without opening them.
 *
 * A *known file* is an open file without a handle, whose position is held (position.h). It answers reads, seeks and
 * fstat for as long as its entry applies. Any other use, or a change in the layer, first opens it at the server. */
#pragma once

#include <abi/known_paths.h>

#include "route.h"

/* A new child has no grant, and often needs none before it calls exec. */
void known_paths_forked(void);

/* All block. E_NOT_SUPPORTED: the server must be asked. */
/* Errors as for names.attributes. It does not follow a final link. */
err_t libc_known_attributes(const struct start *s, struct file_attributes *attributes_out);
/* Likewise. The result is for fd_open_known. */
err_t libc_known_open(const struct start *s, struct known_file **file_out);
err_t known_file_attributes(const struct known_file *file, struct file_attributes *attributes_out);
err_t known_file_read(const struct known_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out);
/* Gives a known file its handle, unless it has one. Its position stays held. */
err_t known_file_open(struct open_file *file);
/* Makes all later uses fail. In another root, its entry would lead to the bytes of another file. */
void known_file_abandon(struct known_file *file);

static inline bool file_is_known(const struct open_file *file)
{
    return file->known && !__atomic_load_n(&file->handle, __ATOMIC_ACQUIRE);
}
