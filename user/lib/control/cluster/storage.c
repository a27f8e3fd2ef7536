/* The state of the cluster file system. */
#include "../private.h"

#include <control/queue.h>
#include <control/storage.h>
#include <idl/fs.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/startup.h>
#include <shoal/fd.h>

#define WARNING_PATIENCE_MS 1000u

const char *control_storage_health_text(uint32_t health)
{
    static const char *const healths[] = {"unused", "healthy", "repairing", "degraded", "unavailable"};
    return WORD_OF(healths, health);
}

const char *control_store_state_text(uint32_t state)
{
    static const char *const states[] = {"", "up", "joining", "leaving", "down", "failed", "lost", "spare", "foreign"};
    return WORD_OF(states, state);
}

const char *control_store_activity_text(uint32_t activity)
{
    static const char *const activities[] = {"idle", "repair", "scrub"};
    return WORD_OF(activities, activity);
}

const char *control_storage_error_text(err_t err)
{
    if (err == E_IO)
        return "too few replicas can be reached; see `fs status`";
    return err == E_CROSS_DEVICE ? "not under /data" : os_error_text(err);
}

struct page {
    struct fs_status status;
    struct fs_disk_row rows[(IPC_LENT_MAX - sizeof(struct fs_status)) / sizeof(struct fs_disk_row)];
};

static err_t fetch_pages(handle_t server, uint64_t deadline, const struct os_memory *memory,
                         struct control_storage *out)
{
    const struct page *page = memory->at;
    uint32_t count = 0;
    do {
        const err_t err = fs_disks(server, deadline, count, memory->handle, 0, sizeof *page);
        if (err)
            return err;
        out->status = page->status;
        if (out->status.store_count > CONTROL_STORES_MAX)
            out->status.store_count = CONTROL_STORES_MAX;
        for (size_t i = 0; i < sizeof page->rows / sizeof *page->rows && count < out->status.store_count;
             i++, count++) {
            out->stores[count] = page->rows[i].store;
            memcpy(out->disks[count], page->rows[i].disk, FS_DISK_NAME_BYTES);
        }
    } while (count < out->status.store_count);
    return E_OK;
}

static err_t fetch(handle_t server, uint64_t deadline, struct control_storage *out)
{
    struct os_memory memory;
    err_t err = os_memory_create(sizeof(struct page), 0, &memory);
    if (err)
        return err;
    out->status = (struct fs_status){0};
    err = fetch_pages(server, deadline, &memory, out);
    os_memory_destroy(&memory);
    return err;
}

err_t control_storage_read(struct control *c, struct control_storage *out)
{
    handle_t server;
    if (shoal_data_service(&server))
        return control_fail(c, E_NOT_DELIVERED, "the file server is not running; see `service`");
    err_t err = fetch(server, c->deadline, out);
    os_handle_close(server);
    if (err)
        return control_fail(c, err, "%s", control_storage_error_text(err));
    return E_OK;
}

const char *control_storage_warning(void)
{
    handle_t server;
    bool in_memory = false;
    if (shoal_data_service(&server))
        return NULL;
    err_t err = fs_medium(server, os_deadline_ms(WARNING_PATIENCE_MS), &in_memory);
    os_handle_close(server);
    return err || !in_memory ? NULL
                             : "/data is in memory, and a power cut loses all its files. No node has a data partition; "
                               "give one a blank disk.";
}

err_t control_storage_scan(void)
{
    handle_t server;
    if (shoal_data_service(&server))
        return E_NOT_DELIVERED;
    const err_t err = fs_scan(server, DEADLINE_NEVER);
    os_handle_close(server);
    return err;
}

static void store_json(struct json *j, const struct fs_store_row *row, const char *disk)
{
    json_object(j, NULL);
    json_uint(j, "node", row->node);
    json_string(j, "disk", disk[0] ? disk : NULL);
    json_string(j, "state", control_store_state_text(row->state));
    json_string(j, "activity", control_store_activity_text(row->activity));
    json_string(j, "domain", row->domain[0] ? row->domain : NULL);
    json_uint(j, "total_bytes", row->total_bytes);
    json_uint(j, "free_bytes", row->free_bytes);
    json_uint(j, "registers", row->registers);
    json_uint(j, "chunks", row->chunks);
    json_uint(j, "visited", row->visited);
    json_uint(j, "seconds_left", row->seconds_left);
    json_uint(j, "incomplete", row->incomplete);
    json_uint(j, "damaged", row->damaged);
    json_uint(j, "repaired", row->repaired);
    json_uint(j, "corrupt", row->corrupt);
    json_uint(j, "collected", row->collected);
    json_end(j);
}

void control_storage_json(struct json *j, const struct control_storage *report)
{
    const struct fs_status *s = &report->status;
    json_object(j, NULL);
    json_string(j, "health", control_storage_health_text(s->health));
    json_uint(j, "epoch", s->epoch);
    json_uint(j, "replicas", s->replicas);
    json_uint(j, "available_replicas", s->available_replicas);
    json_bool(j, "in_memory", s->in_memory);
    json_uint(j, "total_bytes", s->total_bytes);
    json_uint(j, "free_bytes", s->free_bytes);
    json_array(j, "stores");
    for (uint32_t i = 0; i < s->store_count; i++)
        store_json(j, &report->stores[i], report->disks[i]);
    json_end(j);
    json_end(j);
}
