/* The process server and the libraries of one node. */
#include "access.h"
#include "accounts/accounts.h"
#include "credentials/self_service.h"
#include "lease.h"
#include "world.h"

#include <base/levels.h>
#include <base/try.h>
#include <cli/home.h>
#include <errno.h>
#include <idl/control.h>
#include <idl/file.h>
#include <idl/socket.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FIRST_DESCRIPTOR = 100 };

struct world *world;
static handle_t own_cluster;
static pid_t child;

static struct sys_result control(handle_t h, uint32_t op, uint64_t a, uint64_t b)
{
    CHECK_EQUAL(op, OP_SYSTEM_INFO);
    ((struct system_info *)a)->usable_bytes = world->memory_bytes;
    return (struct sys_result){E_OK, 0};
}

static void boot(void)
{
    world = mmap(NULL, sizeof *world, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(world != MAP_FAILED);
    the_kernel.control = control;
    the_kernel.lacks_memory = fault_now;
    own_cluster = handle_new(OBJECT_ENDPOINT, (void *)ADMIN_CLUSTER, NULL);
    os_startup_set(STARTUP_CLUSTER, own_cluster);
    os_startup_set(STARTUP_USER_CLUSTER, handle_new(OBJECT_ENDPOINT, (void *)USER_CLUSTER, NULL));
    os_startup_set(STARTUP_SUPERVISOR, handle_new(OBJECT_ENDPOINT, NULL, NULL));
    os_startup_set(STARTUP_SYSTEM, handle_new(OBJECT_SYSTEM, NULL, NULL));
}

void world_reset(void)
{
    if (!world)
        boot();
    the_kernel.now_ns += 1ull << 48; /* whatever the server has cached is out of date */
    *world = (struct world){
        .request_gap_ns = 3000000000, .memory_bytes = 1ull << 30, .level = TABLES_LEVEL_NOW, .date_s = 1800000000};
    /* printf configured | sha256sum */
    setenv("api_token_sha256", "20158224750041d653cd8c737d64c2fdce258d4280c9bf2a49fa1db0a7f9f3ac", 1);
    signal(SIGPIPE, SIG_IGN);
}

/* ---- handles ---- */

static err_t new_handle(uintptr_t identity, void (*closed)(void *), handle_t *out)
{
    if (fault_now())
        return E_NO_MEMORY;
    *out = handle_new(OBJECT_ENDPOINT, (void *)identity, closed);
    return E_OK;
}

uint32_t identity_of(handle_t cluster)
{
    return cluster ? (uint32_t)(uintptr_t)handle_data(cluster) : 0;
}

/* A worker that a sanitizer or an assertion has ended fails the test. */
static void end_child(void *unused)
{
    int status;
    if (!child)
        return;
    CHECK(kill(child, SIGKILL) == 0 && waitpid(child, &status, 0) == child);
    CHECK(status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL));
    child = 0;
}

err_t shoal_cluster_narrow(handle_t cluster, uint64_t deadline, uint32_t classes, const char *prefix,
                           handle_t *narrowed_out)
{
    CHECK(identity_of(cluster) == ADMIN_CLUSTER && !(classes & (CLUSTER_MAY_ADMIN | CLUSTER_MAY_KEY)));
    return new_handle(cluster_account(classes), NULL, narrowed_out);
}

err_t lease_find(const char *id, uint64_t deadline, handle_t *endpoint_out)
{
    if (strcmp(id, "known") != 0)
        return E_NOT_FOUND;
    return new_handle(0, NULL, endpoint_out);
}

err_t broker_call(handle_t authority, const struct self_request *request, struct self_answer *answer_out)
{
    self_service_answer(os_startup_handle(STARTUP_CLUSTER), identity_of(authority), request, answer_out);
    return E_OK;
}

WRAP(time_t, time, (time_t *unused))
{
    return world->date_s;
}

/* ---- processes ---- */

err_t os_spawn_role(struct spawn *s, bool user)
{
    world->spawned.as_user = user;
    TRY(new_handle(0, NULL, &s->service));
    return new_handle(0, NULL, &s->handles[STARTUP_NAMES]);
}

static _Noreturn void run_child(const struct spawn *s, handle_t cluster)
{
    for (int fd = 0; fd < 3; fd++)
        if (s->handles[STARTUP_STDIN + fd])
            dup2((int)s->handles[STARTUP_STDIN + fd] - FIRST_DESCRIPTOR, fd);
    closefrom(3);
    own_cluster = cluster;
    if (strcmp(s->path, ACCESS_PROGRAM) != 0)
        _exit(execv(s->path, s->arguments));
    request_main(0, NULL);
    _exit(0);
}

err_t os_spawn(const struct spawn *s, struct spawned *spawned_out)
{
    if (new_handle(0, end_child, &spawned_out->control))
        return E_NO_MEMORY;
    const handle_t cluster = s->handles[STARTUP_CLUSTER] || s->no_cluster ? s->handles[STARTUP_CLUSTER] : own_cluster;
    world->spawned.cluster = identity_of(cluster);
    world->spawned.system_rights = s->handles[STARTUP_SYSTEM] ? handle_rights(s->handles[STARTUP_SYSTEM]) : 0;
    world->spawned.supervisor = s->handles[STARTUP_SUPERVISOR];
    CHECK(!child);
    child = fork();
    CHECK(child >= 0);
    if (!child)
        run_child(s, cluster);
    return E_OK;
}

err_t control_wait(handle_t service, uint64_t deadline, uint32_t *cause_out, uint32_t *code_out, uint64_t *detail_out)
{
    int status;
    CHECK(waitpid(child, &status, 0) == child && WIFEXITED(status));
    *code_out = WEXITSTATUS(status);
    child = 0;
    return E_OK;
}

// clang-format off
err_t account_close(struct control *c, const char *name, uint32_t id) { return E_OK; }
handle_t shoal_cluster(void) { return own_cluster; }
handle_t shoal_fd_handle(int fd) { return fd < 0 ? HANDLE_NONE : (handle_t)fd + FIRST_DESCRIPTOR; }
void os_spawn_fd(struct spawn *s, uint32_t fd, handle_t file) { s->handles[STARTUP_STDIN + fd] = file; }
uint32_t os_spawn_status(const struct spawn_end *end) { return end->code; }
err_t socket_option(handle_t socket, uint64_t deadline, uint32_t option, uint32_t value) { return E_OK; }
err_t socket_names(handle_t socket, uint64_t deadline, uint32_t *own, uint32_t *own_port, uint32_t *peer, uint32_t *peer_port) { *peer = world->peer; return E_OK; }
err_t file_poll(handle_t file, uint64_t deadline, uint32_t events, uint64_t bits, handle_t notification, uint32_t *ready) { return E_OK; }

/* ---- libssh: a key is its text ---- */

int ssh_init(void) { return SSH_OK; }
int ssh_pki_import_pubkey_base64(const char *text, enum ssh_keytypes_e type, ssh_key *key) { *key = (ssh_key)strdup(text); return *key ? SSH_OK : SSH_ERROR; }
void ssh_key_free(ssh_key key) { free(key); }
void ssh_clean_pubkey_hash(unsigned char **hash) { free(*hash); }
char *ssh_get_fingerprint_hash(enum ssh_publickey_hash_type type, unsigned char *hash, size_t bytes) { return strndup((char *)hash, bytes); }
// clang-format on

enum ssh_keytypes_e ssh_key_type_from_name(const char *name)
{
    if (strcmp(name, "ssh-rsa") == 0)
        return SSH_KEYTYPE_RSA;
    return strcmp(name, "ssh-ed25519") == 0 ? SSH_KEYTYPE_ED25519 : SSH_KEYTYPE_UNKNOWN;
}

int ssh_get_publickey_hash(ssh_key key, enum ssh_publickey_hash_type type, unsigned char **hash, size_t *bytes)
{
    *bytes = 32;
    *hash = calloc(1, *bytes);
    return *hash && strncpy((char *)*hash, (char *)key, *bytes) ? SSH_OK : SSH_ERROR;
}

/* ---- the host's files. Home directories always exist, and belong to the admin. ---- */

static bool is_home(const char *path)
{
    return strncmp(path, ACCOUNT_HOMES, strlen(ACCOUNT_HOMES)) == 0;
}

WRAP(int, mkdir, (const char *path, mode_t mode))
{
    if (fault_now())
        return -1;
    return is_home(path) ? 0 : __real_mkdir(path, mode);
}

WRAP(int, lstat, (const char *path, struct stat *status))
{
    *status = (struct stat){.st_mode = S_IFDIR, .st_uid = OWNER_ADMIN};
    if (fault_now())
        return -1;
    if (world->absent_home && strcmp(path, world->absent_home) == 0) {
        errno = ENOENT;
        return -1;
    }
    return is_home(path) ? 0 : __real_lstat(path, status);
}

WRAP(int, rename, (const char *from, const char *to))
{
    return is_home(from) ? -fault_now() : __real_rename(from, to);
}

WRAP(int, symlink, (const char *target, const char *path))
{
    return is_home(path) ? -fault_now() : __real_symlink(target, path);
}

WRAP(int, chown, (const char *path, uid_t user, gid_t group))
{
    CHECK(is_home(path) && user_is_account(user));
    return fault_now() ? -1 : 0;
}

WRAP(int, flock, (int fd, int operation))
{
    const int result = fault_now() ? -1 : __real_flock(fd, operation);
    if (result != 0 && errno == EWOULDBLOCK) {
        the_kernel.now_ns += 1000000000;
        world->lock_wait_s++;
    }
    return result;
}

FAULTY(FILE *, fopencookie, NULL, (void *cookie, const char *mode, cookie_io_functions_t io), (cookie, mode, io))
FAULTY(int, pipe, -1, (int ends[2]), (ends))
FAULTY(int, fsync, -1, (int fd), (fd))
FAULTY(char *, realpath, NULL, (const char *path, char *to), (path, to))

static int answer_change(int result)
{
    if (result != 0 || !world->loses_file_answers)
        return result;
    errno = EIO;
    return -1;
}

WRAP(int, renameat2, (int from_at, const char *from, int to_at, const char *to, unsigned flags))
{
    return fault_now() ? -1 : answer_change(__real_renameat2(from_at, from, to_at, to, flags));
}

WRAP(int, chmod, (const char *path, mode_t mode))
{
    return answer_change(__real_chmod(path, mode));
}

WRAP(int, unlink, (const char *path))
{
    return answer_change(__real_unlink(path));
}

const char *admin_home_choose(bool waits, char notice_out[ADMIN_HOME_NOTICE_BYTES])
{
    notice_out[0] = 0;
    return "/tmp";
}
