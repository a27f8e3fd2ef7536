/* The table of open files. */
#include "events/memory_events.h"

#include <os/syscall.h>
#include <string.h>

#define FILES_RATIONED 1024u

static uint32_t open_count;

static bool is_open(uint32_t index)
{
    return names.files[index].kind != OPEN_NONE;
}

void open_init(uint32_t files)
{
    names.files = table_init(&names.file_table, sizeof *names.files, files, FILES_RATIONED, is_open);
}

struct open_file *open_of_badge(uint64_t badge)
{
    if (badge == 0 || badge > names.file_table.end || names.files[badge - 1].kind == OPEN_NONE)
        return NULL;
    return &names.files[badge - 1];
}

err_t open_make(enum open_kind kind, uint32_t index, uint32_t flags, handle_t *handle_out, struct open_file **file_out)
{
    uint32_t i;
    if (!table_take(&names.file_table, &i))
        return E_FULL;
    err_t err = os_handle_mint(names.endpoint, i + 1, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, handle_out);
    if (err) {
        table_give(&names.file_table, i);
        return err;
    }
    open_count++;
    names.files[i] =
        (struct open_file){.kind = (uint8_t)kind, .flags = (uint16_t)flags, .user = names.user, .index = index};
    if (kind == OPEN_MEMORY)
        memfs_hold(&names.fs, index);
    if (file_out)
        *file_out = &names.files[i];
    return E_OK;
}

void open_closed(uint64_t badge)
{
    struct open_file *file = open_of_badge(badge);
    if (!file)
        return;
    events_of_file(file, vfs_mask_of_close(file->flags));
    locks_file_closed((uint32_t)badge);
    polls_forget(file, badge);
    if (file->kind == OPEN_COUNTER)
        counters_closed(file);
    if (file->kind == OPEN_MEMORY)
        memfs_release(&names.fs, file->index);
    if (file->kind == OPEN_PIPE)
        pipes_end_closed(file);
    file->kind = OPEN_NONE;
    open_count--;
    table_give(&names.file_table, (uint32_t)badge - 1);
}

static err_t serve_limits(struct request *r, const struct name_limits_read_in *in, struct name_limits_read_out *out)
{
    const struct ration *last = &names.file_table.ration;
    *out = (struct name_limits_read_out){open_count, last->first + last->count, queues_watch_limit()};
    return E_OK;
}

const struct name_limits_server limits_handlers = {.read = serve_limits};
