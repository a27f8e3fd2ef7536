/* For tar. On /data each call that changes a file waits for the replicas' disks, so tar makes as few as it can. */
#include <abi/file.h>
#include <hooks.h>
#include <idl/file.h>
#include <shoal/fd.h>
#include <stdlib.h>
#include <string.h>

#define NS_PER_S 1000000000

int shell_is_new_directory(const char *path)
{
    static char *previous;
    if (previous && strcmp(previous, path) == 0)
        return 0;
    free(previous);
    previous = strdup(path);
    return 1;
}

static err_t change(int fd, uint32_t which, const struct shell_attributes *a)
{
    uint64_t ns = (uint64_t)a->time * NS_PER_S;
    return which ? file_change(shoal_fd_handle(fd), DEADLINE_NEVER, which, a->mode & 07777, a->user, a->group, ns, ns)
                 : E_OK;
}

void shell_set_attributes(int fd, const struct shell_attributes *a)
{
    bool time_fits = a->time < INT64_MAX / NS_PER_S && a->time > INT64_MIN / NS_PER_S;
    uint32_t which =
        (a->has_mode ? CHANGE_MODE : 0) | (a->has_time && time_fits ? CHANGE_ACCESSED | CHANGE_MODIFIED : 0);
    if (!a->has_owner || change(fd, which | CHANGE_USER | CHANGE_GROUP, a) == E_NOT_PERMITTED)
        (void)change(fd, which, a);
}
