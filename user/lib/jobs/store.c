/* The inputs of jobs, and operations on the files under /data/.jobs. */
#include <abi/roles.h>
#include <base/sha256.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <jobs/store.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define INPUTS      STORE_ROOT "/blobs"
#define INPUTS_MODE 0711 /* whoever knows the hash of an input can have it delivered to a job */
#define BLOCK_BYTES 65536u

/* A submitter may create the first two levels, and its umask must not lock the other users out. An account may
 * not change their modes. */
static bool make_directory(const char *path)
{
    const bool is_inputs = strcmp(path, INPUTS) == 0;
    const mode_t mode = is_inputs ? INPUTS_MODE : 0755;
    if (mkdir(path, mode) != 0)
        return errno == EEXIST;
    return (!is_inputs && strcmp(path, STORE_ROOT) != 0) || chmod(path, mode) == 0 || errno == EPERM;
}

static int create(char *path, int flags, mode_t mode)
{
    int fd = open(path, O_WRONLY | O_CREAT | flags, mode);
    if (fd >= 0 || errno != ENOENT)
        return fd;
    for (char *slash = path + strlen(STORE_MOUNT);;) {
        slash = strchr(slash + 1, '/');
        if (!slash)
            break;
        *slash = 0;
        bool failed = !make_directory(path);
        *slash = '/';
        if (failed)
            return -1;
    }
    return open(path, O_WRONLY | O_CREAT | flags, mode);
}

/* Files and directories stay the admin's, so that nobody else can change what a job server will read or write. */
int store_restrict(int fd, uint32_t reader)
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return errno;
    gid_t group = user_is_account(reader) ? reader : OWNER_USER_ROLE;
    if (status.st_gid == group || geteuid() != OWNER_ADMIN)
        return 0;
    return fchown(fd, OWNER_ADMIN, group) == 0 ? 0 : errno;
}

int store_create(char *path, int flags, uint32_t reader)
{
    int fd = create(path, flags, reader == STORE_ANYONE ? 0644 : 0640);
    int error = 0;
    if (fd >= 0 && reader != STORE_ANYONE)
        error = store_restrict(fd, reader);
    if (!error)
        return fd;
    close(fd);
    errno = error;
    return -1;
}

int store_write_all(int fd, const void *from, size_t count)
{
    const char *bytes = from;
    for (ssize_t written; count; bytes += written, count -= (size_t)written) {
        written = write(fd, bytes, count);
        if (written <= 0)
            return written ? errno : ENOSPC;
    }
    return 0;
}

/* Hashes a file, and copies it to `out` unless that is negative. */
static int read_through(const char *path, int out, char hash_out[SCHED_HASH_CHARS + 1])
{
    struct sha256 state;
    uint8_t digest[SHA256_BYTES];
    int in = open(path, O_RDONLY);
    if (in < 0)
        return errno;
    char *block = malloc(BLOCK_BYTES);
    int error = block ? 0 : ENOMEM;
    sha256_begin(&state);
    while (!error) {
        const ssize_t count = read(in, block, BLOCK_BYTES);
        if (count == 0)
            break;
        if (count < 0)
            error = errno;
        else if (out >= 0)
            error = store_write_all(out, block, (size_t)count);
        if (!error)
            sha256_add(&state, block, (size_t)count);
    }
    free(block);
    close(in);
    sha256_end(&state, digest);
    for (size_t i = 0; i < SHA256_BYTES; i++)
        snprintf(hash_out + 2 * i, 3, "%02x", digest[i]);
    return error;
}

int store_hash_file(const char *path, char hash_out[SCHED_HASH_CHARS + 1])
{
    return read_through(path, -1, hash_out);
}

static int copy_checked(const char *path, int out, const char *hash)
{
    char actual[SCHED_HASH_CHARS + 1] = "";
    int error = read_through(path, out, actual);
    if (error)
        return error;
    return memcmp(actual, hash, SCHED_HASH_CHARS) == 0 ? 0 : EBADMSG;
}

void store_input_path(const char *hash, char path_out[STORE_PATH_MAX])
{
    snprintf(path_out, STORE_PATH_MAX, INPUTS "/%.64s", hash);
}

/* The owner of a copy can change it, so a submitter relies only on its own or an admin's. If another has taken the name
 * HASH, it uses HASH.USER, or else HASH.TOKEN. Returns 0 if that copy exists, and ENOENT if it is to be stored. */
static int choose_copy(const char *hash, uint32_t user, uint64_t token, char path_out[STORE_PATH_MAX])
{
    const uint64_t suffixes[] = {user, token};
    struct stat status;
    store_input_path(hash, path_out);
    size_t length = strlen(path_out);
    for (size_t tried = 0; stat(path_out, &status) == 0; tried++) {
        if (status.st_uid == user || status.st_uid == OWNER_ADMIN)
            return 0;
        if (tried == sizeof suffixes / sizeof suffixes[0])
            return EEXIST;
        snprintf(path_out + length, STORE_PATH_MAX - length, ".%llu", (unsigned long long)suffixes[tried]);
    }
    return errno;
}

int store_put_input(const char *hash, const char *path, uint32_t user, uint64_t token)
{
    char stored[STORE_PATH_MAX], partial[STORE_PATH_MAX];
    int found = choose_copy(hash, user, token, stored);
    if (found != ENOENT)
        return found;
    snprintf(partial, sizeof partial, INPUTS "/partial-%llx", (unsigned long long)token);
    int out = create(partial, O_TRUNC, 0600);
    if (out < 0)
        return errno;
    int error = copy_checked(path, out, hash);
    if (close(out) != 0 && !error)
        error = errno;
    if (!error && rename(partial, stored) != 0)
        error = errno;
    if (error)
        unlink(partial);
    return error;
}

struct fetch {
    const char *hash;
    int out, error;
};

/* Ends the search with EEXIST. */
static int fetch_copy(const char *stored, void *context)
{
    struct fetch *f = context;
    if (strncmp(strrchr(stored, '/') + 1, f->hash, SCHED_HASH_CHARS) != 0)
        return 0;
    bool is_empty = lseek(f->out, 0, SEEK_CUR) == 0 || (ftruncate(f->out, 0) == 0 && lseek(f->out, 0, SEEK_SET) == 0);
    if (is_empty)
        f->error = copy_checked(stored, f->out, f->hash);
    else
        f->error = errno;
    return f->error ? 0 : EEXIST;
}

int store_get_input(const char *hash, int out)
{
    char stored[STORE_PATH_MAX];
    struct fetch f = {hash, out, 0};
    store_input_path(hash, stored);
    (void)fetch_copy(stored, &f);
    if (f.error == ENOENT || f.error == EBADMSG)
        (void)store_each_entry(INPUTS, fetch_copy, &f);
    return f.error;
}

int store_each_entry(const char *directory, int (*visit)(const char *path, void *context), void *context)
{
    DIR *entries = opendir(directory);
    if (!entries)
        return errno == ENOENT ? 0 : errno;
    char *path = malloc(STORE_PATH_MAX);
    int error = path ? 0 : ENOMEM;
    while (!error) {
        errno = 0;
        const struct dirent *entry = readdir(entries);
        if (!entry) {
            error = errno;
            break;
        }
        if (snprintf(path, STORE_PATH_MAX, "%s/%s", directory, entry->d_name) >= (int)STORE_PATH_MAX)
            error = ENAMETOOLONG;
        else if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            error = visit(path, context);
    }
    free(path);
    closedir(entries);
    return error;
}

static int remove_entry(const char *path, void *context)
{
    if (unlink(path) == 0 || errno == ENOENT)
        return 0;
    if (errno != EISDIR && errno != EPERM)
        return errno;
    if (rmdir(path) == 0) /* first, because a task's working directory lists files of /tmp, which must stay */
        return 0;
    int error = store_each_entry(path, remove_entry, NULL);
    if (error)
        return error;
    return rmdir(path) == 0 ? 0 : errno;
}

int store_remove_tree(const char *path)
{
    return remove_entry(path, NULL);
}

/* Every request names its file by a whole path, so nobody else can put a link into a tree that they cannot enter. */
int store_remove_users_tree(const char *path)
{
    if (rmdir(path) == 0 || errno == ENOENT)
        return 0;
    return chown(path, OWNER_ADMIN, OWNER_ADMIN) == 0 && chmod(path, 0700) == 0 ? store_remove_tree(path) : errno;
}

struct sweep {
    bool (*is_used)(const char *path, void *context);
    void *context;
};

static int sweep_entry(const char *path, void *context)
{
    const struct sweep *sweep = context;
    return sweep->is_used(path, sweep->context) ? 0 : store_remove_tree(path);
}

int store_sweep(const char *directory, bool (*is_used)(const char *path, void *context), void *context)
{
    return store_each_entry(directory, sweep_entry, &(struct sweep){is_used, context});
}

int store_sweep_inputs(bool (*is_used)(const char *path, void *context), void *context)
{
    struct stat status;
    if (stat(INPUTS, &status) == 0 && (status.st_mode & 0777) != INPUTS_MODE) /* of release 0.2 */
        (void)chmod(INPUTS, INPUTS_MODE);
    return store_sweep(INPUTS, is_used, context);
}
