/* Reads the health of this node's disks once a minute, so that neither a scrape nor another node waits for a disk. */
#include "server.h"

#include <abi/hardware.h>
#include <base/compare.h>
#include <idl/disks.h>

#define FIRST_MS  2000u /* the pause doubles from here until a disk is found */
#define PERIOD_MS 60000u
#define BIT_WAKE  1u

static struct {
    handle_t wake;
    struct os_mutex lock;
    uint32_t count;
    struct disk_health rows[NODE_DISKS_MAX];
} known;

void disk_health_init(void)
{
    if (os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &known.wake))
        os_panic("node: no memory");
}

void disk_health_refresh(void)
{
    os_signal(known.wake, BIT_WAKE);
}

static void read_disks(void)
{
    handle_t server;
    if (os_lookup("disks", os_deadline_ms(ANSWER_MS), &server))
        return;
    err_t err = E_OK;
    for (uint32_t index = 0, bytes; index < NODE_DISKS_MAX && !err; index++) {
        struct disk_health row;
        err = disks_health(server, DEADLINE_NEVER, index, &row, sizeof row, &bytes);
        os_mutex_lock(&known.lock);
        if (!err) {
            known.rows[index] = row;
            if (index == known.count)
                known.count++;
        } else if (err == E_NOT_FOUND) {
            known.count = index;
        }
        os_mutex_unlock(&known.lock);
    }
    os_handle_close(server);
}

void disk_health_thread(void)
{
    for (uint64_t pause_ms = FIRST_MS, bits;; pause_ms = known.count ? PERIOD_MS : smaller(2 * pause_ms, PERIOD_MS)) {
        (void)os_wait(known.wake, BIT_WAKE, os_deadline_ms(pause_ms), &bits);
        read_disks();
    }
}

err_t disk_health_handle_read(struct request *r, const struct node_disks_in *in, struct node_disks_out *out)
{
    static uint8_t rows[NODE_DISKS_ROWS_MAX];
    os_mutex_lock(&known.lock);
    const uint64_t first = smaller(in->first, known.count);
    out->rows_length = (uint32_t)smaller((known.count - first) * sizeof *known.rows, sizeof rows);
    out->rows = memcpy(rows, known.rows + first, out->rows_length);
    os_mutex_unlock(&known.lock);
    return E_OK;
}
