/* Machines with a boot source and an encrypted disk, whose power can fail at any write to a header or a log.
 * The nodes and the disks server's decisions are the code that ships. A key is named by the byte that fills it. */
#pragma once

#include "lab.h"

#define SITE_MAX  3u
#define FIRST_KEY 5u

struct site {
    uint32_t count;
    uint64_t writes;
    uint64_t fails_at; /* that write to a header is torn, and that to a log is the last; 0: none */
    uint32_t failing;  /* the mask of the machines that then lose their power */
    bool has_failed;
};
extern struct site site;

/* Returns once the cluster is whole. */
void site_start(uint32_t count, bool encrypts, uint64_t seed);
void site_stop(void);
void site_power_on(uint32_t machine); /* with the key of its boot source, which is `key_byte` */
void site_step(void);                 /* a quarter of a second */

/* It is a member with its log and a key, and its data partition is open with the key that it had at the start. */
bool site_node_is_whole(uint32_t machine);
bool site_has_slot(uint32_t machine, uint8_t key); /* in a copy of a header */
uint64_t site_key_id(uint8_t key);
