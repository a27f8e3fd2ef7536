/* The table of open files. */
#include "counters/counters.h"
#include "events/events.h"
#include "memory/memory.h"
#include "pipes/pipes.h"
#include "private.h"
#include "table.h"

#include <base/assert.h>
#include <os/syscall.h>
#include <string.h>

#define FILES_RATIONED 1024u

static struct open_file *files;
static struct table file_table;
static uint32_t open_count;

static bool is_open(uint32_t index)
{
    return files[index].kind != OPEN_NONE;
}

void files_init(void)
{
    files = table_init(&file_table, "open files", sizeof *files, names.files_max, FILES_RATIONED, is_open);
    locks_init(names.locks_max);
}

struct open_file *open_of_badge(uint64_t badge)
{
    if (badge == 0 || badge > table_end(&file_table) || files[badge - 1].kind == OPEN_NONE)
        return NULL;
    return &files[badge - 1];
}

uint32_t open_badge(const struct open_file *file)
{
    return (uint32_t)(file - files) + 1;
}

uint32_t open_badge_max(void)
{
    return file_table.ration.first + file_table.ration.count;
}

const struct open_file *open_next(const struct open_file *file)
{
    for (uint32_t i = file ? open_badge(file) : 0; i < table_end(&file_table); i++)
        if (is_open(i))
            return &files[i];
    return NULL;
}

err_t open_make(enum open_kind kind, uint32_t index, uint32_t flags, handle_t *handle_out, struct open_file **file_out)
{
    uint32_t i;
    if (!table_take(&file_table, names.user, &i))
        return E_FULL;
    err_t err = os_handle_mint(names.endpoint, i + 1, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, handle_out);
    if (err) {
        table_give(&file_table, i);
        return err;
    }
    ASSERT(kind != OPEN_NONE && !is_open(i));
    open_count++;
    files[i] = (struct open_file){.kind = (uint8_t)kind, .flags = (uint16_t)flags, .user = names.user, .index = index};
    if (kind == OPEN_MEMORY)
        memfs_hold(&memfs, index);
    if (file_out)
        *file_out = &files[i];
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
        memfs_release(&memfs, file->index);
    if (file->kind == OPEN_PIPE)
        pipes_end_closed(file);
    file->kind = OPEN_NONE;
    open_count--;
    table_give(&file_table, (uint32_t)badge - 1);
}

static err_t serve_limits(struct request *r, const struct name_limits_read_in *in, struct name_limits_read_out *out)
{
    *out = (struct name_limits_read_out){open_count, open_badge_max(), queues_watch_limit()};
    return E_OK;
}

const struct name_limits_server limits_handlers = {.read = serve_limits};
