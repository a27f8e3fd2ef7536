/* The manifest of a job's checkpoint names one image of each member. All have the checkpoint's number, and the manifest
 * is NUMBER.manifest in the directory of member 0. Functions that return int give 0 or an errno value, and block. */
#pragma once

#include <jobs/checkpoint.h>

#define MANIFEST_MAGIC   0x464e414du /* "MANF" */
#define MANIFEST_VERSION 1u
#define MANIFEST_SUFFIX  ".manifest"

struct checkpoint_manifest {
    uint32_t magic, version;
    uint32_t checksum; /* CRC-32C of the rest of the file */
    uint32_t members;
    uint64_t task, number;              /* of member 0's image */
    uint32_t images[SCHED_MEMBERS_MAX]; /* the checksum in each member's header. The file ends after the last */
};

static inline size_t manifest_bytes(const struct checkpoint_manifest *manifest)
{
    return offsetof(struct checkpoint_manifest, images) + manifest->members * sizeof *manifest->images;
}

/* Reads the headers of all images. `task` is member 0's. */
int manifest_collect(uint64_t task, uint64_t number, uint32_t members, struct checkpoint_manifest *manifest_out);
/* EBADMSG: it is damaged, or does not list this image. ENOTSUP: it has a later version. */
int manifest_check(const struct checkpoint_header *image, uint32_t members);
