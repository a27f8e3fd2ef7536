/* The NFS mounts under /net. Each has a client process on this node, whose endpoint the node's name space hands out.
 *
 * - A process keeps a mount's name and endpoint until the client ends. It does not remember that a name is no mount.
 * - An open directory has ended with its client, so only an absolute path waits for the next one. */
#include "net.h"

#include <base/assert.h>
#include <idl/net_mounts.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/net_mounts.h>
#include <string.h>

#include "files/files.h"

#define START_MS 15000u /* longer than the supervisor's back-off */
#define PAUSE_MS 10u
#define ENDS_MAX 3u /* of clients during one request, which may itself be what ends them */

/* By number, under libc_lock. A client that is starting has only a name. */
static struct client {
    char name[NET_MOUNT_NAME_MAX + 1];
    handle_t endpoint;
} clients[NET_MOUNTS_MAX];

static bool is_refused;

void shoal_net_refuse(void)
{
    is_refused = true;
}

/* ---- clients ---- */

static handle_t endpoint_of(uint32_t number)
{
    ASSERT(number < NET_MOUNTS_MAX);
    return __atomic_load_n(&clients[number].endpoint, __ATOMIC_ACQUIRE);
}

static void forget(uint32_t number, handle_t ended)
{
    libc_lock();
    const bool is_current = clients[number].endpoint == ended;
    if (is_current)
        clients[number] = (struct client){0};
    libc_unlock();
    if (is_current && ended)
        os_handle_close(ended);
}

void net_forget(void)
{
    for (uint32_t number = 0; number < NET_MOUNTS_MAX; number++)
        forget(number, endpoint_of(number));
}

bool net_is_used(void)
{
    for (uint32_t number = 0; number < NET_MOUNTS_MAX; number++)
        if (endpoint_of(number))
            return true;
    return false;
}

/* Asks for the mount with this name or, if that is empty, with this number. Another thread may be using the endpoint
 * that the process has already. */
static err_t attach(const char *wanted, uint32_t *number)
{
    char name[NET_MOUNTS_ATTACH_NAME_MAX + 1];
    handle_t spare;
    err_t err;
    do
        err = net_mounts_attach(mount_local_names(), DEADLINE_NEVER, *number, wanted, number, name, &spare);
    while (err == E_INTERRUPTED);
    if (err)
        return err;
    ASSERT(*number < NET_MOUNTS_MAX);
    struct client *c = &clients[*number];
    libc_lock();
    if (!c->endpoint || strcmp(c->name, name) != 0) {
        strlcpy(c->name, name, sizeof c->name);
        spare = __atomic_exchange_n(&c->endpoint, spare, __ATOMIC_ACQ_REL);
    }
    libc_unlock();
    if (spare)
        os_handle_close(spare);
    return E_OK;
}

static err_t await_client(const char *name, uint64_t deadline, uint32_t *number)
{
    for (uint32_t never_woken = 0;; os_futex_wait(&never_woken, 0, os_deadline_ms(PAUSE_MS))) {
        const err_t err = attach(name, number);
        if (err || endpoint_of(*number))
            return err == E_NOT_FOUND ? E_NO_ENTRY : err;
        if (os_deadline_ms(0) >= deadline)
            return E_NO_DEVICE;
    }
}

err_t shoal_net_client(const char *name, handle_t *endpoint_out)
{
    uint32_t number = NET_MOUNTS_MAX;
    const err_t err = await_client(name, os_deadline_ms(START_MS), &number);
    *endpoint_out = err ? HANDLE_NONE : endpoint_of(number);
    return err;
}

bool shoal_net_has_mounts(void)
{
    return attach("", &(uint32_t){NET_MOUNTS_MAX}) == E_NO_ENTRY;
}

uint32_t shoal_net_table(void *text_out, uint32_t capacity)
{
    uint32_t bytes;
    return net_mounts_table(mount_local_names(), DEADLINE_NEVER, text_out, capacity, &bytes) ? 0 : bytes;
}

/* ---- routing ---- */

/* The name that follows /net. It is empty if no mount can have it. */
static void name_in(const char *absolute, char name_out[NET_MOUNT_NAME_MAX + 1])
{
    ASSERT(IS_UNDER(absolute, NET_DIRECTORY));
    const char *name = absolute + strlen(NET_DIRECTORY);
    if (*name == '/')
        name++;
    const size_t bytes = strcspn(name, "/");
    strlcpy(name_out, name, bytes <= NET_MOUNT_NAME_MAX ? bytes + 1 : 1);
}

static uint32_t known_number(const char *name)
{
    uint32_t number = 0;
    libc_lock();
    while (number < NET_MOUNTS_MAX && !(clients[number].endpoint && strcmp(clients[number].name, name) == 0))
        number++;
    libc_unlock();
    return number;
}

enum mount net_find(const char *absolute)
{
    char name[NET_MOUNT_NAME_MAX + 1];
    name_in(absolute, name);
    if (is_refused)
        return name[0] ? NET_FIRST : UNKNOWN_MOUNT;
    uint32_t number = known_number(name);
    err_t err = E_OK;
    if (number >= NET_MOUNTS_MAX)
        err = attach(name, &number);
    if (err == E_NO_ENTRY && (!name[0] || strcmp(name, ".") == 0))
        return INHERITED_NAMES;
    if (err == E_NO_ENTRY || err == E_NOT_FOUND)
        return UNKNOWN_MOUNT;
    return err ? NET_FIRST : NET_FIRST + number; /* net_send tries again by name, and reports the error */
}

enum mount net_mount_of(handle_t file, uint64_t serial)
{
    uint32_t number;
    for (number = 0; number < NET_MOUNTS_MAX; number++) {
        struct handle_info info;
        if (endpoint_of(number) && !os_handle_info(endpoint_of(number), &info) && info.serial == serial)
            return NET_FIRST + number;
    }
    if (is_refused || net_mounts_identify(mount_local_names(), DEADLINE_NEVER, file, &number, NULL, NULL))
        return UNKNOWN_MOUNT;
    forget(number, endpoint_of(number)); /* if there is one, it is of an earlier client */
    return NET_FIRST + number;
}

err_t net_root(uint32_t device, char path_out[NET_MOUNT_PATH_BYTES], struct start *start_out)
{
    uint32_t number = device - FILE_DEVICE_NET_FIRST;
    err_t err = E_OK;
    if (!endpoint_of(number))
        err = attach("", &number);
    if (err)
        return err == E_NOT_FOUND ? E_NO_ENTRY : err;
    libc_lock();
    strcpy(stpcpy(path_out, NET_DIRECTORY "/"), clients[number].name);
    libc_unlock();
    *start_out = (struct start){.mount = NET_FIRST + number, .path = path_out};
    return E_OK;
}

bool net_site_path(const char *top, char path_out[NET_SITE_PATH_MAX + 1])
{
    char name[NET_MOUNT_NAME_MAX + 1];
    err_t err;
    if (is_refused)
        return false;
    name_in(top, name);
    do
        err = net_mounts_site_path(mount_local_names(), DEADLINE_NEVER, name, path_out);
    while (err == E_INTERRUPTED);
    return !err && path_out[0];
}

bool net_is_top(const struct start *s)
{
    char top[NET_MOUNT_PATH_BYTES], site_path[NET_SITE_PATH_MAX + 1];
    size_t bytes;
    if (s->mount < NET_FIRST || s->directory)
        return false;
    if (IS_UNDER(s->path, NET_DIRECTORY))
        bytes = sizeof NET_DIRECTORY + strcspn(s->path + sizeof NET_DIRECTORY, "/");
    else if (site_path_find(s->path, top) && net_site_path(top, site_path))
        bytes = strnlen(s->path, strlen(site_path));
    else
        return false;
    return !s->path[bytes + strspn(s->path + bytes, "/")];
}

err_t net_send(const struct start *s, path_request *request, void *context)
{
    char name[NET_MOUNT_NAME_MAX + 1] = "", top[NET_MOUNT_PATH_BYTES];
    if (is_refused)
        return E_UNREACHABLE;
    const bool is_at_site = !s->directory && !IS_UNDER(s->path, NET_DIRECTORY);
    if (is_at_site && !site_path_find(s->path, top))
        return E_SYMLINK;
    if (!s->directory)
        name_in(is_at_site ? top : s->path, name);
    for (uint32_t ends = 0; ends < ENDS_MAX; ends++) {
        uint32_t number = s->directory ? s->mount - NET_FIRST : known_number(name);
        const bool is_known = number < NET_MOUNTS_MAX && endpoint_of(number);
        err_t err = E_OK;
        if (!is_known)
            err = await_client(name, os_deadline_ms(START_MS), &number);
        if (err == E_NO_ENTRY && is_at_site) /* another mount may have the site path now */
            return E_SYMLINK;
        if (err)
            return s->directory ? E_GONE : err;
        const handle_t server = endpoint_of(number);
        if (server)
            err = request(server, s, context);
        else
            err = E_GONE;
        if (err != E_GONE)
            return err;
        forget(number, server);
        if (s->directory)
            return E_GONE;
    }
    return E_IO;
}
