/* Keeps files in memory from using what tasks have reserved. Pure.
 *
 * A reservation belongs to a directory. It pays for the files that are created below it, wherever they move later, and
 * for those that it adopts. They cannot grow beyond it. While there is any reservation, all other files together must
 * stay within what is not reserved. Each account has a share of that. When a reservation ends, its files join those
 * others.
 *
 * Reservations can begin when those files already take more than is left. Every owner may then still have a little, so
 * that it can submit and start jobs. */
#pragma once

#include <abi/types.h>

struct memfs;

/* Part of each node. */
struct quota {
    uint32_t pages;         /* that the node counts for */
    uint32_t payer, serial; /* a directory and the number of its reservation, which may have ended */
    /* Of a directory with a reservation: */
    uint32_t reserved_pages, paid_pages;
    uint32_t next; /* among these; MEMFS_ROOT ends the list */
    uint64_t share;
};

struct quotas {
    uint32_t first, last_serial;
    uint64_t node_pages, reserved_pages; /* for files and reservations together; of the latter */
    uint64_t least_pages;                /* that other files may have, however much is reserved */
    uint64_t unpaid_pages;               /* of the files that no reservation pays for */
};

/* Replaces the directory's reservation; 0 pages end it. */
void quota_reserve(struct memfs *fs, uint32_t dir, uint32_t pages);
bool quota_is_paid(const struct memfs *fs, uint32_t node);
/* How many pages the files that no reservation pays for may have together. */
uint64_t quota_unpaid_limit(const struct memfs *fs);
/* By how many pages the node may grow. */
uint32_t quota_left(const struct memfs *fs, uint32_t node);
/* Sets what the node counts for, even if that is more than is left. */
void quota_charge(struct memfs *fs, uint32_t node, uint32_t pages);
/* Moves a node that no reservation pays for to that of `share`, if it has space for the node and `growth` pages. */
void quota_adopt(struct memfs *fs, uint32_t node, uint64_t share, uint32_t growth);
