/* The earlier values of a register that snapshots keep; versions.c has the protocol. Only version_read blocks. */
#pragma once

#include "quorum/register.h"

#define VERSION_IDS (1ull << 62) /* set in the id of a version's chunk, so that a store can list those alone */

/* It is the register's value in the snapshots above `from`, up to `until`. */
struct PACKED version {
    uint64_t chunk;
    uint32_t from, until;
};

/* Sets the birth epoch, the versions and the payload from `stored`, which follows the history. False if it is
 * malformed. */
bool versions_decode(struct slice stored, struct value *value);
/* Whether a snapshot could tell that the swap was made. */
bool versions_sees(const struct swap *swap);
/* May take a reserved id. The caller frees the prefix and takes the chunk. */
struct versioning versions_plan(struct fs *fs, const struct swap *swap);

/* The newest snapshot that has the version. 0: there is none, and never will be. */
uint32_t version_keeper(const struct roster *roster, struct version version);
bool versions_are_kept(const struct roster *roster, const struct value *value); /* any of them */
/* A value of no register, with the version's payload. */
err_t version_read(struct fs *fs, uint64_t chunk, struct value **value);

bool chunk_is_version(const struct chunk_header *header);
struct version version_of_chunk(const struct chunk_header *header);
uint32_t version_bytes(const struct chunk_header *header);
bool version_has_chunks(const struct chunk_header *header); /* it is of a file that does not fit in its inode */
