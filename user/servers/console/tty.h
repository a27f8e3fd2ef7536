/* A terminal's line discipline: what is typed becomes lines (with echo and erase) or raw bytes; what is written becomes
 * what the line needs. Pure: two byte queues and the rules between them. The caller locks. */
#pragma once

#include <abi/file.h>
#include <abi/terminal.h>

#define TTY_INPUT_BYTES  4096u
#define TTY_OUTPUT_BYTES 16384u
#define TTY_LINE_BYTES   TTY_INPUT_BYTES
#define TTY_SEGMENTS     TTY_INPUT_BYTES

enum tty_event { TTY_INTERRUPT = 1, TTY_QUIT = 2, TTY_SUSPEND = 4 };

/* The status byte of packet mode. The last two tell whether ^S and ^Q control the flow. */
enum {
    PACKET_INPUT_DROPPED = 1,
    PACKET_OUTPUT_DROPPED = 2,
    PACKET_PAUSED = 4,
    PACKET_RESUMED = 8,
    PACKET_NO_FLOW_KEYS = 16,
    PACKET_FLOW_KEYS = 32
};

struct tty {
    struct terminal_settings settings;
    uint32_t mode; /* TERMINAL_*: the settings as file.terminal_get reports them */
    bool pseudo;
    bool job_control;            /* it has a foreground group */
    bool paused;                 /* by the stop key */
    bool literal;                /* the next key has no special meaning */
    bool packets;                /* tty_send gives a status byte, or a zero byte and output */
    uint8_t dropped, told_state; /* PACKET_*: since the last status byte, and at that time */
    /* Finished input: bytes, and how they are cut into lines. A segment of length 0 is an end of file (^D). */
    uint32_t input_head, input_tail;
    uint8_t input[TTY_INPUT_BYTES];
    uint32_t segment_head, segment_tail;
    uint16_t segments[TTY_SEGMENTS];
    uint32_t line_bytes; /* the line being typed */
    uint8_t line[TTY_LINE_BYTES];
    uint32_t output_head, output_tail;
    uint8_t output[TTY_OUTPUT_BYTES];
};

/* `t` is all zero. */
void tty_init(struct tty *t, bool pseudo);

/* Takes what was typed. Returns how many bytes were taken: less than count when a reader has to make room first. */
uint32_t tty_type(struct tty *t, const uint8_t *bytes, uint32_t count, uint32_t *events_out);

bool tty_readable(const struct tty *t);
/* At most one line, or in raw mode whatever is there. 0 is the end of file. Only when tty_readable. */
uint32_t tty_read(struct tty *t, uint8_t *to, uint32_t count);

/* Takes what a program writes, as much as fits. */
uint32_t tty_write(struct tty *t, const uint8_t *from, uint32_t count);
uint32_t tty_output_room(const struct tty *t);
/* What the line shall send next. */
uint32_t tty_send(struct tty *t, uint8_t *to, uint32_t count);

/* When raw mode begins, the line being typed becomes readable as it is; when it ends, lines are made of what was typed
 * ahead (which can be ^C: *events_out). */
void tty_set_mode(struct tty *t, uint32_t mode, uint32_t *events_out);
void tty_configure(struct tty *t, const struct terminal_settings *settings, uint32_t *events_out);

void tty_set_packets(struct tty *t, bool on);

bool tty_accepts(const struct tty *t); /* tty_type would take a byte */
bool tty_sendable(const struct tty *t);
void tty_change_queues(struct tty *t, uint32_t actions); /* enum terminal_queues */
