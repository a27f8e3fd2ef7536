/* The console server: terminals over serial lines. Two threads a line talk to its driver, so that the server itself
 * never waits for one; they and the server share a struct line under its lock. */
#pragma once

#include "tty.h"

#include <idl/capture.h>
#include <idl/file.h>
#include <idl/terminal.h>
#include <os/serve.h>
#include <os/sync.h>
#include <os/watch.h>

#define LINES           3u
#define SCREEN_LINE     2u
#define TERMINALS_MAX   (TERMINAL_FIRST_PTY + 304u)
#define BADGE_MASTER    (1ull << 32)
#define BADGE_NAME_ONLY (1ull << 33)
#define FILE_RIGHTS     (RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO)
#define WAITERS_MAX     1024u /* a terminal */
#define BIT_LINE(n)     (1ull << (n))
#define BIT_LOG         (1ull << 8)

struct line {
    uint32_t number; /* 0: COM1 */
    struct os_mutex lock;
    struct os_cond typed_taken; /* a reader made room in the input */
    struct os_cond written;     /* there is something to send */
    struct tty tty;
    uint32_t events;   /* enum tty_event, not yet told */
    bool unsent;       /* the driver may still hold output */
    bool drain_wanted; /* a caller waits until it does not */
};

enum waiter_op { WAITER_NONE = 0, WAITER_READ, WAITER_READ_BULK, WAITER_WRITE, WAITER_WRITE_BULK, WAITER_DRAIN };

struct waiter {
    uint8_t op;
    bool master;
    uint32_t count;
    handle_t reply;
    uint64_t order;
};

struct terminal {
    struct line line;
    handle_t owner; /* who is told of ^C */
    bool in_use;    /* a program has read from it: the kernel log is no longer shown */
    uint64_t log_position;
    uint32_t columns, rows;
    uint32_t session, foreground;
    handle_t foreground_signals, leader_signals;
    uint32_t slaves; /* open ones, of a pseudo-terminal */
    uint32_t names;  /* handles of TERMINAL_NAME_ONLY */
    bool slaves_closed, master_closed;
    uint32_t waiters_end;                   /* none is in use from there on */
    uint32_t user;                          /* who, besides an admin, may open this pseudo-terminal */
    uint32_t mode, shown_user, shown_group; /* as chmod and chown set them; only `user` decides on access */
    struct waiter waiters[WAITERS_MAX];
    struct watch_source watchers;
    uint8_t data[WAITERS_MAX][FILE_WRITE_DATA_MAX]; /* of each WAITER_WRITE */
};

struct console {
    handle_t endpoint, notification;
    uint64_t order;
    struct terminal *terminals[TERMINALS_MAX];
};

extern struct console console;

/* The file service on the terminals; the badge is the terminal's number + 1. */
extern const struct file_server terminal_handlers;
extern const struct watch_ops terminal_watch_ops;
/* The line has moved: answers who can be answered, tells who asked to be told. */
void terminal_advance(struct terminal *t);
void terminals_drop_cancelled(void);
err_t terminal_handle_drain(struct request *r, const struct terminal_drain_in *in, struct terminal_drain_out *out);
struct terminal *terminal_of(const struct request *r);
/* Ends waiting reads with E_INTERRUPTED: the readers may have stopped or left the foreground. */
void terminal_interrupt_readers(struct terminal *t);
/* Unlocks the line after a change of its settings or queues, and lets everything that waited proceed. */
void terminal_changed(struct terminal *t, uint32_t events);

/* session.c: the terminal service, and the lifetime of terminals. */
extern const struct terminal_server session_handlers;
err_t terminal_make(uint32_t number);
err_t terminal_publish(uint32_t number);
void terminal_closed(uint64_t badge);
void terminal_send_signals(struct terminal *t, uint32_t events);

/* saved.c */
extern const struct capture_server capture_handlers;

/* line.c: starts the threads of a line. */
err_t line_start(struct line *line);

/* log.c: shows the kernel's log on COM1 and the screen until a program reads from them. */
void log_start(void);
void log_show(void);
