/* The file service of the terminals. */
#include "console.h"

#include <abi/devices.h>
#include <os/syscall.h>
#include <string.h>

static uint8_t bulk[IPC_LENT_MAX];

struct terminal *terminal_of(const struct request *r)
{
    uint32_t number = (uint32_t)r->badge - 1;
    return number < TERMINALS_MAX ? console.terminals[number] : NULL;
}

/* ---- the line, locked. The master of a pseudo-terminal reads the output and writes what is typed. ---- */

static bool hung_up(const struct terminal *t, bool master)
{
    return t->master_closed || (master && t->slaves_closed);
}

/* While the line is not drained, its writer thread is asked to see to that. */
static bool is_drained(struct line *line)
{
    os_mutex_lock(&line->lock);
    bool drained = line->tty.pseudo || (!line->unsent && tty_output_room(&line->tty) == TTY_OUTPUT_BYTES);
    line->drain_wanted = !drained;
    os_cond_signal(&line->written);
    os_mutex_unlock(&line->lock);
    return drained;
}

static uint32_t ready_events(struct terminal *t, bool master)
{
    const struct tty *tty = &t->line.tty;
    os_mutex_lock(&t->line.lock);
    bool readable = master ? tty_sendable(tty) : tty_readable(tty);
    bool writable = master ? tty_accepts(tty) : tty_output_room(tty) >= 2;
    os_mutex_unlock(&t->line.lock);
    return (readable ? POLL_READABLE : 0u) | (writable ? POLL_WRITABLE : 0u) | (hung_up(t, master) ? POLL_HANGUP : 0u);
}

/* Into `bulk`. After a hang-up the slave reads the end of file and the master gets E_IO. */
static err_t line_read(struct terminal *t, bool master, uint32_t count, uint32_t *done)
{
    struct tty *tty = &t->line.tty;
    os_mutex_lock(&t->line.lock);
    *done = master ? tty_send(tty, bulk, count) : tty_readable(tty) ? tty_read(tty, bulk, count) : 0;
    if (!tty->pseudo)
        os_cond_signal(&t->line.typed_taken);
    os_mutex_unlock(&t->line.lock);
    return master && count && !*done ? E_IO : E_OK;
}

static err_t line_write(struct terminal *t, bool master, const uint8_t *from, uint32_t count, uint32_t *done)
{
    uint32_t events = 0;
    if (t->master_closed)
        return E_IO;
    os_mutex_lock(&t->line.lock);
    *done = master ? tty_type(&t->line.tty, from, count, &events) : tty_write(&t->line.tty, from, count);
    if (!t->line.tty.pseudo)
        os_cond_signal(&t->line.written);
    os_mutex_unlock(&t->line.lock);
    if (events)
        terminal_send_signals(t, events);
    return count && !*done ? E_IO : E_OK;
}

/* ---- waiting callers ---- */

static bool is_reader(const struct waiter *w)
{
    return w->op == WAITER_READ || w->op == WAITER_READ_BULK;
}

static void waiter_remove(struct terminal *t, struct waiter *w)
{
    w->op = WAITER_NONE;
    while (t->waiters_end && t->waiters[t->waiters_end - 1].op == WAITER_NONE)
        t->waiters_end--;
}

static void answer_read(struct terminal *t, const struct waiter *w)
{
    uint32_t done = 0;
    err_t err = line_read(t, w->master, w->count, &done);
    if (w->op == WAITER_READ) {
        file_read_reply(w->reply, err, &(struct file_read_out){.data = bulk, .data_length = done});
        return;
    }
    if (!err)
        err = lent_write(w->reply, 0, bulk, done);
    file_read_bulk_reply(w->reply, err, &(struct file_read_bulk_out){.count = done});
}

static void answer_write(struct terminal *t, const struct waiter *w)
{
    uint32_t done = 0, count = w->count < TTY_OUTPUT_BYTES ? w->count : TTY_OUTPUT_BYTES;
    bool lent = w->op == WAITER_WRITE_BULK;
    err_t err = lent ? lent_read(w->reply, 0, bulk, count) : E_OK;
    if (!err)
        err = line_write(t, w->master, lent ? bulk : t->data[w - t->waiters], count, &done);
    if (lent)
        file_write_bulk_reply(w->reply, err, &(struct file_write_bulk_out){.written = done});
    else
        file_write_reply(w->reply, err, &(struct file_write_out){.written = done});
}

/* Answers the oldest waiter that can proceed. */
static bool advance_one(struct terminal *t)
{
    const uint32_t ready[2] = {ready_events(t, false), ready_events(t, true)};
    struct waiter *first = NULL;
    for (struct waiter *w = t->waiters; w < t->waiters + t->waiters_end; w++) {
        uint32_t needed = POLL_HANGUP | (is_reader(w) ? POLL_READABLE : POLL_WRITABLE);
        bool proceeds =
            w->op == WAITER_DRAIN ? is_drained(&t->line) : w->op != WAITER_NONE && (ready[w->master] & needed);
        if (proceeds && (!first || w->order < first->order))
            first = w;
    }
    if (!first)
        return false;
    if (!reply_wanted(first->reply))
        os_handle_close(first->reply); /* what was typed is for the next reader */
    else if (first->op == WAITER_DRAIN)
        terminal_drain_reply(first->reply, E_OK, NULL);
    else if (is_reader(first))
        answer_read(t, first);
    else
        answer_write(t, first);
    waiter_remove(t, first);
    return true;
}

static uint32_t ready_for_watch(uint64_t badge)
{
    return ready_events(console.terminals[(uint32_t)badge - 1], badge & BADGE_MASTER);
}

const struct watch_ops terminal_watch_ops = {.ready = ready_for_watch};

void terminal_advance(struct terminal *t)
{
    os_mutex_lock(&t->line.lock);
    uint32_t events = t->line.events;
    t->line.events = 0;
    os_mutex_unlock(&t->line.lock);
    if (events)
        terminal_send_signals(t, events);
    while (t->waiters_end && advance_one(t)) {
    }
    watch_changed(&t->watchers, 0);
}

void terminal_changed(struct terminal *t, uint32_t events)
{
    t->line.events |= events;
    os_cond_signal(&t->line.written);
    os_cond_signal(&t->line.typed_taken);
    os_mutex_unlock(&t->line.lock);
    terminal_advance(t);
}

void terminal_interrupt_readers(struct terminal *t)
{
    for (struct waiter *w = t->waiters; w < t->waiters + t->waiters_end; w++) {
        if (!is_reader(w) || w->master)
            continue;
        reply_send(w->reply, E_INTERRUPTED, NULL);
        waiter_remove(t, w);
    }
}

static void drop_cancelled(struct terminal *t)
{
    for (struct waiter *w = t->waiters; w < t->waiters + t->waiters_end; w++) {
        if (w->op == WAITER_NONE || reply_wanted(w->reply))
            continue;
        os_handle_close(w->reply);
        waiter_remove(t, w);
    }
}

void terminals_drop_cancelled(void)
{
    for (uint32_t i = 0; i < TERMINALS_MAX; i++)
        if (console.terminals[i])
            drop_cancelled(console.terminals[i]);
}

/* ---- operations ---- */

/* Every read and write queues, so that they are served in order. */
static err_t submit(struct request *r, enum waiter_op op, uint64_t offset, uint64_t count, const void *data)
{
    struct terminal *t = terminal_of(r);
    uint32_t i = 0;
    if (!t || offset != FILE_OFFSET_OWN)
        return t ? E_INVALID : E_BAD_HANDLE;
    while (i < t->waiters_end && t->waiters[i].op != WAITER_NONE)
        i++;
    if (i == WAITERS_MAX)
        return E_FULL;
    t->waiters_end += i == t->waiters_end;
    t->waiters[i] =
        (struct waiter){(uint8_t)op, r->badge & BADGE_MASTER, (uint32_t)count, request_keep(r), ++console.order};
    if (data)
        memcpy(t->data[i], data, count);
    t->in_use |= is_reader(&t->waiters[i]);
    terminal_advance(t);
    return REPLY_LATER;
}

static err_t handle_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    return submit(r, WAITER_READ, in->offset, in->count < FILE_READ_DATA_MAX ? in->count : FILE_READ_DATA_MAX, NULL);
}

static err_t handle_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    return submit(r, WAITER_READ_BULK, in->offset, in->data_length, NULL);
}

static err_t handle_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    return submit(r, WAITER_WRITE, in->offset, in->data_length, in->data);
}

static err_t handle_write_bulk(struct request *r, const struct file_write_bulk_in *in, struct file_write_bulk_out *out)
{
    return submit(r, WAITER_WRITE_BULK, in->offset, in->data_length, NULL);
}

err_t terminal_handle_drain(struct request *r, const struct terminal_drain_in *in, struct terminal_drain_out *out)
{
    return submit(r, WAITER_DRAIN, FILE_OFFSET_OWN, 0, NULL);
}

static err_t handle_stat(struct request *r, const struct file_stat_in *in, struct file_stat_out *out)
{
    const uint32_t device = r->badge & BADGE_MASTER ? DEVICE_PTY_MASTER : device_of_terminal((uint32_t)r->badge - 1);
    const struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    *out = (struct file_stat_out){.kind = FILE_TERMINAL, .mode = t->mode, .inode = DEVICE_INODES + device};
    return E_OK;
}

static err_t handle_attributes(struct request *r, const struct file_attributes_in *in, struct file_attributes_out *out)
{
    static struct file_attributes a;
    struct file_stat_out basic;
    const err_t err = handle_stat(r, NULL, &basic);
    if (err)
        return err;
    const struct terminal *t = terminal_of(r);
    a = (struct file_attributes){.kind = basic.kind,
                                 .mode = basic.mode,
                                 .links = 1,
                                 .user = t->shown_user,
                                 .group = t->shown_group,
                                 .inode = basic.inode};
    *out = (struct file_attributes_out){.attributes = &a, .attributes_length = sizeof a};
    return E_OK;
}

static err_t handle_change(struct request *r, const struct file_change_in *in, struct file_change_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t || in->which & (CHANGE_ACCESSED | CHANGE_MODIFIED))
        return t ? E_INVALID : E_BAD_HANDLE;
    t->mode = in->which & CHANGE_MODE ? in->mode & 07777 : t->mode;
    t->shown_user = in->which & CHANGE_USER ? in->user : t->shown_user;
    t->shown_group = in->which & CHANGE_GROUP ? in->group : t->shown_group;
    return E_OK;
}

static err_t handle_seek(struct request *r, const struct file_seek_in *in, struct file_seek_out *out)
{
    return E_PIPE;
}

static err_t handle_truncate(struct request *r, const struct file_truncate_in *in, struct file_truncate_out *out)
{
    return E_INVALID;
}

static err_t handle_readdir(struct request *r, const struct file_readdir_in *in, struct file_readdir_out *out)
{
    return E_NOT_DIRECTORY;
}

static err_t handle_get(struct request *r, const struct file_terminal_get_in *in, struct file_terminal_get_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    os_mutex_lock(&t->line.lock);
    *out = (struct file_terminal_get_out){t->line.tty.mode, t->columns, t->rows};
    os_mutex_unlock(&t->line.lock);
    return E_OK;
}

static err_t handle_set(struct request *r, const struct file_terminal_set_in *in, struct file_terminal_set_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t || in->mode & ~(uint32_t)(TERMINAL_RAW | TERMINAL_NO_ECHO | TERMINAL_BINARY))
        return t ? E_INVALID : E_BAD_HANDLE;
    uint32_t events;
    os_mutex_lock(&t->line.lock);
    tty_set_mode(&t->line.tty, in->mode, &events);
    terminal_changed(t, events);
    return E_OK;
}

static err_t handle_owner(struct request *r, const struct file_terminal_owner_in *in,
                          struct file_terminal_owner_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    if (t->owner)
        os_handle_close(t->owner);
    t->owner = in->interrupt ? request_take(r, in->interrupt) : HANDLE_NONE;
    t->in_use = true;
    return E_OK;
}

static err_t handle_watch(struct request *r, const struct file_watch_in *in, struct file_watch_out *out)
{
    struct terminal *t = terminal_of(r);
    return t ? watch_serve(&t->watchers, r, in, out) : E_NOT_SUPPORTED;
}

static err_t handle_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    out->ready = ready_events(t, r->badge & BADGE_MASTER) & (in->events | POLL_HANGUP);
    return out->ready ? E_OK : watch_poll(&t->watchers, r, in);
}

const struct file_server terminal_handlers = {.read = handle_read,
                                              .write = handle_write,
                                              .read_bulk = handle_read_bulk,
                                              .write_bulk = handle_write_bulk,
                                              .stat = handle_stat,
                                              .attributes = handle_attributes,
                                              .change = handle_change,
                                              .seek = handle_seek,
                                              .truncate = handle_truncate,
                                              .readdir = handle_readdir,
                                              .terminal_get = handle_get,
                                              .terminal_set = handle_set,
                                              .terminal_owner = handle_owner,
                                              .poll = handle_poll,
                                              .watch = handle_watch};
