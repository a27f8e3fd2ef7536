/* What each kind of watchdog provides. */
#pragma once

#include <abi/types.h>

struct watchdog {
    const char *name; /* in shoal.conf */
    const char *description;
    /* True if the machine has it. The answer must not depend on the timer's health: a restarted driver that chose
     * another timer would let the first one expire. */
    bool (*find)(void);
    /* These two return NULL, or the cause of their failure. The timer may already be running at `start`, which sets
     * *fired_out if the hardware has recorded a reset, and clears that record. */
    const char *(*start)(uint32_t seconds, bool *fired_out);
    const char *(*feed)(void);
    /* It is recorded and replayed, so it must not call board_read(). */
    void (*stop)(void);
};

extern const struct watchdog wdat_watchdog, ipmi_watchdog, tco_watchdog;
