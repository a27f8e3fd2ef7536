/* The console: terminals tty0 and tty1 over the serial ports, the kernel's log until somebody works there. */
#include "console.h"

#include <abi/roles.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>

struct console console;

static void on_notified(struct server *s, uint64_t bits)
{
    if (bits & NOTIFY_REPLY_CANCELLED)
        terminals_drop_cancelled();
    for (uint32_t i = 0; i < LINES; i++)
        if (bits & BIT_LINE(i))
            terminal_advance(console.terminals[i]);
    if (bits & (BIT_LOG | BIT_LINE(0) | BIT_LINE(SCREEN_LINE)))
        log_show();
}

static void on_closed(struct server *s, uint64_t badge)
{
    if (!(badge & BADGE_USER_ROLE))
        terminal_closed(badge);
}

_Noreturn void os_main(const struct startup *startup)
{
    static const struct service services[] = {FILE_SERVED_BY(&terminal_handlers), TERMINAL_SERVED_BY(&session_handlers),
                                              CAPTURE_SERVED_BY(&capture_handlers)};
    err_t err = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &console.endpoint);
    if (!err)
        err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &console.notification);
    struct server server = {.endpoint = console.endpoint,
                            .services = services,
                            .service_count = sizeof services / sizeof *services,
                            .closed = on_closed,
                            .notified = on_notified};
    if (!err)
        err = os_server_bind(&server, console.notification);
    if (!err)
        err = watches_start(&server, &terminal_watch_ops);
    for (uint32_t i = 0; i < LINES && !err; i++)
        err = terminal_make(i);
    if (!err)
        log_start();
    for (uint32_t i = 0; i < LINES && !err; i++)
        err = line_start(&console.terminals[i]->line);
    if (!err)
        err = os_publish_for_users("pty", console.endpoint);
    if (!err)
        err = os_publish("pty", console.endpoint);
    if (!err)
        err = os_serve(&server);
    os_panic("console: %s", os_error_text(err));
}
