/* The site paths of NFS mounts, such as /home. A process learns of one when a server stops there (PATH_STOP_SITE).
 *
 * - From then on, paths there go to the mount's client as they are. The client names what is opened so by the site
 * path.
 * - In an image that has files of its own there, a *place* is one name below the site path. Otherwise it is all of it.
 * - A place is only a short cut. It is forgotten when the client no longer has it, or to make space for another one. */
#include <abi/mounts.h>
#include <abi/path_stop.h>
#include <base/compare.h>
#include <idl/directory.h>
#include <limits.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <shoal/net_mounts.h>
#include <string.h>

#include "files/files.h"
#include "net.h"

#define PLACES      8u
#define PLACE_BYTES (NET_SITE_PATH_MAX + sizeof "/" + NAME_MAX)

/* Under libc_lock. */
static struct place {
    char path[PLACE_BYTES]; /* empty: it is unused */
    char top[NET_MOUNT_PATH_BYTES];
} places[PLACES];
static uint64_t learned; /* how many in all; may be read without the lock */

static struct place *place_of(const char *absolute)
{
    for (struct place *p = places; p < places + PLACES; p++) {
        const size_t bytes = strlen(p->path);
        if (bytes && strncmp(absolute, p->path, bytes) == 0 && (!absolute[bytes] || absolute[bytes] == '/'))
            return p;
    }
    return NULL;
}

bool site_path_find(const char *absolute, char top_out[NET_MOUNT_PATH_BYTES])
{
    if (!__atomic_load_n(&learned, __ATOMIC_RELAXED))
        return false;
    libc_lock();
    const struct place *p = place_of(absolute);
    if (p)
        strcpy(top_out, p->top);
    libc_unlock();
    return p;
}

void site_path_forget(const char *absolute)
{
    libc_lock();
    struct place *p = place_of(absolute);
    if (p)
        p->path[0] = 0;
    libc_unlock();
}

void site_paths_forget(void)
{
    if (learned)
        memset(places, 0, sizeof places);
}

bool site_path_enter(char *head)
{
    struct place fresh;
    if (strncmp(head, NET_DIRECTORY "/", sizeof NET_DIRECTORY) != 0)
        return false;
    const size_t top_bytes = sizeof NET_DIRECTORY + strcspn(head + sizeof NET_DIRECTORY, "/");
    if (top_bytes >= sizeof fresh.top)
        return false;
    strlcpy(fresh.top, head, top_bytes + 1);
    if (!net_site_path(fresh.top, fresh.path) || strlcat(fresh.path, head + top_bytes, PLACE_BYTES) >= PLACE_BYTES)
        return false;
    libc_lock();
    struct place *p = place_of(fresh.path);
    if (!p)
        p = &places[__atomic_fetch_add(&learned, 1, __ATOMIC_RELAXED) % PLACES];
    *p = fresh;
    libc_unlock();
    strcpy(head, fresh.path);
    return true;
}

static handle_t own_root(void)
{
    if (shoal_root())
        return shoal_root();
    return mount_local_names();
}

/* Returns what follows the place, or NULL if the path does not begin with one. No link is followed. */
static const char *ask_root(handle_t root, const char *absolute, char head_out[DIRECTORY_ADVANCE_HEAD_MAX + 1])
{
    char beginning[PLACE_BYTES + 1];
    uint32_t stop, consumed;
    handle_t reached;
    err_t err;
    if (absolute[0] != '/' || chroot_is_set || IS_UNDER(absolute, MOUNT_DATA) || IS_UNDER(absolute, NET_DIRECTORY))
        return NULL;
    strlcpy(beginning, absolute, sizeof beginning);
    do
        err = directory_advance(root, DEADLINE_NEVER, false, beginning, root, HANDLE_NONE, &stop, &consumed, head_out,
                                &reached);
    while (err == E_INTERRUPTED);
    if (err)
        return NULL;
    if (reached)
        os_handle_close(reached);
    return stop == PATH_STOP_SITE && consumed <= strlen(beginning) ? absolute + consumed : NULL;
}

bool site_path_learn(const char *absolute)
{
    char head[DIRECTORY_ADVANCE_HEAD_MAX + 1];
    return ask_root(own_root(), absolute, head) && site_path_enter(head);
}

bool shoal_net_is_site_path(const char *absolute)
{
    char head[DIRECTORY_ADVANCE_HEAD_MAX + 1];
    return ask_root(own_root(), absolute, head);
}

const char *shoal_net_path_of(const char *text, char *buffer, size_t capacity)
{
    char head[DIRECTORY_ADVANCE_HEAD_MAX + 1], path[PLACE_BYTES + 1];
    const size_t bytes = strcspn(text, ":");
    strlcpy(path, text, smaller(bytes + 1, sizeof path));
    const bool is_outside = shoal_root() && IS_UNDER(path, MOUNT_OUTSIDE);
    const char *rest = is_outside ? ask_root(mount_local_names(), path + strlen(MOUNT_OUTSIDE), head)
                                  : ask_root(own_root(), path, head);
    if (!rest || strlen(head) + strlen(text + (rest - path)) >= capacity)
        return text;
    strcpy(stpcpy(buffer, head), text + (rest - path));
    return buffer;
}
