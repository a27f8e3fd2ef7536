/* inotify. Its masks and events are the same on both sides. */
#include <sys/inotify.h>

#include "files.h"

LINUX_CALL(inotify_init1, int flags)
{
    return result(inotify_init1(descriptor_flags(flags)));
}

LINUX_CALL(inotify_init, void)
{
    return result(inotify_init());
}

LINUX_CALL(inotify_add_watch, int fd, const char *path, uint32_t mask)
{
    return result(inotify_add_watch(fd, guest_string(path), mask));
}

LINUX_CALL(inotify_rm_watch, int fd, int watch)
{
    return result(inotify_rm_watch(fd, watch));
}
