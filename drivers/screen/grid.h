/* A VT100-style terminal as a grid of characters: cursor movement, erasing, inverse video and the cursor report.
 * Other escape sequences are ignored. No system calls. */
#pragma once

#include <driver/byte_queue.h>

enum { GRID_COLUMNS = 80, GRID_ROWS = 24, GRID_PARAMETERS = 8, CELL_INVERSE = 0x80 };

/* All zero is an empty screen. */
struct grid {
    uint8_t cells[GRID_ROWS][GRID_COLUMNS]; /* ASCII or 0, and CELL_INVERSE */
    int row, column;
    bool wrap_pending, inverse;
    enum { GRID_TEXT, GRID_ESCAPE, GRID_CONTROL, GRID_STRING } state;
    int parameters[GRID_PARAMETERS], last_parameter;
    struct byte_queue input; /* keys, and the terminal's own answers */
};

void grid_write(struct grid *g, uint8_t byte);
