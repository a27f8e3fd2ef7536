/* Terminal settings. The flags and indices have the values of <termios.h>. */
#pragma once

#include <abi/types.h>

enum { TTY_ISTRIP = 0x20, TTY_INLCR = 0x40, TTY_IGNCR = 0x80, TTY_ICRNL = 0x100, TTY_IXON = 0x400, TTY_IXANY = 0x800 };
enum { TTY_OPOST = 1, TTY_ONLCR = 4, TTY_OCRNL = 8 };
enum { TTY_CS8 = 0x30, TTY_CREAD = 0x80, TTY_CLOCAL = 0x800 };
enum {
    TTY_ISIG = 1,
    TTY_ICANON = 2,
    TTY_ECHO = 8,
    TTY_ECHOE = 0x10,
    TTY_ECHOK = 0x20,
    TTY_ECHONL = 0x40,
    TTY_NOFLSH = 0x80,
    TTY_ECHOCTL = 0x200,
    TTY_IEXTEN = 0x8000
};
enum {
    TTY_VINTR = 0,
    TTY_VQUIT = 1,
    TTY_VERASE = 2,
    TTY_VKILL = 3,
    TTY_VEOF = 4,
    TTY_VTIME = 5,
    TTY_VMIN = 6,
    TTY_VSTART = 8,
    TTY_VSTOP = 9,
    TTY_VSUSP = 10,
    TTY_VEOL = 11,
    TTY_VWERASE = 14,
    TTY_VLNEXT = 15,
    TTY_KEYS = 20
};

struct terminal_settings {
    uint32_t input, output, control, local;
    uint8_t keys[TTY_KEYS];
    uint32_t input_speed, output_speed;
};

#define TERMINAL_FIRST_PTY 8u /* the number of /dev/pts/0 */

struct terminal_state {
    struct terminal_settings settings;
    uint32_t number, master;
    uint32_t columns, rows;
    uint32_t session, foreground; /* pids; 0: none */
    uint32_t readable_bytes;
};

enum terminal_queues { TERMINAL_DROP_INPUT = 1, TERMINAL_DROP_OUTPUT = 2, TERMINAL_PAUSE = 4, TERMINAL_RESUME = 8 };
