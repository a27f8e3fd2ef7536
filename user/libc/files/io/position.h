/* The position of an open file, kept in the process while that alone has the file and only reads it. */
#pragma once

#include <abi/types.h>
#include <os/sync.h>

struct open_file;

struct file_position {
    struct os_mutex lock; /* for a whole read, and for any change of `is_held` */
    bool is_private;      /* this process has opened the file, and has passed it to no other */
    bool is_held;         /* `value` counts, and the server's position does not */
    uint32_t reads;       /* since it was last given back */
    uint64_t value, told; /* the latter is the server's */
};

/* Blocks. True: the caller reads at file->position.value, and then calls libc_position_leave. Signals are held. */
bool libc_position_enter(struct open_file *file);
void libc_position_leave(struct open_file *file, size_t bytes_read);
/* False: the server must be asked. */
bool libc_position_seek(struct open_file *file, int64_t offset, int whence, uint64_t *position_out);
/* Both block. The second is called before another process gets the open file. They fail if a known file gets no handle.
 * Its position then stays held. */
err_t libc_position_give_back(struct open_file *file);
err_t libc_position_share(struct open_file *file);
/* Whether it is private or held. It stays held until libc_position_share returns, which may be in another thread. */
bool libc_position_is_local(const struct open_file *file);
/* In a new child, for a file whose position a thread of the parent still holds. */
void libc_position_forget(struct open_file *file);
