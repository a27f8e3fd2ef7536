#include <images/store.h>

#include <abi/roles.h>
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARTIAL  ".partial-"
#define PIN      ".pin-"
#define LOCK     IMAGE_STORE "/.lock"
#define NEW_NAME IMAGE_STORE "/.name"

bool image_name_is_valid(const char *name)
{
    size_t length = 0;
    while (isalnum((unsigned char)name[length]) || (length && name[length] && strchr("._:-", name[length])))
        length++;
    return length && length <= IMAGE_NAME_MAX && !name[length] && strcmp(name, IMAGE_NONE) != 0;
}

bool image_is_hash(const char *text)
{
    return strspn(text, "0123456789abcdef") == IMAGE_HASH_CHARS && !text[IMAGE_HASH_CHARS];
}

void image_path(const char *name_or_hash, char path_out[IMAGE_PATH_MAX])
{
    snprintf(path_out, IMAGE_PATH_MAX, IMAGE_STORE "/%.64s", name_or_hash);
}

const char *image_store_error(int error)
{
    switch (error) {
    case ENOENT:
        return "no such image; `image list` shows them";
    case EPERM:
        return "only the admin role may be able to change " IMAGE_STORE " and its files";
    case EACCES:
        return "permission denied: this needs the admin role";
    case ENOSPC:
        return "/data is full";
    case EIO:
    case ENXIO:
        return "/data is unavailable; see `fs status`";
    default:
        return strerror(error);
    }
}

static bool is_unprivileged(uint32_t id)
{
    return id == OWNER_USER_ROLE || user_is_account(id);
}

static int check_file(const char *path, mode_t kind, struct stat *status)
{
    if (lstat(path, status) != 0)
        return errno;
    const bool is_exposed = is_unprivileged(status->st_uid) || status->st_mode & S_IWOTH ||
                            (is_unprivileged(status->st_gid) && status->st_mode & S_IWGRP);
    return (status->st_mode & S_IFMT) == kind && !is_exposed ? 0 : EPERM;
}

int image_store_check(void)
{
    struct stat status;
    return check_file(IMAGE_STORE, S_IFDIR, &status);
}

int image_check(const char *hash, bool by_user)
{
    char path[IMAGE_PATH_MAX];
    struct stat status;
    int error = image_is_hash(hash) ? image_store_check() : ENOENT;
    image_path(hash, path);
    if (error || (error = check_file(path, S_IFREG, &status)))
        return error;
    return !by_user || status.st_mode & S_IROTH ? 0 : EACCES;
}

static int read_name(const char *name, image_hash hash_out)
{
    char path[IMAGE_PATH_MAX];
    image_path(name, path);
    ssize_t length = readlink(path, hash_out, sizeof(image_hash));
    if (length != IMAGE_HASH_CHARS)
        return length < 0 && errno != EINVAL ? errno : ENOENT;
    hash_out[length] = 0;
    return image_is_hash(hash_out) ? 0 : ENOENT;
}

/* ---- listing ---- */

/* A missing store has no entries. */
static int each_entry(int (*visit)(const char *entry, void *context), void *context)
{
    DIR *entries = opendir(IMAGE_STORE);
    if (!entries)
        return errno == ENOENT ? 0 : errno;
    int error = 0;
    for (const struct dirent *entry; !error && (errno = 0, entry = readdir(entries));)
        error = visit(entry->d_name, context);
    error = error ? error : errno;
    closedir(entries);
    return error;
}

struct listing {
    int (*visit)(const char *name, const char *hash, void *context);
    void *context;
};

static int list_entry(const char *entry, void *context)
{
    const struct listing *listing = context;
    image_hash hash;
    if (image_is_hash(entry))
        return listing->visit(NULL, entry, listing->context);
    int error = image_name_is_valid(entry) ? read_name(entry, hash) : ENOENT;
    return error == ENOENT ? 0 : error ? error : listing->visit(entry, hash, listing->context);
}

int image_each(int (*visit)(const char *name, const char *hash, void *context), void *context)
{
    return each_entry(list_entry, &(struct listing){visit, context});
}

/* ---- resolving ---- */

struct completion {
    const char *start;
    char *hash;
    uint32_t matches;
};

static int complete_hash(const char *entry, void *context)
{
    struct completion *c = context;
    if (image_is_hash(entry) && strncmp(entry, c->start, strlen(c->start)) == 0 && !c->matches++)
        strcpy(c->hash, entry);
    return 0;
}

int image_resolve(const char *name, image_hash hash_out)
{
    char path[IMAGE_PATH_MAX];
    struct completion completion = {name, hash_out, 0};
    int error = image_store_check();
    if (error)
        return error;
    if (image_is_hash(name)) {
        image_path(strcpy(hash_out, name), path);
        return access(path, F_OK) == 0 ? 0 : errno;
    }
    error = image_name_is_valid(name) ? read_name(name, hash_out) : ENOENT;
    if (error != ENOENT || strlen(name) < IMAGE_SHORT_CHARS)
        return error;
    error = each_entry(complete_hash, &completion);
    return error ? error : completion.matches == 1 ? 0 : ENOENT;
}

/* ---- pinning ---- */

static int close_failed(int fd)
{
    int error = errno;
    close(fd);
    errno = error;
    return -1;
}

static void pin_path(const char *hash, char path_out[IMAGE_PATH_MAX])
{
    snprintf(path_out, IMAGE_PATH_MAX, IMAGE_STORE "/" PIN "%.32s", hash);
}

int image_pin(const char *hash)
{
    char path[IMAGE_PATH_MAX];
    pin_path(hash, path);
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 || flock(fd, LOCK_SH) == 0 ? fd : close_failed(fd);
}

/* Only an admin can open it, so no user can hold up a mount or a sweep. */
static int create_pin(const char *hash)
{
    char path[IMAGE_PATH_MAX];
    pin_path(hash, path);
    int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    return fd < 0 ? -1 : close(fd);
}

/* ---- changing ---- */

/* Closing the descriptor unlocks. -1 with errno. */
static int lock_store(void)
{
    int fd = open(LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    return fd < 0 || flock(fd, LOCK_EX) == 0 ? fd : close_failed(fd);
}

int image_partial_create(char path_out[IMAGE_PATH_MAX])
{
    mode_t mask = umask(022);
    int error = mkdir(IMAGE_STORE, 0755) == 0 || errno == EEXIST ? image_store_check() : errno;
    umask(mask);
    if ((errno = error))
        return -1;
    int lock = lock_store();
    if (lock < 0)
        return -1;
    image_path(PARTIAL "XXXXXX", path_out);
    int fd = mkstemp(path_out);
    if (fd >= 0 && (flock(fd, LOCK_EX) != 0 || fchmod(fd, 0444) != 0))
        fd = close_failed(fd);
    close_failed(lock);
    return fd;
}

int image_publish(const char *partial, const char *hash, const char *name)
{
    char content[IMAGE_PATH_MAX], link[IMAGE_PATH_MAX];
    int lock = lock_store();
    if (lock < 0)
        return errno;
    image_path(hash, content);
    image_path(name, link);
    (void)unlink(NEW_NAME);
    int error =
        create_pin(hash) || symlink(hash, NEW_NAME) || rename(partial, content) || rename(NEW_NAME, link) ? errno : 0;
    close(lock);
    return error;
}

struct sweep {
    bool (*is_used)(const char *hash, void *context);
    void *context;
    image_hash *named;
    size_t named_count;
};

static int note_name(const char *name, const char *hash, void *context)
{
    struct sweep *s = context;
    if (!name)
        return 0;
    image_hash *more = realloc(s->named, (s->named_count + 1) * sizeof *more);
    if (!more)
        return ENOMEM;
    s->named = more;
    strcpy(more[s->named_count++], hash);
    return 0;
}

static bool has_name(const struct sweep *s, const char *hash)
{
    for (size_t i = 0; i < s->named_count; i++)
        if (strcmp(s->named[i], hash) == 0)
            return true;
    return false;
}

static bool is_abandoned(const char *partial)
{
    int fd = open(partial, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool unlocked = flock(fd, LOCK_EX | LOCK_NB) == 0;
    close(fd);
    return unlocked;
}

static int remove_file(const char *path)
{
    return unlink(path) == 0 || errno == ENOENT ? 0 : errno;
}

static int sweep_image(const struct sweep *s, const char *hash, const char *path)
{
    char pin[IMAGE_PATH_MAX];
    pin_path(hash, pin);
    int fd = open(pin, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    int error = fd < 0 ? (errno == ENOENT ? 0 : errno) : flock(fd, LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
    const bool is_used = s->is_used(hash, s->context); /* also if it is pinned, for the caller's report */
    if (!error && !is_used && !(error = remove_file(path)))
        error = remove_file(pin);
    if (fd >= 0)
        close(fd);
    return error == EWOULDBLOCK ? 0 : error;
}

static int sweep_entry(const char *entry, void *context)
{
    char path[IMAGE_PATH_MAX];
    image_path(entry, path);
    if (strncmp(entry, PARTIAL, strlen(PARTIAL)) == 0)
        return is_abandoned(path) ? remove_file(path) : 0;
    return image_is_hash(entry) && !has_name(context, entry) ? sweep_image(context, entry, path) : 0;
}

int image_sweep(bool (*is_used)(const char *hash, void *context), void *context)
{
    struct sweep s = {is_used, context, NULL, 0};
    int error = image_store_check();
    if (error)
        return error == ENOENT ? 0 : error;
    int lock = lock_store();
    if (lock < 0)
        return errno;
    error = image_each(note_name, &s);
    if (!error)
        error = each_entry(sweep_entry, &s);
    free(s.named);
    close(lock);
    return error;
}
