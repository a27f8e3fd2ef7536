/* Unix permissions for unprivileged users. A user's only group has the user's id. Every directory counts as sticky.
 * Servers never follow symbolic links, so a path names each directory that leads to a file. */
#include <base/mem.h>
#include <idl/names_codec.h>
#include <os/owners.h>

/* The job servers use their store with the admin role, so the user role never owns it. Submitters may create it and
 * add regular files to the inputs, which the job servers check against their hash. */
#define JOB_STORE  "/data/.jobs"
#define JOB_INPUTS JOB_STORE "/blobs"

/* Only the admin role adds images, which run with the role of whoever uses them. */
#define IMAGE_STORE "/data/.images"

struct asker {
    uint32_t user;
    struct owners_tree tree;
};

struct place {
    uint32_t user;
    struct file_attributes directory, file;
    bool exists, is_input, is_store, is_reserved;
};

static bool owns(uint32_t user, const struct file_attributes *a)
{
    return a->user == user;
}

/* Compares paths without regard to repeated and final slashes. */
static bool same_path(const char *path, const char *canonical)
{
    for (; *canonical && *path == *canonical; path++, canonical++)
        while (path[0] == '/' && path[1] == '/')
            path++;
    while (*path == '/' && !*canonical)
        path++;
    return !*canonical && !*path;
}

static bool is_store(const char *path)
{
    return same_path(path, JOB_STORE) || same_path(path, JOB_INPUTS);
}

/* /tmp is the admin's home directory, where programs read start-up files, and jobs' inputs are staged in /tmp/.jobs.
 * The exceptions are libc's named semaphores and shared memory. */
static bool is_reserved_in_tmp(const char *name, size_t length)
{
    return name[0] == '.' && (length < 5 || (memcmp(name, ".sem", 4) != 0 && memcmp(name, ".shm", 4) != 0));
}

static err_t enter(struct place *p)
{
    if (!p->exists)
        return E_NO_ENTRY;
    if (p->file.kind != FILE_DIRECTORY)
        return p->file.kind == FILE_SYMLINK ? E_SYMLINK : E_NOT_DIRECTORY;
    p->directory = p->file;
    return owners_permit(p->user, &p->directory, MAY_SEARCH) ? E_OK : E_ACCESS;
}

/* Succeeds also if only the last name is missing. */
static err_t find(const char *path, const struct asker *asker, struct place *p)
{
    char walked[NAMES_OPEN_PATH_MAX + 1] = "";
    size_t used = 0;
    *p = (struct place){.user = asker->user,
                        .file = {.kind = FILE_DIRECTORY, .mode = 0555},
                        .exists = true,
                        .is_store = is_store(path)};
    if (path[0] != '/')
        return E_INVALID;
    while (*path) {
        size_t length = 1;
        while (path[length] && path[length] != '/')
            length++;
        if (length > 1) {
            bool is_dots = length <= 3 && memcmp(path, "/..", length) == 0;
            err_t err = is_dots ? E_INVALID : used + length >= sizeof walked ? E_TOO_LONG : enter(p);
            if (err)
                return err;
            p->is_input = same_path(walked, JOB_INPUTS);
            p->is_reserved = same_path(walked, "/tmp") && is_reserved_in_tmp(path + 1, length - 1);
            memcpy(walked + used, path, length);
            used += length;
            p->is_reserved |= same_path(walked, IMAGE_STORE);
            err = asker->tree.describe(asker->tree.context, walked, &p->file);
            if (err && err != E_NO_ENTRY)
                return err;
            p->exists = !err;
        }
        path += length;
    }
    return E_OK;
}

static bool may_add(const struct place *p, uint32_t kind)
{
    if (p->is_store || p->is_input)
        return kind == (p->is_store ? FILE_DIRECTORY : FILE_REGULAR);
    return !p->is_reserved && owners_permit(p->user, &p->directory, MAY_WRITE);
}

static bool may_remove(const struct place *p)
{
    bool may_write = p->is_input || p->file.kind == FILE_ENDPOINT || owners_permit(p->user, &p->directory, MAY_WRITE);
    return may_write && (owns(p->user, &p->directory) || owns(p->user, &p->file));
}

static err_t check_open(const struct names_open_in *in, const struct asker *asker)
{
    struct place p;
    err_t err = find(in->path, asker, &p);
    if (err)
        return err;
    if (!p.exists)
        return !(in->flags & OPEN_CREATE) ? E_NO_ENTRY : may_add(&p, FILE_REGULAR) ? E_OK : E_ACCESS;
    if (in->flags & OPEN_CREATE && in->flags & OPEN_EXCLUSIVE)
        return E_EXISTS;
    bool is_stored = p.file.kind == FILE_REGULAR || p.file.kind == FILE_DIRECTORY || p.file.kind == FILE_PIPE;
    bool writes = in->flags & (OPEN_WRITE | OPEN_TRUNCATE | OPEN_APPEND) || !is_stored; /* an endpoint allows both */
    bool reads = in->flags & OPEN_READ || !writes || p.file.kind == FILE_DIRECTORY;     /* any handle lists it */
    if (p.file.kind == FILE_SYMLINK)
        return E_SYMLINK;
    return owners_permit(asker->user, &p.file, (writes ? MAY_WRITE : 0) | (reads ? MAY_READ : 0)) ? E_OK : E_ACCESS;
}

static err_t check_new(const char *path, uint32_t kind, const struct asker *asker)
{
    struct place p;
    err_t err = find(path, asker, &p);
    return err ? err : p.exists ? E_EXISTS : may_add(&p, kind) ? E_OK : E_ACCESS;
}

static err_t find_existing(const char *path, const struct asker *asker, struct place *p)
{
    err_t err = find(path, asker, p);
    return err ? err : p->exists ? E_OK : E_NO_ENTRY;
}

static err_t check_unlink(const char *path, const struct asker *asker)
{
    struct place p;
    err_t err = find_existing(path, asker, &p);
    return err ? err : may_remove(&p) ? E_OK : E_ACCESS;
}

static err_t check_rename(const struct names_rename_in *in, const struct asker *asker)
{
    struct place from, to;
    err_t err = find_existing(in->from, asker, &from);
    if (!err)
        err = find(in->to, asker, &to);
    if (err)
        return err;
    bool allowed = may_remove(&from) && (!to.exists || may_remove(&to)) && may_add(&to, from.file.kind);
    return allowed && !to.is_store && to.is_input == from.is_input ? E_OK : E_ACCESS;
}

static err_t check_link(const struct names_link_in *in, const struct asker *asker)
{
    struct place from;
    err_t err = find_existing(in->from, asker, &from);
    return err ? err : owns(asker->user, &from.file) ? check_new(in->to, FILE_SYMLINK, asker) : E_NOT_PERMITTED;
}

static err_t check_change(const struct names_change_in *in, const struct asker *asker)
{
    struct place p;
    err_t err = find_existing(in->path, asker, &p);
    if (!err && p.file.kind == FILE_SYMLINK && !(in->which & CHANGE_LINK))
        return E_SYMLINK;
    return err; /* the server then calls owners_check_change */
}

err_t owners_check_search(const char *path, uint32_t user, struct owners_tree tree)
{
    struct place p;
    return user ? find(path, &(struct asker){user, tree}, &p) : E_OK;
}

#define CHECK(OP, op, verdict)                                                                                         \
    case NAMES_OP_##OP: {                                                                                              \
        struct names_##op##_in in;                                                                                     \
        err_t err = names_##op##_in_decode(request, &in);                                                              \
        return err ? err : (verdict);                                                                                  \
    }

err_t owners_check_request(const struct msg *request, uint32_t user, struct owners_tree tree)
{
    const struct asker *asker = &(struct asker){user, tree};
    if (!user)
        return E_OK;
    switch (TAG_OP(request->tag)) {
        CHECK(OPEN, open, check_open(&in, asker))
        CHECK(UNLINK, unlink, check_unlink(in.path, asker))
        CHECK(MKDIR, mkdir, check_new(in.path, FILE_DIRECTORY, asker))
        CHECK(MKNOD, mknod, check_new(in.path, FILE_PIPE, asker))
        CHECK(SYMLINK, symlink, check_new(in.path, FILE_SYMLINK, asker))
        CHECK(RENAME, rename, check_rename(&in, asker))
        CHECK(LINK, link, check_link(&in, asker))
        CHECK(CHANGE, change, check_change(&in, asker))
        CHECK(STAT, stat, owners_check_search(in.path, user, tree))
        CHECK(ATTRIBUTES, attributes, owners_check_search(in.path, user, tree))
        CHECK(READLINK, readlink, owners_check_search(in.path, user, tree))
        CHECK(SPACE, space, owners_check_search(in.path, user, tree))
    case NAMES_OP_PIPE:
    case NAMES_OP_OLD_MEMORY: /* needs a file that is open already */
    case NAMES_OP_COUNTER:
    case NAMES_OP_BIND: /* only adds a name under /dev or /svc */
        return E_OK;
    default:
        return E_BAD_SYSCALL;
    }
}

uint32_t owners_of_new_file(uint32_t user, const char *path, uint32_t *mode)
{
    if (!user || !is_store(path))
        return user;
    *mode = same_path(path, JOB_INPUTS) ? 0711 : 0755;
    return 0;
}

static err_t describe_without_context(void *describe, const char *path, struct file_attributes *attributes_out)
{
    return ((owners_describe *)describe)(path, attributes_out);
}

err_t owners_check(const struct msg *request, owners_describe *describe)
{
    return owners_check_request(request, OWNER_USER_ROLE,
                                (struct owners_tree){describe_without_context, (void *)describe});
}

uint32_t owners_new_mode(uint64_t badge, const char *path, uint32_t mode)
{
    mode &= ~MODE_USER_OWNS;
    const uint32_t owner = owners_of_new_file(badge & BADGE_USER_ROLE ? OWNER_USER_ROLE : 0, path, &mode);
    return owner ? mode | MODE_USER_OWNS : mode;
}
