/* The mount table: which server has a canonical path, and by which name. The first line that fits counts.
 *
 *     a file of MOUNT_BINDS      the other file's path is looked up instead
 *     /proc, /sys                in a Linux program, its runtime
 *     /data                      the fs service of the node that the process runs on; see below for an image
 *     /net/NAME                  that node's client of the NFS mount, if there is such a mount (net.c)
 *     a site path                the same, once a server has said that the path is one (site_paths.c)
 *     /dev/shm                   that node's name space, because Memory cannot cross nodes
 *   in an image (STARTUP_ROOT):
 *     a volume's target          its source in /data or /net (volumes.c), but for the stores of jobs and images
 *     /dev, /svc                 that node's name space
 *     /shoal/lib                 that node's name space, as /lib, so that a job's ranks do not all read one node
 *     /tmp/.jobs, /shoal/PATH    the inherited name space, as /tmp/.jobs and /PATH
 *     anything else              the root
 *   otherwise:
 *     anything else              the inherited name space (STARTUP_NAMES) */
#include <abi/directory.h>
#include <abi/mounts.h>
#include <abi/saved.h>
#include <base/try.h>
#include <idl/images.h>
#include <idl/names.h>
#include <idl/process.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/volumes.h>
#include <string.h>

#include "files/files.h"
#include "lookups.h"
#include "net.h"
#include "volumes.h"

/* How long a call waits for an fs service that is starting or restarting. */
#define CONNECT_TRIES    100
#define CONNECT_PAUSE_MS 50

#define LIBRARIES "/lib" /* of the boot image */

static handle_t data_server, local_names;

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

static enum mount names_of_this_node(void)
{
    return info_of(libc_names()).remote ? LOCAL_NAMES : INHERITED_NAMES;
}

/* Shoal's own commands need these in every image. */
bool mount_is_in_store(const char *path)
{
    return IS_UNDER(path, MOUNT_DATA "/.jobs") || IS_UNDER(path, MOUNT_DATA "/.images");
}

static bool find_in_net(const char *path, struct start *s)
{
    const enum mount mount = IS_UNDER(path, NET_DIRECTORY) ? net_find(path) : UNKNOWN_MOUNT;
    if (mount != UNKNOWN_MOUNT)
        s->mount = mount;
    return mount != UNKNOWN_MOUNT;
}

static bool find_at_site(const char *path, struct start *s)
{
    char top[NET_MOUNT_PATH_BYTES];
    if (!site_path_find(path, top))
        return false;
    if (find_in_net(top, s))
        return true;
    site_path_forget(path);
    return false;
}

/* Returns whether the path could be in a volume. */
static bool look_up(const char *absolute, struct start *s)
{
    const bool in_image = shoal_root() != HANDLE_NONE;
    const char *path = s->path = mount_binds_target(absolute);
    s->mount = INHERITED_NAMES;
    s->is_bound = path != absolute;
    if (mount_is_data(path)) {
        s->mount = DATA;
        return in_image && !mount_is_in_store(path);
    }
    if (find_in_net(path, s) || find_at_site(path, s))
        return in_image && mount_is_shared(s->mount);
    if (mount_is_proc(path)) {
        s->mount = PROC;
    } else if (IS_UNDER(path, MOUNT_SHARED_MEMORY) ||
               (in_image && (IS_UNDER(path, MOUNT_DEVICES) || IS_UNDER(path, MOUNT_SERVICES)))) {
        s->mount = names_of_this_node();
    } else if (in_image && IS_UNDER(path, MOUNT_OUTSIDE)) {
        path += strlen(MOUNT_OUTSIDE);
        s->mount = mount_is_data(path) ? DATA : INHERITED_NAMES;
        if (IS_UNDER(path, LIBRARIES))
            s->mount = names_of_this_node();
        (void)find_in_net(path, s);
        s->path = *path ? path : "/";
    } else if (in_image && !IS_UNDER(path, MOUNT_JOBS)) {
        s->mount = ROOT;
    }
    return s->mount == ROOT;
}

err_t mount_top(const struct start *s, handle_t *directory_out)
{
    struct start top = {.mount = UNKNOWN_MOUNT};
    err_t err = E_OK;
    if (chroot_is_set)
        err = chroot_top(&top);
    *directory_out = top.directory;
    if (err || top.mount == s->mount)
        return err;
    if (top.directory)
        os_handle_close(top.directory);
    *directory_out = HANDLE_NONE;
    if (mount_is_shared(s->mount))
        return volumes_top(s, directory_out);
    return E_OK;
}

err_t mount_find(const char *absolute, struct start *start_out)
{
    start_out->name = absolute;
    start_out->directory = HANDLE_NONE;
    if (look_up(absolute, start_out))
        return volumes_route(start_out);
    return E_OK;
}

bool mount_is_confined(enum mount mount)
{
    return chroot_is_set || mount_binds_exist() || (mount_is_shared(mount) && volumes_exist());
}

const char *mount_inherited_path(const char *absolute)
{
    struct start s;
    look_up(absolute, &s);
    return s.mount == INHERITED_NAMES && !chroot_is_set ? s.path : NULL;
}

err_t mount_move_outside(char path[PATH_MAX_BYTES])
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

/* For a file that is not the image's. */
static err_t move_into_image(handle_t directory, char path[PATH_MAX_BYTES])
{
    struct start s;
    if (!look_up(path, &s))
        return E_OK;
    err_t err = E_UNREACHABLE;
    if (mount_is_shared(s.mount))
        err = volumes_name(directory, path);
    if (err == E_UNREACHABLE && s.mount >= NET_FIRST) /* it has the same path in an image */
        return E_OK;
    if (err != E_UNREACHABLE)
        return err;
    return mount_move_outside(path);
}

/* A site path is the same in an image. */
static bool has_site_path(handle_t directory, const char *path)
{
    return !IS_UNDER(path, NET_DIRECTORY) && !mount_is_data(path) && mount_of(directory) >= NET_FIRST;
}

err_t mount_path_of(handle_t directory, char path[PATH_MAX_BYTES])
{
    const bool is_foreign = shoal_root() && info_of(directory).serial != info_of(shoal_root()).serial;
    if (is_foreign && !has_site_path(directory, path))
        return move_into_image(directory, path);
    return E_OK;
}

bool name_is_site_path(const struct shown_name *name)
{
    return file_device_is_net(name->device) && !IS_UNDER(name->path, NET_DIRECTORY);
}

void shoal_name_as_seen(struct shown_name *name)
{
    char in_layer[IMAGES_NAME_PATH_MAX + 1];
    if (shoal_root() && IS_UNDER(name->path, LAYERS_DIRECTORY) &&
        !images_name(shoal_root(), DEADLINE_NEVER, name->path, in_layer))
        strcpy(name->path, in_layer);
    else if (shoal_root() && name->device != FILE_DEVICE_IMAGE && !name_is_site_path(name))
        (void)move_into_image(HANDLE_NONE, name->path);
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
    net_forget();
    libc_tables_forget();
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

err_t mount_image_service(handle_t *service_out)
{
    return names_open(mount_local_names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, "/svc/images", service_out, NULL,
                      NULL);
}

err_t shoal_root_enter(const char *hash)
{
    handle_t service, root;
    err_t err = mount_image_service(&service);
    if (err)
        return err == E_NO_ENTRY ? E_NO_DEVICE : err;
    err = images_mount(service, DEADLINE_NEVER, hash, mount_local_names(), &root);
    os_handle_close(service);
    if (!err)
        shoal_root_join(root);
    return err;
}

void shoal_root_join(handle_t root)
{
    libc_fd_leave_root();
    os_handle_close(shoal_root());
    os_startup_set(STARTUP_ROOT, root);
    chroot_replace(HANDLE_NONE);
    volumes_forget();
    site_paths_forget();
}

/* ---- requests ---- */

static bool is_volume(const struct start *s)
{
    return s->directory && s->name && !chroot_is_set && volumes_have_target(s->name);
}

bool mount_is_top(const struct start *s)
{
    if (s->mount == DATA && !s->directory)
        return strcmp(s->path, MOUNT_DATA) == 0 || strcmp(s->path, MOUNT_DATA "/") == 0;
    return mount_is_shared(s->mount) && (is_volume(s) || net_is_top(s));
}

/* An open directory has ended with its server, so only an absolute path waits for the next one. */
static err_t send_to_data(const struct start *s, path_request *request, void *context)
{
    for (int tries = 0; tries < CONNECT_TRIES; tries++) {
        uint32_t never_woken = 0;
        handle_t server = connect_data_server();
        if (!server && request == path_send_attributes && strcmp(s->path, MOUNT_DATA) == 0)
            return request(libc_names(), s, context); /* listing the root must not wait */
        err_t err = E_GONE;
        if (server)
            err = request(server, s, context);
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
    TRY(images_locate(shoal_root(), DEADLINE_NEVER, s->path, stored));
    return request(mount_local_names(), &(struct start){.mount = LOCAL_NAMES, .path = stored}, context);
}

err_t mount_send(const struct start *s, path_request *request, void *context)
{
    if (mount_is_shared(s->mount)) {
        if ((request == path_send_remove && is_volume(s)) ||
            (request == path_send_rename && (is_volume(s) || is_volume(s + 1))))
            return E_BUSY;
        return (s->mount == DATA ? send_to_data : net_send)(s, request, context);
    }
    if (s->mount == ROOT)
        return send_to_root(s, request, context);
    if (s->mount == OTHER_ROOT)
        return other_root_send(s, request, context);
    if (s->mount == PROC || s->mount == OPEN_FILE)
        return proc_mount_send(s, request, context);
    return request(s->mount == LOCAL_NAMES ? mount_local_names() : libc_names(), s, context);
}

static err_t find_and_send(const char *absolute, path_request *request, void *context)
{
    struct start s = {0};
    err_t err = mount_find(absolute, &s);
    if (!err)
        err = mount_send(&s, request, context);
    if (s.directory)
        os_handle_close(s.directory);
    return err;
}

err_t mount_call(const char *absolute, path_request *request, void *context)
{
    const err_t err = find_and_send(absolute, request, context);
    if (err == E_SYMLINK && site_path_learn(absolute))
        return find_and_send(absolute, request, context);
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
    if (names.remote && given.serial == info_of(mount_local_names()).serial)
        return LOCAL_NAMES;
    return net_mount_of(directory, given.serial);
}

err_t mount_check(handle_t directory)
{
    struct file_attributes unused;
    const struct start s = {.mount = mount_of(directory), .directory = directory, .path = "."};
    if (s.mount == UNKNOWN_MOUNT)
        return E_NOT_SUPPORTED;
    const err_t err = mount_send(&s, path_send_attributes, &unused);
    return err == E_SYMLINK ? E_NOT_SUPPORTED : err;
}
