#include "encryption.h"

#include "../shoal.h"

#include <cli/json.h>
#include <control/encryption.h>
#include <stdio.h>

static struct control_encryption node;

static enum partition_state state_of(uint32_t index)
{
    return node.disks[index].is_selected ? control_encryption_state(&node.disks[index]) : PARTITION_NONE;
}

static void warn_of_disk(uint32_t index)
{
    const enum partition_state state = state_of(index);
    if (state == PARTITION_LOCKED)
        printf("WARNING     disk%u is encrypted under another cluster key. Boot with that key, or run `key enter`\n",
               index);
    else if (state == PARTITION_DAMAGED)
        printf("WARNING     disk%u has lost its key, or was encrypted by a later release\n", index);
    else if (node.disks[index].faults & DISK_FAULT_UNREADABLE)
        printf("WARNING     disk%u cannot be read\n", index);
    else if (node.disks[index].faults & DISK_FAULT_HEADER)
        printf("WARNING     disk%u cannot be updated, and may still have an earlier cluster key\n", index);
    else if (node.disks[index].faults & DISK_FAULT_WIPE)
        printf("WARNING     disk%u cannot be overwritten, and still holds data in the clear\n", index);
}

static void show_lines(void)
{
    const char *before = "disks       ";
    bool is_expected = false, any = false;
    for (uint32_t i = 0; i < node.count; i++)
        is_expected |= node.disks[i].is_wanted || state_of(i) > PARTITION_CLEAR;
    for (enum partition_state state = PARTITION_CLEAR; state < PARTITION_STATES; state++) {
        uint32_t count = 0;
        for (uint32_t i = 0; i < node.count; i++)
            if (state_of(i) == state)
                count++;
        if (!count)
            continue;
        printf("%s%u %s", before, count, state == PARTITION_CLEAR ? "in the clear" : control_encryption_text(state));
        if (state == PARTITION_CLEAR && is_expected)
            fputs(" (see `nodes encrypt`)", stdout);
        before = ", ";
        any = true;
    }
    if (any)
        putchar('\n');
    for (uint32_t i = 0; i < node.count; i++)
        warn_of_disk(i);
}

void encryption_show(const struct node_view *view, struct json *j)
{
    if (!view->has_cluster || control_encryption_read(control(), view->cluster.node, &node))
        return;
    if (!j) {
        show_lines();
        return;
    }
    json_object(j, "encryption");
    for (uint32_t i = 0; i < node.count; i++) {
        char name[16];
        snprintf(name, sizeof name, "disk%u", i);
        if (state_of(i) != PARTITION_NONE)
            json_string(j, name, control_encryption_text(state_of(i)));
    }
    json_end(j);
}
