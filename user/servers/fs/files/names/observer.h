/* For change events: who is told of the changes that this node's programs make. The names that an undo changes are not
 * told. */
#pragma once

#include <abi/file_event.h>

struct file;

struct name_change {
    struct file_event event; /* IN_CREATE, IN_DELETE or IN_MOVE; 0: nothing has changed */
    uint32_t kind;
    bool is_last_link; /* of the removed or replaced file */
};

struct observer {
    void (*name_changed)(const struct name_change *change);
    void (*attributes_changed)(const struct file *file, uint32_t which); /* may block */
};
