/* Versions of a Shoal image. See docs/reference/formats.md. */
#pragma once

#include <abi/types.h>

#define SHOAL_RELEASE_OF(major, minor) ((major) << 16 | (minor))
#define SHOAL_RELEASE                  SHOAL_RELEASE_OF(0u, 9u)
#define SHOAL_RELEASE_TEXT             "0.9"

/* The program ABI: system calls, messages and their structures. It rises when programs must be linked again, and a node
 * refuses a program that is stamped with another one (os/stamp.h). */
#define SHOAL_ABI_VERSION 2u

/* A row of cluster.versions. release, abi and image are 0 for a node that is not reachable. */
struct cluster_version {
    uint32_t node;
    uint32_t level;   /* the highest format level that its image supports */
    uint32_t release; /* SHOAL_RELEASE of its image */
    uint32_t abi;     /* SHOAL_ABI_VERSION of its image */
    uint32_t image;   /* a short checksum of its image; 0 for release 0.1 */
    uint32_t role;    /* enum cluster_members: the action that sets its present desired role */
    uint32_t joined;  /* 1: it is reachable and healthy, and its present boot holds a lease */
    uint32_t reserved;
};
