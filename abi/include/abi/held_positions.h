/* A program that reads a file without messages holds the file's position in its own memory. If it shows its files
 * (abi/open_files.h), it says with a struct shown_positions at SHOWN_POSITIONS_VA where such positions lie. */
#pragma once

#include <abi/monitor.h>

#define SHOWN_POSITIONS_VA (PROCESS_PARTS_VA + 2560)

/* Both fields are offsets from a struct shown_file. They are 0 if the program holds no positions. */
struct shown_positions {
    uint32_t is_held; /* a byte; unless it is 0, the position at the file's server is out of date */
    uint32_t value;   /* a uint64_t */
};
