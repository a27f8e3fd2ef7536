/* The terminal service: settings, the foreground group, and creating and closing pseudo-terminals. */
#include "console.h"

#include <abi/roles.h>
#include <abi/signal.h>
#include <abi/terminal_name.h>
#include <base/format.h>
#include <base/try.h>
#include <os/memory.h>
#include <os/ration.h>
#include <os/service.h>
#include <os/shares.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

#define COLUMNS      80u
#define ROWS         24u
#define RATIONED     64u
#define MAPPED_BYTES ((sizeof(struct terminal) + PAGE_BYTES - 1) & ~(PAGE_BYTES - 1))

err_t terminal_make(uint32_t number)
{
    struct terminal *t;
    err_t err = os_pages(MAPPED_BYTES, (void **)&t);
    if (err)
        return err;
    t->line.number = number;
    t->columns = COLUMNS;
    t->rows = ROWS;
    t->mode = 0666;
    tty_init(&t->line.tty, number >= TERMINAL_FIRST_PTY);
    console.terminals[number] = t;
    return E_OK;
}

err_t terminal_publish(uint32_t number)
{
    char name[16];
    handle_t handle;
    base_format(name, sizeof name, "tty%u", number);
    TRY(os_handle_mint(console.endpoint, number + 1, FILE_RIGHTS, &handle));
    return os_publish(name, handle);
}

static void replace(handle_t *slot, handle_t handle)
{
    if (*slot)
        os_handle_close(*slot);
    *slot = handle;
}

/* Its waiters were answered at the hang-up. */
static void destroy(struct terminal *t)
{
    watch_forget_all(&t->watchers);
    replace(&t->owner, HANDLE_NONE);
    replace(&t->foreground_signals, HANDLE_NONE);
    replace(&t->leader_signals, HANDLE_NONE);
    console.terminals[t->line.number] = NULL;
    os_vm_unmap(os_process(), (uint64_t)t, MAPPED_BYTES);
}

static void send(handle_t group, uint64_t signals)
{
    if (group)
        os_signal(group, signals);
}

void terminal_closed(uint64_t badge)
{
    struct terminal *t = console.terminals[(uint32_t)badge - 1];
    if (!t->line.tty.pseudo)
        return;
    if (badge & BADGE_MASTER) {
        t->master_closed = true;
        send(t->leader_signals, SIGNAL_BIT(SIGNAL_HUP) | SIGNAL_BIT(SIGNAL_CONT));
        if (t->foreground != t->session)
            send(t->foreground_signals, SIGNAL_BIT(SIGNAL_HUP));
    } else if (badge & BADGE_NAME_ONLY) {
        t->names--;
    } else {
        t->slaves_closed = --t->slaves == 0;
    }
    terminal_advance(t);
    if (t->master_closed && !t->slaves && !t->names)
        destroy(t);
}

void terminal_send_signals(struct terminal *t, uint32_t events)
{
    if (events & TTY_INTERRUPT)
        send(t->owner, 1);
    send(t->foreground_signals, (events & TTY_INTERRUPT ? SIGNAL_BIT(SIGNAL_INT) : 0) |
                                    (events & TTY_QUIT ? SIGNAL_BIT(SIGNAL_QUIT) : 0) |
                                    (events & TTY_SUSPEND ? SIGNAL_BIT(SIGNAL_TSTP) : 0));
}

static err_t handle_state(struct request *r, const struct terminal_state_in *in, struct terminal_state_out *out)
{
    static struct terminal_state state;
    struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    const struct tty *tty = &t->line.tty;
    bool master = r->badge & BADGE_MASTER;
    os_mutex_lock(&t->line.lock);
    state = (struct terminal_state){.settings = tty->settings,
                                    .number = t->line.number,
                                    .master = master,
                                    .columns = t->columns,
                                    .rows = t->rows,
                                    .session = t->session,
                                    .foreground = t->foreground,
                                    .readable_bytes = master ? tty->output_head - tty->output_tail
                                                             : tty->input_head - tty->input_tail};
    os_mutex_unlock(&t->line.lock);
    out->state = &state;
    out->state_length = sizeof state;
    return E_OK;
}

static err_t handle_configure(struct request *r, const struct terminal_configure_in *in,
                              struct terminal_configure_out *out)
{
    struct terminal_settings settings;
    struct terminal *t = terminal_of(r);
    uint32_t events;
    if (!t)
        return E_BAD_HANDLE;
    if (in->settings_length != sizeof settings)
        return E_INVALID;
    memcpy(&settings, in->settings, sizeof settings);
    os_mutex_lock(&t->line.lock);
    tty_configure(&t->line.tty, &settings, &events);
    terminal_changed(t, events);
    return E_OK;
}

static err_t handle_queues(struct request *r, const struct terminal_queues_in *in, struct terminal_queues_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    os_mutex_lock(&t->line.lock);
    tty_change_queues(&t->line.tty, in->actions);
    terminal_changed(t, 0);
    return E_OK;
}

static err_t handle_packets(struct request *r, const struct terminal_packets_in *in, struct terminal_packets_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    if (!(r->badge & BADGE_MASTER))
        return E_NOT_SUPPORTED;
    os_mutex_lock(&t->line.lock);
    tty_set_packets(&t->line.tty, in->on);
    terminal_changed(t, 0);
    return E_OK;
}

static err_t handle_resize(struct request *r, const struct terminal_resize_in *in, struct terminal_resize_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    if (t->columns != in->columns || t->rows != in->rows)
        send(t->foreground_signals, SIGNAL_BIT(SIGNAL_WINCH));
    t->columns = in->columns;
    t->rows = in->rows;
    return E_OK;
}

static err_t handle_foreground(struct request *r, const struct terminal_foreground_in *in,
                               struct terminal_foreground_out *out)
{
    struct terminal *t = terminal_of(r);
    if (!t)
        return E_BAD_HANDLE;
    if (t->foreground != in->group)
        terminal_interrupt_readers(t);
    t->session = in->session;
    t->foreground = in->group;
    t->in_use = true;
    t->line.tty.job_control = in->group != 0;
    replace(&t->foreground_signals, in->signals ? request_take(r, in->signals) : HANDLE_NONE);
    if (in->group == in->session) {
        replace(&t->leader_signals, HANDLE_NONE);
        os_handle_dup(t->foreground_signals, RIGHT_SIGNAL, &t->leader_signals);
    }
    return E_OK;
}

/* Only the admin role has the endpoint without a badge. A terminal's own handle proves no user id. */
static uint32_t caller_user(const struct request *r)
{
    return !r->badge || r->badge & BADGE_USER_ROLE ? badge_user(r->badge) : OWNER_UNPROVEN;
}

static bool is_used(uint32_t number)
{
    return console.terminals[number];
}

/* Where the search for a free terminal begins. A user whose share is used up can still get a few rationed ones. */
static uint32_t first_for(uint32_t user)
{
    struct share_use use = {.capacity = TERMINALS_MAX - RATIONED - TERMINAL_FIRST_PTY};
    for (uint32_t number = TERMINAL_FIRST_PTY; number < TERMINALS_MAX - RATIONED; number++) {
        if (is_used(number))
            use.used++;
        if (is_used(number) && console.terminals[number]->user == user)
            use.held++;
    }
    return os_share_grants(user, use, 1, "terminals") ? TERMINAL_FIRST_PTY : TERMINALS_MAX - RATIONED;
}

static bool may_create(const struct request *r, uint32_t number)
{
    static uint64_t holders[RATIONED];
    static const struct ration ration = {TERMINALS_MAX - RATIONED, RATIONED, holders, is_used};
    ration_serves(r);
    return caller_user(r) == OWNER_UNPROVEN ? number < ration.first : ration_grants(&ration, number);
}

static err_t handle_create(struct request *r, const struct terminal_create_in *in, struct terminal_create_out *out)
{
    uint32_t number = first_for(caller_user(r));
    while (number < TERMINALS_MAX && is_used(number))
        number++;
    if (!may_create(r, number))
        return E_FULL;
    TRY(terminal_make(number));
    console.terminals[number]->user = caller_user(r);
    out->master_give = true;
    err_t err = os_handle_mint(console.endpoint, (number + 1) | BADGE_MASTER, FILE_RIGHTS, &out->master);
    if (err)
        destroy(console.terminals[number]);
    return err;
}

static err_t handle_open(struct request *r, const struct terminal_open_in *in, struct terminal_open_out *out)
{
    const uint32_t number = in->number & ~TERMINAL_NAME_ONLY;
    const uint64_t name_only = in->number & TERMINAL_NAME_ONLY ? BADGE_NAME_ONLY : 0;
    struct terminal *t = number >= TERMINAL_FIRST_PTY && number < TERMINALS_MAX ? console.terminals[number] : NULL;
    if (!t || t->master_closed)
        return E_NO_ENTRY;
    if (caller_user(r) != OWNER_ADMIN && caller_user(r) != t->user)
        return E_ACCESS;
    err_t err = os_handle_mint(console.endpoint, (number + 1) | name_only, FILE_RIGHTS, &out->slave);
    if (err)
        return err;
    out->slave_give = true;
    if (name_only) {
        t->names++;
        return E_OK;
    }
    t->slaves++;
    t->slaves_closed = false;
    return E_OK;
}

const struct terminal_server session_handlers = {
    .state = handle_state,
    .configure = handle_configure,
    .resize = handle_resize,
    .foreground = handle_foreground,
    .queues = handle_queues,
    .packets = handle_packets,
    .create = handle_create,
    .open = handle_open,
    .drain = terminal_handle_drain,
};
