/* A pseudo-terminal in a checkpoint, from format level 9 on. The mover restores it with the calls of any program. */
#pragma once

#include <abi/terminal.h>

/* As enum saved_kind, on either side. Both are only for `save`. */
enum saved_terminal_kind {
    SAVED_TERMINAL = 144,
    SAVED_TERMINAL_OUTPUT = 145 /* what the master has not read, from the offset in the index */
};

struct saved_terminal {
    struct terminal_settings settings;
    uint32_t number, columns, rows;
    uint8_t is_master;             /* the side that was asked */
    uint8_t has_master, has_slave; /* which sides are open */
    uint8_t had_slave;
};
