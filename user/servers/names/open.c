/* The table of open files. */
#include "names.h"

#include <os/syscall.h>
#include <string.h>

static bool is_open(uint32_t index)
{
    return names.files[index].kind != OPEN_NONE;
}

static uint32_t first_free; /* all entries below it are open */
static uint64_t holders[NAMES_FILES_RATIONED];
static const struct ration ration = {NAMES_FILES_MAX - NAMES_FILES_RATIONED, NAMES_FILES_RATIONED, holders, is_open};

struct open_file *open_of_badge(uint64_t badge)
{
    if (badge == 0 || badge > NAMES_FILES_MAX || names.files[badge - 1].kind == OPEN_NONE)
        return NULL;
    return &names.files[badge - 1];
}

err_t open_make(enum open_kind kind, uint32_t index, uint32_t flags, handle_t *handle_out, struct open_file **file_out)
{
    while (first_free < NAMES_FILES_MAX && is_open(first_free))
        first_free++;
    const uint32_t i = first_free;
    if (!ration_grants(&ration, i))
        return E_FULL;
    err_t err = os_handle_mint(names.endpoint, i + 1, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, handle_out);
    if (err)
        return err;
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
    locks_file_closed((uint32_t)badge);
    polls_forget(file, badge);
    if (file->kind == OPEN_COUNTER)
        counters_closed(file);
    if (file->kind == OPEN_MEMORY)
        memfs_release(&names.fs, file->index);
    if (file->kind == OPEN_PIPE)
        pipes_end_closed(file);
    file->kind = OPEN_NONE;
    first_free = badge - 1 < first_free ? (uint32_t)badge - 1 : first_free;
}
