/* This node's pin of one image, which keeps the file in /data for other nodes. The functions block. */
#pragma once

#include <stdint.h>

struct pin {
    int fd;            /* of image_pin, or -1 */
    uint64_t lease;    /* the fence of the file server's lease under which it was taken; 0: unknown */
    uint64_t due_ns;   /* of the next check or attempt */
    uint64_t retry_ns; /* the pause after the last attempt, if that has failed */
};

/* Takes the pin, or takes it again if it has ended. Call it often: it does nothing before that is due. */
void pin_keep(struct pin *pin, uint32_t store, const char *hash);
void pin_release(struct pin *pin);
