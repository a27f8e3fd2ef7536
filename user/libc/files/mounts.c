/* The mount table: which server has a canonical path, and by which name. The first line that fits counts.
 *
 *     a file of MOUNT_BINDS      the other file's path is looked up instead
 *     /data                      the fs service of the node that the process runs on; see below for an image
 *     /dev/shm                   that node's name space, because Memory cannot cross nodes
 *   in an image (STARTUP_ROOT):
 *     /data                      the root's volume, if it has one, but for the stores of jobs and images
 *     /dev, /svc                 that node's name space
 *     /tmp/.jobs, /shoal/PATH    the inherited name space, as /tmp/.jobs and /PATH
 *     anything else              the root
 *   otherwise:
 *     anything else              the inherited name space (STARTUP_NAMES) */
#include <abi/mounts.h>
#include <idl/images.h>
#include <idl/names.h>
#include <idl/process.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <string.h>

#include "files.h"

/* How long a call waits for an fs service that is starting or restarting. */
#define CONNECT_TRIES    100
#define CONNECT_PAUSE_MS 50

/* In a root, where no path of a program leads: a symbolic link to its volume. Unlike a variable, it outlasts `env -i`.
 */
#define VOLUME_LINK MOUNT_OUTSIDE "/volume"

enum server { INHERITED_NAMES, LOCAL_NAMES, DATA, ROOT, VOLUME /* DATA, after resolve_volume() */ };

struct route {
    enum server server;
    const char *path;
};

static handle_t data_server, local_names;
static char *binds, *binds_end;        /* pairs of strings */
static char volume[VOLUME_PATH_BYTES]; /* empty: the root has none */
static bool knows_volume;

#define IS_UNDER(path, directory)                                                                                      \
    (strncmp(path, directory, sizeof(directory) - 1) == 0 &&                                                           \
     ((path)[sizeof(directory) - 1] == 0 || (path)[sizeof(directory) - 1] == '/'))

/* ---- routing ---- */

static const char *next_string(const char *text)
{
    return text + strlen(text) + 1;
}

void mounts_start(void)
{
    const struct startup *startup = os_startup();
    const char *variable = (const char *)startup + startup->envv_offset;
    uint32_t left = startup->envc;
    for (; left && strncmp(variable, MOUNT_BINDS "=", sizeof MOUNT_BINDS) != 0; left--)
        variable = next_string(variable);
    binds = binds_end = left ? strdup(variable + sizeof MOUNT_BINDS) : NULL;
    for (char *middle, *end; binds && (middle = strchr(binds_end, '\n')) && (end = strchr(middle + 1, '\n'));) {
        *middle = *end = 0;
        binds_end = end + 1;
    }
}

static const char *bound_file(const char *absolute)
{
    for (const char *path = binds; path != binds_end; path = next_string(next_string(path)))
        if (strcmp(path, absolute) == 0)
            return next_string(path);
    return absolute;
}

static bool leads_to_bound_file(const char *absolute)
{
    const size_t length = strlen(absolute);
    for (const char *path = binds; path != binds_end; path = next_string(next_string(path)))
        if (strncmp(path, absolute, length) == 0 && path[length] == '/')
            return true;
    return false;
}

bool mount_is_data(const char *absolute)
{
    return IS_UNDER(absolute, MOUNT_DATA);
}

static struct handle_info info_of(handle_t handle)
{
    struct handle_info info = {0};
    os_handle_info(handle, &info);
    return info;
}

/* Shoal's own commands need these in every image. */
static bool is_in_store(const char *path)
{
    return IS_UNDER(path, MOUNT_DATA "/.jobs") || IS_UNDER(path, MOUNT_DATA "/.images");
}

static err_t learn_volume(void)
{
    char target[NAMES_READLINK_TARGET_MAX + 1];
    if (__atomic_load_n(&knows_volume, __ATOMIC_ACQUIRE))
        return E_OK;
    err_t err;
    while ((err = names_readlink(shoal_root(), DEADLINE_NEVER, VOLUME_LINK, target)) == E_INTERRUPTED)
        continue;
    if (err && err != E_NO_ENTRY)
        return E_IO;
    strlcpy(volume, err ? "" : target, sizeof volume); /* threads that race write the same */
    __atomic_store_n(&knows_volume, true, __ATOMIC_RELEASE);
    return E_OK;
}

static err_t resolve_volume(struct route *route, char path[ABSOLUTE_BYTES])
{
    if (route->server != VOLUME)
        return E_OK;
    const err_t err = learn_volume();
    route->server = DATA;
    if (err || !volume[0])
        return err;
    strcpy(path, volume);
    const size_t length = strlcat(path, route->path + strlen(MOUNT_DATA), ABSOLUTE_BYTES);
    route->path = path;
    return length < ABSOLUTE_BYTES ? E_OK : E_TOO_LONG;
}

static struct route route_of(const char *absolute)
{
    const bool in_image = shoal_root() != HANDLE_NONE;
    const char *path = bound_file(absolute);
    if (mount_is_data(path))
        return (struct route){in_image && !is_in_store(path) ? VOLUME : DATA, path};
    if (IS_UNDER(path, MOUNT_SHARED_MEMORY) ||
        (in_image && (IS_UNDER(path, MOUNT_DEVICES) || IS_UNDER(path, MOUNT_SERVICES))))
        return (struct route){info_of(libc_names()).remote ? LOCAL_NAMES : INHERITED_NAMES, path};
    if (!in_image || IS_UNDER(path, MOUNT_JOBS))
        return (struct route){INHERITED_NAMES, path};
    if (!IS_UNDER(path, MOUNT_OUTSIDE))
        return (struct route){ROOT, path};
    path += strlen(MOUNT_OUTSIDE);
    return (struct route){mount_is_data(path) ? DATA : INHERITED_NAMES, *path ? path : "/"};
}

const char *mount_inherited_path(const char *absolute)
{
    const struct route route = route_of(absolute);
    return route.server == INHERITED_NAMES ? route.path : NULL;
}

static err_t move_outside(char path[PATH_MAX_BYTES])
{
    const size_t prefix = strlen(MOUNT_OUTSIDE);
    const size_t length = path[1] ? strlen(path) : 0;
    if (prefix + length >= PATH_MAX_BYTES)
        return E_TOO_LONG;
    memmove(path + prefix, path, length);
    memcpy(path, MOUNT_OUTSIDE, prefix);
    path[prefix + length] = 0;
    return E_OK;
}

static err_t move_to_volume(char path[PATH_MAX_BYTES])
{
    const err_t err = learn_volume();
    const size_t length = strlen(volume);
    if (err || !length)
        return err;
    if (strncmp(path, volume, length) != 0 || (path[length] && path[length] != '/'))
        return move_outside(path);
    memmove(path + strlen(MOUNT_DATA), path + length, strlen(path + length) + 1);
    return E_OK;
}

err_t mount_path_of(handle_t directory, char path[PATH_MAX_BYTES])
{
    if (!shoal_root())
        return E_OK;
    const enum server server = route_of(path).server;
    if (server == VOLUME)
        return move_to_volume(path);
    return server != ROOT || info_of(directory).serial == info_of(shoal_root()).serial ? E_OK : move_outside(path);
}

/* ---- servers ---- */

static bool swap(handle_t *cache, handle_t from, handle_t to)
{
    return __atomic_compare_exchange_n(cache, &from, to, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE);
}

handle_t mount_local_names(void)
{
    handle_t fresh, processes = os_startup_handle(STARTUP_CONTROL);
    if (!local_names && processes && process_names(processes, DEADLINE_NEVER, &fresh) == E_OK &&
        !swap(&local_names, HANDLE_NONE, fresh))
        os_handle_close(fresh);
    return local_names ? local_names : libc_names();
}

void shoal_mounts_forget(void)
{
    os_handle_close(data_server);
    os_handle_close(local_names);
    data_server = local_names = HANDLE_NONE;
    cwd_forget();
}

err_t shoal_data_service(handle_t *service_out)
{
    return names_open(mount_local_names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, "/svc/fs", service_out, NULL,
                      NULL);
}

static handle_t connect_data_server(void)
{
    handle_t fresh;
    if (!__atomic_load_n(&data_server, __ATOMIC_ACQUIRE) && shoal_data_service(&fresh) == E_OK &&
        !swap(&data_server, HANDLE_NONE, fresh))
        os_handle_close(fresh);
    return __atomic_load_n(&data_server, __ATOMIC_ACQUIRE);
}

handle_t shoal_root(void)
{
    return os_startup_handle(STARTUP_ROOT);
}

err_t shoal_root_enter(const char *hash)
{
    handle_t service, root;
    err_t err =
        names_open(mount_local_names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, "/svc/images", &service, NULL, NULL);
    if (err)
        return err == E_NO_ENTRY ? E_NO_DEVICE : err;
    err = images_mount(service, DEADLINE_NEVER, hash, mount_local_names(), &root);
    os_handle_close(service);
    if (err)
        return err;
    os_handle_close(shoal_root());
    os_startup_set(STARTUP_ROOT, root);
    knows_volume = false;
    cwd_forget();
    return E_OK;
}

err_t shoal_root_set_volume(const char *folder)
{
    if (!shoal_root() || !mount_is_data(folder))
        return E_INVALID;
    if (strlen(folder) >= sizeof volume)
        return E_TOO_LONG;
    knows_volume = false;
    cwd_forget();
    return names_symlink(shoal_root(), DEADLINE_NEVER, folder, VOLUME_LINK);
}

/* ---- requests ---- */

static err_t call_data(const char *path, path_request *request, void *context)
{
    for (int tries = 0; tries < CONNECT_TRIES; tries++) {
        uint32_t never_woken = 0;
        handle_t server = connect_data_server();
        err_t err = server ? request(server, path, context) : E_GONE;
        if (err != E_GONE)
            return err;
        if (server && swap(&data_server, server, HANDLE_NONE))
            os_handle_close(server);
        os_futex_wait(&never_woken, 0, os_deadline_ms(CONNECT_PAUSE_MS));
    }
    return E_NO_DEVICE;
}

/* A root has its named pipes in the node's name space. */
static err_t call_root(const char *path, path_request *request, void *context)
{
    char stored[IMAGES_LOCATE_STORED_MAX + 1];
    err_t err = request(shoal_root(), path, context);
    if (err != E_NODE_BOUND)
        return err;
    err = images_locate(shoal_root(), DEADLINE_NEVER, path, stored);
    return err ? err : request(mount_local_names(), stored, context);
}

static err_t call_route(struct route route, path_request *request, void *context)
{
    if (route.server == DATA)
        return call_data(route.path, request, context);
    if (route.server == ROOT)
        return call_root(route.path, request, context);
    return request(route.server == LOCAL_NAMES ? mount_local_names() : libc_names(), route.path, context);
}

/* Not inlined, so that other paths need no stack for its buffer. */
__attribute__((noinline)) static err_t call_volume(struct route route, path_request *request, void *context)
{
    char path[ABSOLUTE_BYTES];
    const err_t err = resolve_volume(&route, path);
    return err ? err : call_route(route, request, context);
}

err_t mount_call(const char *absolute, path_request *request, void *context)
{
    const struct route route = route_of(absolute);
    return route.server == VOLUME ? call_volume(route, request, context) : call_route(route, request, context);
}

err_t mount_call_pair(const char *from, const char *to, path_request *request)
{
    char source_path[ABSOLUTE_BYTES], target_path[ABSOLUTE_BYTES];
    struct route source = route_of(from), target = route_of(to);
    err_t err = resolve_volume(&source, source_path);
    if (err || (err = resolve_volume(&target, target_path)))
        return err;
    return source.server == target.server ? call_route(source, request, (void *)target.path) : E_CROSS_DEVICE;
}

static err_t request_attributes(handle_t server, const char *absolute, void *context)
{
    uint8_t bytes[NAMES_ATTRIBUTES_ATTRIBUTES_MAX] = {0};
    struct file_attributes *a = context;
    err_t err = names_attributes(server, DEADLINE_NEVER, absolute, bytes, sizeof bytes, NULL);
    memcpy(a, bytes, sizeof *a);
    if (err != E_BAD_SYSCALL)
        return err;
    a->links = 1; /* the name space of a node that runs an older release */
    return names_stat(server, DEADLINE_NEVER, absolute, &a->kind, &a->mode, &a->bytes, &a->modified_ns, &a->inode);
}

err_t mount_attributes(const char *absolute, struct file_attributes *attributes_out)
{
    if (strcmp(absolute, MOUNT_DATA) == 0 && !connect_data_server()) /* listing the root must not wait */
        return request_attributes(libc_names(), absolute, attributes_out);
    err_t err = mount_call(absolute, request_attributes, attributes_out);
    if (err != E_NO_ENTRY || !leads_to_bound_file(absolute))
        return err;
    *attributes_out = (struct file_attributes){.kind = FILE_DIRECTORY, .mode = 0555, .links = 1};
    return E_OK;
}

static err_t request_readlink(handle_t server, const char *absolute, void *target)
{
    return names_readlink(server, DEADLINE_NEVER, absolute, target);
}

err_t mount_readlink(const char *absolute, char target[PATH_MAX_BYTES])
{
    return mount_call(absolute, request_readlink, target);
}

/* A server knows its own mount points, but not those of bound files and volumes. */
handle_t mount_server_of(handle_t directory)
{
    const struct handle_info given = info_of(directory), names = info_of(libc_names());
    if (binds != binds_end || (shoal_root() && (learn_volume() || volume[0])))
        return HANDLE_NONE;
    if (given.remote) /* only the server can tell whether it is its own */
        return names.remote ? libc_names() : HANDLE_NONE;
    if (!names.remote && given.serial == names.serial)
        return libc_names();
    if (shoal_root() && given.serial == info_of(shoal_root()).serial)
        return shoal_root();
    const handle_t data = connect_data_server();
    return data && given.serial == info_of(data).serial ? data : HANDLE_NONE;
}
