/* Describes a pseudo-terminal that only carries output, as mpirun gives one to each rank. Any other is refused. */
#include "console.h"

#include <abi/saved_terminal.h>
#include <base/compare.h>
#include <os/capture.h>

static err_t save_output(const struct tty *tty, uint64_t offset, struct capture_save_out *out)
{
    const uint32_t bytes = tty->output_head - tty->output_tail;
    if (offset >= bytes)
        return E_NOT_FOUND;
    const uint32_t at = (uint32_t)((tty->output_tail + offset) % TTY_OUTPUT_BYTES);
    out->record = tty->output + at;
    out->record_length = (uint32_t)smaller(smaller(bytes - offset, TTY_OUTPUT_BYTES - at), CAPTURE_SAVE_RECORD_MAX);
    out->next = offset + out->record_length;
    return E_OK;
}

static err_t describe(const struct terminal *t, bool is_master, struct capture_save_out *out)
{
    static struct saved_terminal saved;
    const struct tty *tty = &t->line.tty;
    if (t->session || t->owner)
        return CAPTURE_REFUSE(out, "has a handle to a terminal that controls a session");
    if (tty_readable(tty) || tty->line_bytes || tty->literal || tty->paused || tty->packets)
        return CAPTURE_REFUSE(out, "has a pseudo-terminal with unread input, with paused output or in packet mode");
    if (t->slaves > 1 || t->names)
        return CAPTURE_REFUSE(out, "has a pseudo-terminal that was opened more than once");
    saved = (struct saved_terminal){.settings = tty->settings,
                                    .number = t->line.number,
                                    .columns = t->columns,
                                    .rows = t->rows,
                                    .is_master = is_master,
                                    .has_master = !t->master_closed,
                                    .has_slave = t->slaves != 0,
                                    .had_slave = t->slaves || t->slaves_closed};
    CAPTURE_RECORD(out, &saved);
    return E_OK;
}

/* A pseudo-terminal has no threads of a line, so it needs no lock. */
static err_t serve_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    const struct terminal *t = terminal_of(r);
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    if (!t || !t->line.tty.pseudo)
        return CAPTURE_REFUSE(out, "has a handle to a terminal");
    if (in->what == SAVED_TERMINAL)
        return describe(t, r->badge & BADGE_MASTER, out);
    if (in->what == SAVED_TERMINAL_OUTPUT)
        return save_output(&t->line.tty, in->index, out);
    return E_BAD_MESSAGE;
}

const struct capture_server capture_handlers = {.save = serve_save};
