/* The tasks that take the name space's orders for scratch files. Their number grows while all are busy. */
#include "server/name_space.h"
#include "store/scratch.h"

#include <idl/scratch.h>
#include <os/memory.h>

static uint32_t tasks, busy_tasks;

err_t host_scratch_held(struct fs *fs, uint64_t store, struct array *slots)
{
    uint8_t *some = host_resize(NULL, SCRATCH_HELD_SLOTS_MAX);
    err_t err;
    for (uint32_t position = 0, bytes;;) {
        err = NAMES_CALL(scratch_held, store, position, &position, some, SCRATCH_HELD_SLOTS_MAX, &bytes);
        if (err)
            break;
        if (bytes)
            array_add(slots, (struct slice){some, bytes});
        if (!position)
            break;
    }
    release(some);
    return err;
}

static err_t carry_out(struct scratch_order *order, void *data)
{
    switch (order->action) {
    case SCRATCH_RESET:
        scratch_release_all(&the_fs);
        return E_OK;
    case SCRATCH_READ:
        return scratch_load(&the_fs, order->place, data);
    case SCRATCH_WRITE:
        return scratch_store(&the_fs, &order->place, (struct slice){data, order->place.bytes});
    case SCRATCH_RELEASE:
        for (uint32_t i = 0; i < order->number; i++)
            scratch_release(&the_fs, ((const struct scratch_place *)data)[i]);
        return E_OK;
    default:
        return scratch_await_disks(&the_fs);
    }
}

static err_t serve_order(handle_t names, struct os_memory data)
{
    struct scratch_order order;
    TRY(UNLOCKED(scratch_next(names, DEADLINE_NEVER, the_fs.incarnation, data.handle, 0, SCRATCH_SLOT_BYTES, &order,
                              sizeof order, NULL)));
    if (++busy_tasks == tasks && order.place.bytes && tasks < SCRATCH_IN_FLIGHT * the_fs.drive_count)
        (void)spilling_add_task();
    const err_t err = carry_out(&order, data.at);
    const uint64_t free_slots = scratch_free_slots(&the_fs);
    busy_tasks--;
    return UNLOCKED(
        scratch_done(names, DEADLINE_NEVER, err, free_slots, &order, sizeof order, data.handle, 0, SCRATCH_SLOT_BYTES));
}

static void spilling_task(void *unused)
{
    struct os_memory data;
    while (os_memory_create(SCRATCH_SLOT_BYTES, 0, &data) != E_OK)
        pause_for(NS_PER_S);
    for (handle_t names;; pause_for(NS_PER_S / 10)) {
        if (UNLOCKED(os_lookup("names", DEADLINE_NEVER, &names)) != E_OK)
            continue;
        while (serve_order(names, data) == E_OK) {
        }
        os_handle_close(names);
    }
}

err_t spilling_add_task(void)
{
    TRY(task_start(spilling_task, NULL));
    tasks++;
    return E_OK;
}
