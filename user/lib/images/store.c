#define _GNU_SOURCE
#include <base/vector.h>
#include <images/store.h>

#include <base/crc32c.h>
#include <base/try.h>
#include <ctype.h>
#include <dirent.h>
#include <err.h>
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
#define LOCK     ".lock"
#define BUILDS   ".builds"
#define NEW_NAME ".name"

#define UNFINISHED      ".unfinished"
#define UNFINISHED_MODE 01733

bool image_name_is_valid(const char *name)
{
    size_t length = 0;
    while (isalnum((unsigned char)name[length]) || (length && name[length] && strchr("._:-", name[length])))
        length++;
    if (length && name[length] == IMAGE_GROUP_MARK && name[length + 1])
        while (isgraph((unsigned char)name[length]) && name[length] != '/')
            length++;
    return length && length <= IMAGE_NAME_MAX && !name[length] && strcmp(name, IMAGE_NONE) != 0;
}

bool image_is_hash(const char *text)
{
    return strspn(text, "0123456789abcdef") == IMAGE_HASH_CHARS && !text[IMAGE_HASH_CHARS];
}

void image_path(uint32_t store, const char *name_or_hash, char path_out[IMAGE_PATH_MAX])
{
    const char *separator = name_or_hash[0] ? "/" : "";
    if (store == OWNER_ADMIN)
        snprintf(path_out, IMAGE_PATH_MAX, IMAGE_STORE "%s%.64s", separator, name_or_hash);
    else
        snprintf(path_out, IMAGE_PATH_MAX, IMAGE_ACCOUNTS "/%u%s%.64s", (unsigned)store, separator, name_or_hash);
}

const char *image_store_error(int error)
{
    switch (error) {
    case ENOENT:
        return "no such image; `image list` shows them";
    case EPERM:
        return "only the admin role may be able to change " IMAGE_STORE
               " and its files, and only an account its own there";
    case EACCES:
        return "permission denied: this needs the admin role";
    case ENOSPC:
        return "/data is full";
    case EDQUOT:
        return "the account's quota is exceeded, or its group's; see `fs usage`";
    case EMLINK:
        return "two of your groups have an image with its hash; build it again";
    case EIO:
    case ENXIO:
        return "/data is unavailable; see `fs status`";
    default:
        return strerror(error);
    }
}

static bool is_unprivileged(uint32_t id)
{
    return id == OWNER_USER_ROLE || user_is_account(id) || id_is_group(id);
}

static bool is_exposed(uint32_t store, const struct stat *status)
{
    if (id_is_group(store))
        return status->st_gid != store || (status->st_mode & (S_IRGRP | S_IWOTH)) != S_IRGRP;
    if (store != OWNER_ADMIN)
        return status->st_uid != store || status->st_mode & (S_IWGRP | S_IWOTH);
    return is_unprivileged(status->st_uid) || status->st_mode & S_IWOTH ||
           (is_unprivileged(status->st_gid) && status->st_mode & S_IWGRP);
}

static int check_file(uint32_t store, const char *name, mode_t kind, struct stat *status)
{
    char path[IMAGE_PATH_MAX];
    image_path(store, name, path);
    if (lstat(path, status) != 0)
        return errno;
    return (status->st_mode & S_IFMT) == kind && !is_exposed(store, status) ? 0 : EPERM;
}

int image_store_check(uint32_t store)
{
    struct stat status;
    const int error = check_file(OWNER_ADMIN, "", S_IFDIR, &status);
    if (error || store == OWNER_ADMIN)
        return error;
    return check_file(store, "", S_IFDIR, &status);
}

/* The mode does not depend on the umask. */
static int make_directory(const char *path, mode_t mode)
{
    if (mkdir(path, mode) != 0)
        return errno == EEXIST ? 0 : errno;
    return chmod(path, mode) == 0 ? 0 : errno;
}

/* Also completes a directory whose creation was interrupted. */
static int make_owned(const char *path, mode_t mode, uid_t user, gid_t group)
{
    struct stat status;
    TRY(make_directory(path, 0700));
    if (lstat(path, &status) != 0)
        return errno;
    if ((status.st_uid != user || status.st_gid != group) && lchown(path, user, group) != 0)
        return errno;
    return (status.st_mode & mode) == mode || chmod(path, mode) == 0 ? 0 : errno;
}

int image_store_make(uint32_t store)
{
    char path[IMAGE_PATH_MAX];
    int error = make_directory(IMAGE_STORE, 0755);
    if (!error)
        error = image_store_check(OWNER_ADMIN);
    if (!error)
        error = make_owned(IMAGE_STORE "/" UNFINISHED, UNFINISHED_MODE, OWNER_ADMIN, OWNER_ADMIN);
    if (error)
        return error;
    if (store == OWNER_ADMIN)
        return 0;
    TRY(make_directory(IMAGE_ACCOUNTS, 0711));
    image_path(store, "", path);
    if (id_is_group(store))
        return make_owned(path, 02770, OWNER_ADMIN, store);
    return make_owned(path, 0700, store, store);
}

static int check_image(uint32_t store, const char *hash, struct stat *status)
{
    if (!image_is_hash(hash))
        return ENOENT;
    TRY(image_store_check(store));
    return check_file(store, hash, S_IFREG, status);
}

int image_check(uint32_t store, const char *hash)
{
    return check_image(store, hash, &(struct stat){0});
}

/* A member of one group could put other bytes under the hash of another group's image. So it must be in one only. */
static int locate_in_groups(uint32_t user, const char *hash, uint32_t *store_out)
{
    struct group_list stores;
    int result = ENOENT;
    image_group_stores(user, &stores);
    for (uint32_t i = 0; i < stores.count; i++) {
        const int error = image_check(stores.ids[i], hash);
        if (error == ENOENT)
            continue;
        if (error)
            return error;
        if (!result)
            return EMLINK;
        *store_out = stores.ids[i];
        result = 0;
    }
    return result;
}

int image_locate(uint32_t user, const char *hash, uint32_t *store_out)
{
    struct stat status = {0};
    int error = check_image(OWNER_ADMIN, hash, &status);
    if (!error && user != OWNER_ADMIN && !(status.st_mode & S_IROTH))
        error = EACCES;
    *store_out = OWNER_ADMIN;
    if ((error != ENOENT && error != EACCES) || !user_is_account(user))
        return error;
    *store_out = user;
    int own_error = image_check(user, hash);
    if (own_error == ENOENT)
        own_error = locate_in_groups(user, hash, store_out);
    return own_error == ENOENT ? error : own_error;
}

static int read_name(uint32_t store, const char *name, image_hash hash_out)
{
    char path[IMAGE_PATH_MAX];
    image_path(store, name, path);
    ssize_t length = readlink(path, hash_out, sizeof(image_hash));
    if (length != IMAGE_HASH_CHARS)
        return length < 0 && errno != EINVAL ? errno : ENOENT;
    hash_out[length] = 0;
    return image_is_hash(hash_out) ? 0 : ENOENT;
}

/* ---- listing ---- */

/* A missing store has no entries. */
static int each_entry(uint32_t store, const char *folder, int (*visit)(const char *entry, void *context), void *context)
{
    char path[IMAGE_PATH_MAX];
    image_path(store, folder, path);
    DIR *entries = opendir(path);
    if (!entries)
        return errno == ENOENT ? 0 : errno;
    int error = 0;
    while (!error) {
        errno = 0;
        const struct dirent *entry = readdir(entries);
        if (!entry)
            break;
        error = visit(entry->d_name, context);
    }
    if (!error)
        error = errno;
    closedir(entries);
    return error;
}

struct listing {
    uint32_t store;
    int (*visit)(const char *name, const char *hash, void *context);
    void *context;
};

static int list_entry(const char *entry, void *context)
{
    const struct listing *listing = context;
    image_hash hash;
    if (image_is_hash(entry))
        return listing->visit(NULL, entry, listing->context);
    int error = ENOENT;
    if (image_name_is_valid(entry))
        error = read_name(listing->store, entry, hash);
    if (error == ENOENT)
        return 0;
    if (error)
        return error;
    return listing->visit(entry, hash, listing->context);
}

int image_each(uint32_t store, int (*visit)(const char *name, const char *hash, void *context), void *context)
{
    return each_entry(store, "", list_entry, &(struct listing){store, visit, context});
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

static int resolve_in(uint32_t store, const char *name, image_hash hash_out)
{
    char path[IMAGE_PATH_MAX];
    struct completion completion = {name, hash_out, 0};
    TRY(image_store_check(store));
    if (image_is_hash(name)) {
        image_path(store, strcpy(hash_out, name), path);
        return access(path, F_OK) == 0 ? 0 : errno;
    }
    int error;
    if (image_name_is_valid(name))
        error = read_name(store, name, hash_out);
    else
        error = ENOENT;
    if (error != ENOENT || strlen(name) < IMAGE_SHORT_CHARS)
        return error;
    TRY(each_entry(store, "", complete_hash, &completion));
    return completion.matches == 1 ? 0 : ENOENT;
}

static int resolve_for(uint32_t user, const char *name, image_hash hash_out, uint32_t *store_out)
{
    struct group_list stores;
    if (strchr(name, IMAGE_GROUP_MARK)) {
        if (!image_group_store(user, name, store_out))
            return ENOENT;
        return resolve_in(*store_out, name, hash_out);
    }
    int error = ENOENT;
    if (user_is_account(user))
        error = resolve_in(*store_out = user, name, hash_out);
    if (error == ENOENT)
        error = resolve_in(*store_out = OWNER_ADMIN, name, hash_out);
    if (error != ENOENT || strspn(name, "0123456789abcdef") < IMAGE_SHORT_CHARS)
        return error;
    image_group_stores(user, &stores);
    for (uint32_t i = 0; error == ENOENT && i < stores.count; i++)
        error = resolve_in(*store_out = stores.ids[i], name, hash_out);
    return error;
}

int image_resolve(uint32_t user, const char *name, image_hash hash_out, uint32_t *store_out)
{
    uint32_t store = OWNER_ADMIN;
    const int error = resolve_for(user, name, hash_out, &store);
    if (store_out)
        *store_out = store;
    return error;
}

/* ---- opening and pinning ---- */

static int close_failed(int fd)
{
    int error = errno;
    close(fd);
    errno = error;
    return -1;
}

/* An account can replace a file at any time, so the open one is checked. */
static int open_checked(uint32_t store, const char *path)
{
    struct stat status;
    const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 || store == OWNER_ADMIN)
        return fd;
    if (fstat(fd, &status) != 0)
        return close_failed(fd);
    errno = EPERM;
    return S_ISREG(status.st_mode) && !is_exposed(store, &status) ? fd : close_failed(fd);
}

int image_open(uint32_t store, const char *hash)
{
    char path[IMAGE_PATH_MAX];
    image_path(store, hash, path);
    return open_checked(store, path);
}

static void pin_path(uint32_t store, const char *hash, char path_out[IMAGE_PATH_MAX])
{
    char name[sizeof PIN + 32];
    snprintf(name, sizeof name, PIN "%.32s", hash);
    image_path(store, name, path_out);
}

int image_pin(uint32_t store, const char *hash)
{
    char path[IMAGE_PATH_MAX];
    pin_path(store, hash, path);
    const int fd = open_checked(store, path);
    const int operation = store == OWNER_ADMIN ? LOCK_SH : LOCK_SH | LOCK_NB;
    return fd < 0 || flock(fd, operation) == 0 ? fd : close_failed(fd);
}

/* Only the store's owner can open it, so no other user can hold up a mount or a sweep. */
static int open_lock_file(uint32_t store, const char *path)
{
    const int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0 && id_is_group(store))
        (void)fchmod(fd, 0660); /* only its creator can, and needs to */
    return fd;
}

static int create_pin(uint32_t store, const char *hash)
{
    char path[IMAGE_PATH_MAX];
    pin_path(store, hash, path);
    int fd = open_lock_file(store, path);
    return fd < 0 ? -1 : close(fd);
}

/* ---- changing ---- */

/* Closing the descriptor unlocks. -1 with errno. Any member can hold a group's lock, so a wait for it is announced. */
static int lock_store(uint32_t store)
{
    char path[IMAGE_PATH_MAX];
    image_path(store, LOCK, path);
    int fd = open_lock_file(store, path);
    if (fd >= 0 && id_is_group(store)) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return fd;
        if (errno == EWOULDBLOCK)
            warnx("waiting for a member of the group to unlock %s", path);
    }
    return fd < 0 || flock(fd, LOCK_EX) == 0 ? fd : close_failed(fd);
}

int image_lock_name(uint32_t store, const char *name, bool waits)
{
    char path[IMAGE_PATH_MAX];
    struct flock byte = {.l_type = F_WRLCK, .l_start = crc32c(0, name, strlen(name)), .l_len = 1};
    image_path(store, BUILDS, path);
    const int fd = open_lock_file(store, path);
    if (fd >= 0 && fcntl(fd, waits ? F_SETLKW : F_SETLK, &byte) == 0)
        return 0;
    if (fd >= 0)
        close_failed(fd);
    return errno;
}

/* It takes its group from the store, and is locked before it gets a name. */
int image_partial_create(uint32_t store, char path_out[IMAGE_PATH_MAX])
{
    char directory[IMAGE_PATH_MAX];
    image_path(store, "", directory);
    snprintf(path_out, IMAGE_PATH_MAX, IMAGE_STORE "/" UNFINISHED "/%08x%08x", arc4random(), arc4random());
    const int fd = open(directory, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    if (fd >= 0 && (fchmod(fd, store == OWNER_ADMIN ? 0444 : 0440) || flock(fd, LOCK_EX) ||
                    linkat(fd, "", AT_FDCWD, path_out, AT_EMPTY_PATH)))
        return close_failed(fd);
    return fd;
}

int image_publish(uint32_t store, const char *partial, const char *hash, const char *name)
{
    char content[IMAGE_PATH_MAX], link[IMAGE_PATH_MAX], new_link[IMAGE_PATH_MAX];
    int lock = lock_store(store);
    if (lock < 0)
        return errno;
    image_path(store, hash, content);
    image_path(store, name, link);
    image_path(store, NEW_NAME, new_link);
    (void)unlink(new_link);
    const bool failed =
        symlink(hash, new_link) || create_pin(store, hash) || rename(partial, content) || rename(new_link, link);
    const int error = failed ? errno : 0;
    if (failed)
        (void)unlink(new_link);
    close(lock);
    return error;
}

struct former_member {
    uint32_t store, user;
};

/* A file of another group is refused anyway, and only a member can give it back. */
static bool is_left_by(const struct former_member *m, const struct stat *status)
{
    return S_ISREG(status->st_mode) && status->st_uid == m->user && status->st_gid == m->store;
}

/* Members can replace the entry meanwhile, so the open file decides. The mode is set once its owner cannot undo that.
 */
static int take_over_entry(const char *entry, void *context)
{
    const struct former_member *m = context;
    char path[IMAGE_PATH_MAX];
    struct stat status;
    image_path(m->store, entry, path);
    if (lstat(path, &status) == 0 && !is_left_by(m, &status))
        return 0;
    const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? 0 : errno;
    const bool failed =
        fstat(fd, &status) || (is_left_by(m, &status) &&
                               (fchown(fd, OWNER_ADMIN, m->store) || fchmod(fd, image_is_hash(entry) ? 0440 : 0660)));
    const int error = failed ? errno : 0;
    close(fd);
    return error;
}

int image_store_take_over(uint32_t store, uint32_t user)
{
    const int error = image_store_check(store);
    if (error)
        return error == ENOENT ? 0 : error;
    return each_entry(store, "", take_over_entry, &(struct former_member){store, user});
}

struct sweep {
    uint32_t store;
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
    if (!GROW_ARRAY(&s->named, s->named_count, 1, realloc))
        return ENOMEM;
    strcpy(s->named[s->named_count++], hash);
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
    int fd = open(partial, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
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

static int remove_if_abandoned(const char *entry, void *unused)
{
    char path[IMAGE_PATH_MAX];
    snprintf(path, sizeof path, IMAGE_STORE "/" UNFINISHED "/%.64s", entry);
    if (entry[0] != '.' && is_abandoned(path))
        (void)unlink(path);
    return 0;
}

void image_remove_abandoned(void)
{
    if (image_store_check(OWNER_ADMIN) == 0)
        (void)each_entry(OWNER_ADMIN, UNFINISHED, remove_if_abandoned, NULL);
}

static int sweep_image(const struct sweep *s, const char *hash, const char *path)
{
    char pin[IMAGE_PATH_MAX];
    pin_path(s->store, hash, pin);
    int fd = open(pin, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int error = 0;
    if (fd < 0)
        error = errno == ENOENT ? 0 : errno;
    else if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        error = errno;
    const bool is_used = s->is_used(hash, s->context); /* also if it is pinned, for the caller's report */
    if (!error && !is_used) {
        error = remove_file(path);
        if (!error)
            error = remove_file(pin);
    }
    if (fd >= 0)
        close(fd);
    return error == EWOULDBLOCK ? 0 : error;
}

static int sweep_entry(const char *entry, void *context)
{
    const struct sweep *s = context;
    char path[IMAGE_PATH_MAX];
    image_path(s->store, entry, path);
    if (strncmp(entry, PARTIAL, strlen(PARTIAL)) == 0)
        return is_abandoned(path) ? remove_file(path) : 0;
    return image_is_hash(entry) && !has_name(s, entry) ? sweep_image(s, entry, path) : 0;
}

int image_sweep(uint32_t store, bool (*is_used)(const char *hash, void *context), void *context)
{
    struct sweep s = {store, is_used, context, NULL, 0};
    int error = image_store_check(store);
    if (error)
        return error == ENOENT ? 0 : error;
    int lock = lock_store(store);
    if (lock < 0)
        return errno;
    if (store == OWNER_ADMIN)
        image_remove_abandoned();
    error = image_each(store, note_name, &s);
    if (!error)
        error = each_entry(store, "", sweep_entry, &s);
    free(s.named);
    close(lock);
    return error;
}
