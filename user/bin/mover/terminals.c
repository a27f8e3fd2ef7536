#include "terminals.h"

#include <idl/file.h>
#include <idl/terminal.h>
#include <os/syscall.h>

#define OUTSIDE "has a handle to a terminal that leads out of the task"

/* ---- saving ---- */

static struct map open_sides, found_sides; /* counts, by the terminal's number */

void terminals_clear(void)
{
    map_clear(&open_sides);
    map_clear(&found_sides);
}

void terminal_save(const struct object *o)
{
    struct answer a;
    const struct saved_terminal *saved = (const void *)a.record;
    (void)server_save(o->copy, (enum saved_kind)SAVED_TERMINAL, 0, 0, &a);
    require_own(o, OUTSIDE);
    IMAGE_ADD(RECORD_TERMINAL, o->id, saved);
    map_set(&open_sides, saved->number, 0, saved->has_master + saved->has_slave);
    map_set(&found_sides, saved->number, 0, map_get(&found_sides, saved->number, 0) + 1);
    if (!saved->is_master)
        return;
    for (a.next = 0; server_save(o->copy, (enum saved_kind)SAVED_TERMINAL_OUTPUT, 0, a.next, &a);)
        image_add(RECORD_BYTES, o->id, a.record, a.bytes);
}

void terminals_check(void)
{
    for (const struct map_entry *e = map_after(&open_sides, NULL); e; e = map_after(&open_sides, e))
        if (e->value != map_get(&found_sides, e->key[0], 0))
            try_again(OUTSIDE); /* the server may yet learn of a close */
}

/* ---- restoring ---- */

static struct map sides; /* the new handles, by the old number and `is_master` */

static void must_restore(err_t err)
{
    must(err, "restore a pseudo-terminal");
}

/* The output has been processed already, and all of it fits. */
static void fill(handle_t slave, uint64_t master_id)
{
    const struct terminal_settings plain = {0};
    must_restore(terminal_configure(slave, DEADLINE_NEVER, &plain, sizeof plain));
    IMAGE_EACH (const uint8_t, bytes, RECORD_BYTES, master_id) {
        uint32_t written = 0;
        for (uint32_t done = 0; done < record_of(bytes)->bytes; done += written)
            must_restore(file_write(slave, DEADLINE_NEVER, FILE_OFFSET_OWN, bytes + done,
                                    record_of(bytes)->bytes - done, &written));
    }
}

static void create(const struct saved_terminal *saved)
{
    const handle_t server = server_for(TO_TERMINALS, mover.owner);
    handle_t master, slave = HANDLE_NONE;
    struct terminal_state state;
    must_restore(terminal_create(server, DEADLINE_NEVER, &master));
    must_restore(terminal_state(master, DEADLINE_NEVER, &state, sizeof state, NULL));
    if (saved->had_slave)
        must_restore(terminal_open(server, DEADLINE_NEVER, state.number, &slave));
    map_set(&sides, saved->number, true, master);
    map_set(&sides, saved->number, false, slave);
}

handle_t terminal_restore(const struct saved_terminal *saved)
{
    if (!map_get(&sides, saved->number, true))
        create(saved);
    const handle_t master = (handle_t)map_get(&sides, saved->number, true);
    if (saved->is_master && saved->had_slave)
        fill((handle_t)map_get(&sides, saved->number, false), record_of(saved)->owner);
    must_restore(terminal_configure(master, DEADLINE_NEVER, &saved->settings, sizeof saved->settings));
    must_restore(terminal_resize(master, DEADLINE_NEVER, saved->columns, saved->rows));
    const handle_t side = (handle_t)map_get(&sides, saved->number, saved->is_master);
    if (!saved->has_master)
        os_handle_close(master);
    if (saved->had_slave && !saved->has_slave)
        os_handle_close((handle_t)map_get(&sides, saved->number, false));
    return side;
}
