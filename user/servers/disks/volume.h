/* What a disk holds, and how it becomes Shoal's. Unless the operator asks for it, no sector becomes part of a partition
 * or a partition table before it has been read and found to be zero. */
#pragma once

#include "partition.h"

#define VOLUME_BYTES_MIN    (6 * MIB)
#define DATA_DISK_BYTES_MIN (10 * MIB) /* the smallest store, and a MiB at each end */

struct volume {
    struct medium medium;
    enum disk_content content;
    struct gpt gpt;   /* DISK_WHOLE_LOG: the log "partition" is the whole disk */
    bool interrupted; /* the power failed while Shoal wrote the first partition table */
    uint64_t checked; /* DISK_CHECKING: the data area is zero up to this offset */
    struct partition partitions[DISK_ROLES];
    bool is_unfinished; /* a conversion has yet to retype the partitions, and to wipe the space around them */
};

/* Fills in all but `medium`. Writes nothing. */
void volume_probe(struct volume *v);

/* The size below which the two functions that take `encrypts` refuse a disk with E_RANGE. */
uint64_t volume_bytes_min(bool with_log, bool encrypts);

/* Partitions a DISK_UNPARTITIONED disk if it is blank. A large disk becomes DISK_CHECKING. E_EXISTS: it holds data. */
err_t volume_claim(struct volume *v, bool encrypts);

/* Checks the next part of a DISK_CHECKING disk, and adds the data partition after the last. E_EXISTS: data was found,
 * and the disk keeps its log partition only. */
err_t volume_check_more(struct volume *v);

/* On the operator's word: adds the data partition to a DISK_CHECKING disk at once. */
err_t volume_add_data(struct volume *v);

/* On the operator's word: replaces whatever the disk holds by empty partitions. */
err_t volume_erase(struct volume *v, bool with_log, bool encrypts);

/* The part of a partition that its user gets, which is all of it but a header. */
struct extent volume_contents(const struct volume *v, enum disk_role role);

/* Whether volume_encrypt can work. E_NOT_FOUND: the disk has no partition. E_RANGE: one has no space for a header. */
err_t volume_can_encrypt(const struct volume *v);

/* On the operator's word: gives up what the partitions hold, and leaves them PARTITION_WIPING. Others' partitions stay.
 */
err_t volume_encrypt(struct volume *v);

/* The next step for a disk that has a partition in the state PARTITION_WIPING. The log comes first. */
err_t volume_wipe_more(struct volume *v);

/* On the operator's word: leaves all partitions PARTITION_ERASED. They must be encrypted. */
err_t volume_destroy_keys(struct volume *v);
