/* The mount table: which server has a canonical path, and by which name. The first line that fits counts.
 *
 *     a file of MOUNT_BINDS      the other file's path is looked up instead
 *     /proc, /sys                in a Linux program, its runtime
 *     /data                      the fs service of the node that the process runs on; see below for an image
 *     /dev/shm                   that node's name space, because Memory cannot cross nodes
 *   in an image (STARTUP_ROOT):
 *     /data                      the root's volume, if it has one, but for the stores of jobs and images
 *     /dev, /svc                 that node's name space
 *     /tmp/.jobs, /shoal/PATH    the inherited name space, as /tmp/.jobs and /PATH
 *     anything else              the root
 *   otherwise:
 *     anything else              the inherited name space (STARTUP_NAMES) */
#include <abi/directory.h>
#include <abi/mounts.h>
#include <abi/saved.h>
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

static handle_t data_server, local_names;
static handle_t volume_top;            /* under libc_lock */
static char volume[VOLUME_PATH_BYTES]; /* empty: the root has none */
static bool knows_volume;

/* ---- routing ---- */

static bool mount_is_data(const char *absolute)
{
    return IS_UNDER(absolute, MOUNT_DATA);
}

bool mount_is_proc(const char *absolute)
{
    return shoal_proc_mount &&
           ((absolute[1] == 'p' && IS_UNDER(absolute, "/proc")) || (absolute[1] == 's' && IS_UNDER(absolute, "/sys")));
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

/* Returns whether the path would be in a volume. */
static bool look_up(const char *absolute, struct start *s)
{
    const bool in_image = shoal_root() != HANDLE_NONE;
    const char *path = s->path = mount_binds_target(absolute);
    s->mount = INHERITED_NAMES;
    if (mount_is_data(path)) {
        s->mount = DATA;
        return in_image && !is_in_store(path);
    }
    if (mount_is_proc(path)) {
        s->mount = PROC;
    } else if (IS_UNDER(path, MOUNT_SHARED_MEMORY) ||
               (in_image && (IS_UNDER(path, MOUNT_DEVICES) || IS_UNDER(path, MOUNT_SERVICES)))) {
        s->mount = info_of(libc_names()).remote ? LOCAL_NAMES : INHERITED_NAMES;
    } else if (in_image && IS_UNDER(path, MOUNT_OUTSIDE)) {
        path += strlen(MOUNT_OUTSIDE);
        s->mount = mount_is_data(path) ? DATA : INHERITED_NAMES;
        s->path = *path ? path : "/";
    } else if (in_image && !IS_UNDER(path, MOUNT_JOBS)) {
        s->mount = ROOT;
    }
    return false;
}

/* Another thread may drop the handle, so the caller gets a copy. */
static err_t copy_top(handle_t fresh, handle_t *directory_out)
{
    libc_lock();
    if (!volume_top)
        volume_top = fresh;
    else if (fresh)
        os_handle_close(fresh);
    const err_t err =
        volume_top ? os_handle_dup(volume_top, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, directory_out)
                   : E_GONE;
    libc_unlock();
    return err;
}

static err_t open_volume(enum mount mount, handle_t *directory_out)
{
    struct opening o = {.flags = OPEN_NAME_ONLY | OPEN_DIRECTORY};
    *directory_out = HANDLE_NONE;
    if (mount != DATA || !shoal_root())
        return E_OK;
    err_t err = learn_volume();
    if (err || !volume[0] || copy_top(HANDLE_NONE, directory_out) == E_OK)
        return err;
    err = mount_send(&(struct start){.mount = DATA, .path = volume}, path_send_open, &o);
    return err ? err : copy_top(o.handle, directory_out);
}

err_t mount_top(enum mount mount, handle_t *directory_out)
{
    struct start top = {.mount = UNKNOWN_MOUNT};
    const err_t err = chroot_is_set ? chroot_top(&top) : E_OK;
    *directory_out = top.directory;
    if (err || top.mount == mount)
        return err;
    if (top.directory)
        os_handle_close(top.directory);
    return open_volume(mount, directory_out);
}

void mount_forget_top(void)
{
    libc_lock();
    if (volume_top)
        os_handle_close(volume_top);
    volume_top = HANDLE_NONE;
    libc_unlock();
}

err_t mount_find(const char *absolute, struct start *start_out)
{
    start_out->name = absolute;
    start_out->directory = HANDLE_NONE;
    const err_t err = look_up(absolute, start_out) ? open_volume(DATA, &start_out->directory) : E_OK;
    if (start_out->directory) {
        const char *below = start_out->path + strlen(MOUNT_DATA);
        start_out->path = below[0] && below[1] ? below + 1 : ".";
    }
    return err;
}

bool mount_is_confined(enum mount mount)
{
    return chroot_is_set || mount_binds_exist() || (mount == DATA && shoal_root() && (learn_volume() || volume[0]));
}

const char *mount_inherited_path(const char *absolute)
{
    struct start s;
    look_up(absolute, &s);
    return s.mount == INHERITED_NAMES && !chroot_is_set ? s.path : NULL;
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

static err_t move_into_image(bool is_of_image, char path[PATH_MAX_BYTES])
{
    struct start s;
    if (look_up(path, &s))
        return move_to_volume(path);
    return s.mount != ROOT || is_of_image ? E_OK : move_outside(path);
}

err_t mount_path_of(handle_t directory, char path[PATH_MAX_BYTES])
{
    return shoal_root() ? move_into_image(info_of(directory).serial == info_of(shoal_root()).serial, path) : E_OK;
}

void shoal_name_as_seen(struct shown_name *name)
{
    char in_layer[IMAGES_NAME_PATH_MAX + 1];
    if (shoal_root() && IS_UNDER(name->path, LAYERS_DIRECTORY) &&
        !images_name(shoal_root(), DEADLINE_NEVER, name->path, in_layer))
        strcpy(name->path, in_layer);
    else if (shoal_root())
        (void)move_into_image(name->device == FILE_DEVICE_IMAGE, name->path);
    if (chroot_is_set)
        (void)chroot_shorten(DEADLINE_NEVER, name->path);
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
    mount_forget_top();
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
    chroot_replace(HANDLE_NONE);
    knows_volume = false;
    mount_forget_top();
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
    mount_forget_top();
    cwd_forget();
    return names_symlink(shoal_root(), DEADLINE_NEVER, folder, VOLUME_LINK);
}

/* ---- requests ---- */

/* An open directory has ended with its server, so only an absolute path waits for the next one. */
static err_t send_to_data(const struct start *s, path_request *request, void *context)
{
    for (int tries = 0; tries < CONNECT_TRIES; tries++) {
        uint32_t never_woken = 0;
        handle_t server = connect_data_server();
        if (!server && request == path_send_attributes && strcmp(s->path, MOUNT_DATA) == 0)
            return request(libc_names(), s, context); /* listing the root must not wait */
        err_t err = server ? request(server, s, context) : E_GONE;
        if (err != E_GONE || s->directory)
            return err;
        if (server && swap(&data_server, server, HANDLE_NONE))
            os_handle_close(server);
        os_futex_wait(&never_woken, 0, os_deadline_ms(CONNECT_PAUSE_MS));
    }
    return E_NO_DEVICE;
}

/* An image server of an earlier release gives only the path of a named pipe in the node's name space. */
static err_t send_to_root(const struct start *s, path_request *request, void *context)
{
    char stored[IMAGES_LOCATE_STORED_MAX + 1];
    err_t err = request(shoal_root(), s, context);
    if (err != E_NODE_BOUND || s->directory)
        return err;
    err = images_locate(shoal_root(), DEADLINE_NEVER, s->path, stored);
    return err ? err : request(mount_local_names(), &(struct start){.mount = LOCAL_NAMES, .path = stored}, context);
}

err_t mount_send(const struct start *s, path_request *request, void *context)
{
    if (s->mount == DATA)
        return send_to_data(s, request, context);
    if (s->mount == ROOT)
        return send_to_root(s, request, context);
    if (s->mount == PROC || s->mount == OPEN_FILE)
        return proc_mount_send(s, request, context);
    return request(s->mount == LOCAL_NAMES ? mount_local_names() : libc_names(), s, context);
}

err_t mount_call(const char *absolute, path_request *request, void *context)
{
    struct start s = {0};
    err_t err = mount_find(absolute, &s);
    if (!err)
        err = mount_send(&s, request, context);
    if (s.directory)
        os_handle_close(s.directory);
    return err;
}

enum mount mount_of(handle_t directory)
{
    const struct handle_info given = info_of(directory), names = info_of(libc_names());
    if (given.remote) /* only the server can tell whether it is its own */
        return names.remote ? INHERITED_NAMES : UNKNOWN_MOUNT;
    if (!names.remote && given.serial == names.serial)
        return INHERITED_NAMES;
    if (shoal_root() && given.serial == info_of(shoal_root()).serial)
        return ROOT;
    const handle_t data = connect_data_server();
    if (data && given.serial == info_of(data).serial)
        return DATA;
    return names.remote && given.serial == info_of(mount_local_names()).serial ? LOCAL_NAMES : UNKNOWN_MOUNT;
}

err_t mount_check(handle_t directory)
{
    struct file_attributes unused;
    const struct start s = {.mount = mount_of(directory), .directory = directory, .path = "."};
    return s.mount == UNKNOWN_MOUNT ? E_SYMLINK : mount_send(&s, path_send_attributes, &unused);
}
