/* What the seals of a file forbid. Every request that changes a file's contents or length asks here first. */
#pragma once

#include "memory/memfs.h"

#include <abi/file_seals.h>
#include <idl/sealing.h>

extern const struct sealing_server sealing_handlers;

static inline bool seals_forbid_stores(const struct memfs_node *node)
{
    return node->seals & (SEAL_WRITE | SEAL_FUTURE_WRITE);
}

static inline bool seals_forbid_growth(const struct memfs_node *node, uint64_t end)
{
    return (node->seals & SEAL_GROW) && end > node->bytes;
}

static inline bool seals_forbid_length(const struct memfs_node *node, uint64_t bytes)
{
    return seals_forbid_growth(node, bytes) || ((node->seals & SEAL_SHRINK) && bytes < node->bytes);
}
