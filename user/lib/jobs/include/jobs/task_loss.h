/* Why an attempt has ended with EXIT_NODE_LOST although its node is up. This is that end's code, so the tables and the
 * history store these numbers. */
#pragma once

#include <abi/types.h>

enum task_loss {
    LOST_NOTHING,
    LOST_NAMES,
    LOST_IMAGES,
    LOST_FS,
    LOST_NET,
    LOST_PROCESS,
    LOST_SCRATCH,
    LOST_MOVER,
    LOST_KINDS
};

/* NULL: the code names no loss that this release knows. */
static inline const char *task_loss_text(uint32_t code)
{
    static const char *const texts[LOST_KINDS] = {
        [LOST_NAMES] = "the names server has restarted, and /tmp is gone",
        [LOST_IMAGES] = "the images server has restarted, and the writable layers are gone",
        [LOST_FS] = "the fs server has restarted",
        [LOST_NET] = "the net server has restarted",
        [LOST_PROCESS] = "the process server has restarted",
        [LOST_SCRATCH] = "a disk has failed under its scratch files",
        [LOST_MOVER] = "its mover has failed before the switch to the job's next journal"};
    return code < LOST_KINDS ? texts[code] : NULL;
}
