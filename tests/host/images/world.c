#include "world.h"

#include <abi/roles.h>
#include <abi/saved.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/net.h>
#include <idl/scratch.h>
#include <os/account_site.h>
#include <os/service.h>
#include <os/startup.h>
#include <shoal/net_mounts.h>
#include <shoal/network.h>
#include <sys/stat.h>
#include <unistd.h>

uint64_t content_node_bytes = 64 << 20;
static char directory[] = "/tmp/shoal-layers-XXXXXX";
static uint8_t image[1 << 20];
static struct image_header no_settings;
static struct content content = {.index = &no_settings};

/* Tests call the handlers themselves, so only the kernel sends messages. */
static void receive_closed(void)
{
    struct message m;
    handle_t reply;
    uint64_t badge;
    CHECK(os_reply_recv(HANDLE_NONE, server_endpoint, &m, &reply, &badge, DEADLINE_POLL) == E_OK && !reply);
    object_closed(badge);
    CHECK(!object_hold(badge));
}

/* ---- the image ---- */

static err_t read_image(void *context, uint64_t position, void *to, size_t bytes)
{
    memcpy(to, image + position, bytes);
    return fault_now() ? E_IO : E_OK;
}

static void run(const char *script)
{
    CHECK_EQUAL(system(script), 0); // NOLINT(cert-env33-c): the test's own commands
}

void world_begin(const char *script)
{
    CHECK_EQUAL(os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server_endpoint), E_OK);
    endpoint_serve_inline(server_endpoint, receive_closed);
    os_startup_set(STARTUP_SYSTEM, handle_new(OBJECT_SYSTEM, NULL, NULL));
    os_startup_set(STARTUP_NAMES, handle_new(OBJECT_ENDPOINT, NULL, NULL));
    the_kernel.lacks_memory = fault_now;
    umask(022);
    CHECK(mkdtemp(directory) && chdir(directory) == 0);
    run(script);
    run("mkdir tmp && mkfs.erofs -x-1 image.erofs image >/dev/null");
    const int fd = open("image.erofs", O_RDONLY);
    content.fs = (struct erofs){.read = read_image, .bytes = (uint64_t)read(fd, image, sizeof image)};
    CHECK(close(fd) == 0 && content.fs.bytes < sizeof image && erofs_open(&content.fs) == E_OK);
}

void world_end(void)
{
    char command[100];
    CHECK_EQUAL(content.users, 0);
    os_handle_close(server_endpoint);
    CHECK_EQUAL(handles_open(), 0);
    CHECK_EQUAL(rmdir(LAYERS_DIRECTORY), 0);
    snprintf(command, sizeof command, "rm -r %s", directory);
    run(command);
}

err_t world_mount(handle_t *root_out)
{
    struct layer *l;
    content.users++;
    err_t err = layer_create(&content, handle_new(OBJECT_ENDPOINT, NULL, NULL), OWNER_USER_ROLE, &l);
    if (!err) {
        err = object_create(l, NULL, 0, root_out);
        if (err)
            layer_destroy(l);
    }
    return err;
}

err_t world_login(const char *hash, uint32_t *notices_out, handle_t *root_out)
{
    handle_t names;
    const err_t err = os_handle_dup(os_startup_handle(STARTUP_NAMES), RIGHTS_ALL, &names);
    if (err)
        return err;
    content.users++;
    snprintf(content.hash, sizeof content.hash, "%s", hash);
    return environment_enter(&content, names, OWNER_ADMIN, notices_out, root_out);
}

uint32_t world_image_users(void)
{
    return content.users;
}

void content_close(struct content *c)
{
    c->users--;
}

/* ---- the dispatcher ---- */

struct request *request_on(handle_t object)
{
    static struct worker worker;
    static struct server server = {.context = &worker};
    static struct request request = {.server = &server};
    struct handle_info info;
    CHECK(os_handle_info(object, &info) == E_OK);
    worker.object = object_hold(info.badge);
    CHECK(worker.object);
    object_release(worker.object); /* the handle still holds it */
    layer_trim(worker.object->layer);
    return &request;
}

/* ---- the network server ---- */

bool shoal_net_has_mounts(void)
{
    return false;
}

uint32_t shoal_net_table(void *text_out, uint32_t capacity)
{
    return 0;
}

err_t os_site_user(handle_t cluster, uint32_t user, struct site_user *user_out)
{
    return E_NOT_FOUND;
}

err_t shoal_network(handle_t *net_out)
{
    *net_out = handle_new(OBJECT_ENDPOINT, NULL, NULL);
    return E_OK;
}

const char *world_domains = "lab.test";

err_t net_search(handle_t service, uint64_t deadline, char *domains_out)
{
    memcpy(domains_out, world_domains, strlen(world_domains) + 1);
    return E_OK;
}

/* ---- the name space ---- */

uint32_t world_links;

static const char *here(const char *path)
{
    return path + (path[0] == '/');
}

WRAP(int, open, (const char *path, int flags, mode_t mode))
{
    return __real_open(here(path), flags, mode);
}

WRAP(int, rmdir, (const char *path))
{
    return __real_rmdir(here(path));
}

int descriptor_of(handle_t file)
{
    return (int)(intptr_t)handle_data(file);
}

static void close_descriptor(void *fd)
{
    CHECK_EQUAL(close((int)(intptr_t)fd), 0);
}

static err_t host_result(long returned)
{
    if (returned >= 0)
        return E_OK;
    return errno == EEXIST ? E_EXISTS : E_NO_ENTRY;
}

/* Makes a call to the host, unless this step fails. */
#define STEP(call) (fault_now() ? E_FULL : host_result(call))

err_t names_open(handle_t names, uint64_t deadline, uint32_t flags, uint32_t mode, const char *path, handle_t *file_out,
                 uint32_t *kind_out, uint64_t *bytes_out)
{
    const int how = O_RDWR | (flags & OPEN_CREATE ? O_CREAT | O_EXCL : 0) | (flags & OPEN_TRUNCATE ? O_TRUNC : 0);
    int fd = -1;
    const err_t err = STEP(fd = open(path, (flags & OPEN_DIRECTORY ? O_RDONLY : how) | O_NOFOLLOW, 0644));
    if (!err)
        *file_out = handle_new(OBJECT_ENDPOINT, (void *)(intptr_t)fd, close_descriptor);
    if (kind_out)
        *kind_out = FILE_REGULAR;
    return err;
}

err_t names_attributes(handle_t names, uint64_t deadline, const char *path, void *to, uint32_t room,
                       uint32_t *bytes_out)
{
    struct stat s = {0};
    const err_t err = STEP(lstat(here(path), &s));
    const uint32_t plain = S_ISDIR(s.st_mode) ? FILE_DIRECTORY : FILE_REGULAR;
    const struct file_attributes a = {.kind = S_ISLNK(s.st_mode) ? FILE_SYMLINK : plain,
                                      .device = FILE_DEVICE_MEMORY,
                                      .inode = s.st_ino,
                                      .modified_ns = (uint64_t)s.st_mtime,
                                      .changed_ns = (uint64_t)s.st_ctime,
                                      .bytes = (uint64_t)s.st_size};
    memcpy(to, &a, sizeof a);
    return err;
}

err_t names_readlink(handle_t names, uint64_t deadline, const char *path, char *target_out)
{
    return STEP(readlink(here(path), memset(target_out, 0, LAYER_PATH_BYTES), LAYER_PATH_BYTES - 1));
}

/* One name for each call. */
err_t file_readdir(handle_t file, uint64_t deadline, uint64_t position, uint64_t *next_out, void *to, uint32_t capacity,
                   uint32_t *bytes_out)
{
    DIR *names = fdopendir(openat(descriptor_of(file), ".", O_RDONLY));
    const struct dirent *found = NULL;
    CHECK(names);
    for (*next_out = 0; *next_out <= position; ++*next_out)
        found = readdir(names);
    *bytes_out = 0;
    if (found) {
        const uint32_t head[2] = {0, (uint32_t)strlen(found->d_name)};
        memcpy(mempcpy(to, head, sizeof head), found->d_name, head[1]);
        *bytes_out = sizeof head + ((head[1] + 3) & ~3u);
    }
    return host_result(closedir(names));
}

err_t file_read(handle_t file, uint64_t deadline, uint64_t offset, uint32_t count, void *to, uint32_t room,
                uint32_t *bytes_out)
{
    return STEP(*bytes_out = (uint32_t)pread(descriptor_of(file), to, count, (off_t)offset));
}

/* A write may be short. */
err_t file_write(handle_t file, uint64_t deadline, uint64_t offset, const void *data, uint32_t bytes,
                 uint32_t *done_out)
{
    *done_out = bytes < 3000 ? bytes : 3000;
    return STEP(pwrite(descriptor_of(file), data, *done_out, (off_t)offset));
}

// clang-format off
err_t names_mkdir(handle_t names, uint64_t deadline, uint32_t mode, const char *path) { return STEP(mkdir(here(path), mode)); }
err_t names_link(handle_t names, uint64_t deadline, const char *from, const char *to) { world_links++; return STEP(linkat(AT_FDCWD, here(from), AT_FDCWD, here(to), 0)); }
err_t names_rename(handle_t names, uint64_t deadline, const char *from, const char *to) { return STEP(rename(here(from), here(to))); }
err_t file_truncate(handle_t file, uint64_t deadline, uint64_t bytes) { return host_result(ftruncate(descriptor_of(file), (off_t)bytes)); }
err_t names_symlink(handle_t names, uint64_t deadline, const char *target, const char *path) { return STEP(symlink(target, here(path))); }
err_t names_unlink(handle_t names, uint64_t deadline, uint32_t is_directory, const char *path) { return host_result(unlinkat(AT_FDCWD, here(path), is_directory ? AT_REMOVEDIR : 0)); } /* needs no memory */
err_t names_change(handle_t names, uint64_t deadline, uint32_t which, uint32_t mode, uint32_t user, uint32_t group, uint64_t accessed_ns, uint64_t modified_ns, const char *path) { return STEP(0); }

/* Only guests test these. */
err_t inotify_attach(handle_t names, uint64_t deadline, uint32_t mask, uint32_t wanted, uint64_t space, uint64_t id, handle_t queue, uint32_t *watch_out) { abort(); }
err_t inotify_label(handle_t names, uint64_t deadline, uint64_t space, uint64_t directory, uint64_t original, const char *name, const char *path, uint64_t *id_out) { abort(); }
err_t inotify_report(handle_t names, uint64_t deadline, const void *event, uint32_t bytes) { abort(); }
err_t names_mknod(handle_t names, uint64_t deadline, uint32_t kind, uint32_t mode, const char *path, handle_t endpoint) { abort(); }
err_t scratch_area(handle_t names, uint64_t deadline, uint64_t limit_bytes, uint64_t reserved_bytes, bool is_layer, const char *path) { return E_OK; }
err_t scratch_lasting(handle_t names, uint64_t deadline, const char *path) { return E_OK; }
err_t names_space(handle_t names, uint64_t deadline, const char *path, uint64_t *bytes, uint64_t *free_bytes, uint64_t *files, uint64_t *free_files, bool *read_only) { abort(); }
err_t file_xattr(handle_t file, uint64_t deadline, uint32_t action, const void *argument, uint32_t bytes, void *answer, uint32_t room, uint32_t *bytes_out) { abort(); }
err_t file_attributes(handle_t file, uint64_t deadline, void *to, uint32_t room, uint32_t *bytes_out) { abort(); }
err_t file_lock(handle_t file, uint64_t deadline, uint32_t type, bool wait, uint64_t owner, uint64_t first, uint64_t last) { abort(); }
err_t file_lock_test(handle_t file, uint64_t deadline, uint32_t type, uint64_t owner, uint64_t first, uint64_t last, uint32_t *type_out, uint64_t *owner_out, uint64_t *first_out, uint64_t *last_out) { abort(); }
err_t file_change(handle_t file, uint64_t deadline, uint32_t which, uint32_t mode, uint32_t user, uint32_t group, uint64_t accessed_ns, uint64_t modified_ns) { abort(); }
err_t directory_link_file(handle_t names, uint64_t deadline, const char *path, handle_t file, handle_t directory) { abort(); }
err_t content_memory(struct content *c, uint64_t inode, const struct erofs_data *data, handle_t *memory_out) { abort(); }
err_t content_grant(const struct content *c, handle_t reply) { return E_OK; }
void content_add_known(struct content *c, uint32_t user, const struct lookup_entry *entry) { abort(); }
uint64_t content_lend_table(struct content *c, uint32_t user, handle_t reply, uint64_t *buckets_out) { abort(); }
void content_recall(const struct content *c) {}
err_t lent_write(handle_t reply, uint64_t offset, const void *from, uint64_t bytes) { abort(); }

void os_mutex_lock(struct os_mutex *m) { CHECK(!m->state++); }
void os_mutex_unlock(struct os_mutex *m) { CHECK(m->state--); }
// clang-format on
