/* /v1/files: the rest of the URL is a path on the node. These handlers run in a process with the token's role. */
#include "access.h"
#include "file_versions.h"

#include <base/compare.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <os/account.h>
#include <os/account_groups.h>
#include <shoal/files.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ROUTE "/v1/files"

static bool path_of(struct exchange *x, char path[PATH_MAX])
{
    const char *encoded = x->url + strlen(ROUTE);
    return url_decode(x, encoded, strlen(encoded), path, PATH_MAX);
}

/* After EIO the file system may still commit the change, so the status must not be 503. */
static bool refuse_change(struct exchange *x, const char *path)
{
    if (errno == EIO)
        return refuse(x, 504, "%s: %s; the change may still take effect", path, strerror(EIO));
    return refuse_errno(x, path);
}

static const char *type_word(mode_t mode)
{
    if (S_ISREG(mode))
        return "file";
    if (S_ISDIR(mode))
        return "directory";
    return S_ISLNK(mode) ? "link" : "other";
}

static void write_entry(struct json *j, const char *name, const struct stat *status)
{
    char mode[8];
    snprintf(mode, sizeof mode, "%o", (unsigned)(status->st_mode & 07777));
    json_object(j, NULL);
    json_string(j, "name", name);
    json_string(j, "type", type_word(status->st_mode));
    json_uint(j, "bytes", (uint64_t)status->st_size);
    json_string(j, "mode", mode);
    json_uint(j, "user", status->st_uid);
    json_uint(j, "group", status->st_gid);
    json_int(j, "modified", status->st_mtime);
    json_end(j);
}

/* Answers a request that has changed the entry. */
static void answer_entry(struct exchange *x, const char *path)
{
    struct stat status;
    if (stat(path, &status) == 0)
        write_entry(&x->json, path, &status);
    else
        refuse_change(x, path);
}

static void list_directory(struct exchange *x, const char *path)
{
    DIR *directory = opendir(path);
    if (!directory) {
        refuse_errno(x, path);
        return;
    }
    if (!conditions_hold(x, &(struct version){.exists = true})) {
        closedir(directory);
        return;
    }
    json_array(&x->json, NULL);
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (!entry)
            break;
        struct stat status;
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        if (fstatat(dirfd(directory), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0)
            write_entry(&x->json, entry->d_name, &status);
        else if (errno != ENOENT) /* else it was removed meanwhile */
            break;
    }
    if (errno)
        refuse_errno(x, path);
    json_end(&x->json);
    closedir(directory);
}

/* Sends the bytes that the file had when it was opened. */
static void send_file(struct exchange *x, const char *path, int fd, uint64_t offset)
{
    char part[PART_BYTES];
    struct stat status;
    if (fstat(fd, &status) != 0) {
        refuse_errno(x, path);
        return;
    }
    struct range range;
    const uint64_t size = (uint64_t)status.st_size;
    x->version = file_version(&status);
    if (!conditions_hold(x, &x->version) || !range_choose(x, &x->version, size - smaller(offset, size), &range))
        return;
    x->type = TYPE_BYTES;
    x->length = range.count;
    for (uint64_t sent = 0; sent < range.count;) {
        ssize_t count = pread(fd, part, smaller(range.count - sent, sizeof part), (off_t)(offset + range.first + sent));
        if (count < 0)
            refuse_errno(x, path);
        else if (count == 0)
            refuse(x, 409, "%s: it became shorter while it was read", path);
        if (count <= 0 || !x->transport->write(x, part, (size_t)count))
            return;
        sent += (uint64_t)count;
    }
}

void api_file_get(struct exchange *x)
{
    char path[PATH_MAX];
    struct stat status;
    uint64_t offset = 0;
    if (!path_of(x, path) || !query_number(x, "offset", 0, INT64_MAX, &offset))
        return;
    if (stat(path, &status) != 0) {
        refuse_errno(x, path);
    } else if (S_ISDIR(status.st_mode)) {
        list_directory(x, path);
    } else if (!S_ISREG(status.st_mode)) {
        refuse(x, 409, "%s: not a regular file", path);
    } else {
        const int fd = open(path, O_RDONLY | O_NONBLOCK);
        if (fd < 0) {
            refuse_errno(x, path);
            return;
        }
        send_file(x, path, fd, offset);
        close(fd);
    }
}

static bool query_mode(struct exchange *x, mode_t *mode)
{
    char text[SHOAL_KEY_MAX + 1];
    if (!query_text(x, "mode", text))
        return false;
    if (strlen(text) > 4 || text[strspn(text, "01234567")])
        return refuse(x, 400, "mode must be an octal number such as 755");
    if (text[0])
        *mode = (mode_t)strtoul(text, NULL, 8);
    return true;
}

static bool receive_into(struct exchange *x, const char *path, int fd)
{
    char part[PART_BYTES];
    ssize_t count;
    for (count = x->transport->read(x, part); count > 0; count = x->transport->read(x, part)) {
        for (ssize_t done = 0, written; done < count; done += written) {
            written = write(fd, part + done, (size_t)(count - done));
            if (written < 0)
                return refuse_errno(x, path);
        }
    }
    return count == 0 && (fsync(fd) == 0 || refuse_errno(x, path));
}

/* Only an admin can keep another's user id, and only a member a group. False: the group's quota is used up. */
static bool keep_owners(int fd, const struct stat *old)
{
    return fchown(fd, old->st_uid, old->st_gid) == 0 || fchown(fd, (uid_t)-1, old->st_gid) == 0 || errno != EDQUOT;
}

/* The file may have changed during the upload, so the conditions are checked again. */
static bool put_in_place(struct exchange *x, const char *partial, const char *path)
{
    struct file_guard guard;
    if (!file_guard_begin(x, path, &guard))
        return false;
    const bool done = renameat2(AT_FDCWD, partial, AT_FDCWD, path, guard.is_absent ? RENAME_NOREPLACE : 0) == 0;
    if (!done && guard.is_absent && errno == EEXIST)
        refuse(x, 412, "%s: it was created meanwhile; nothing was changed", path);
    else if (!done)
        refuse_change(x, path);
    file_guard_end(&guard);
    return done;
}

/* The name is needed for the rename. */
static bool give_name(struct exchange *x, const char *path, int fd, char *partial)
{
    char *suffix = strrchr(partial, '-') + 1;
    snprintf(suffix, strlen(suffix) + 1, "%06x", arc4random());
    return linkat(fd, "", AT_FDCWD, partial, AT_EMPTY_PATH) == 0 || refuse_errno(x, path);
}

/* The upload goes to a new file beside `path`, which replaces it only when it is complete and durable. Until then it
 * has no name, where the file system allows that, so that the loss of this node leaves nothing behind. */
static bool replace(struct exchange *x, const char *path, mode_t mode, const struct stat *old,
                    struct stat *uploaded_out)
{
    char partial[PATH_MAX + 32];
    snprintf(partial, sizeof partial, "%.*s/", (int)(strrchr(path, '/') - path), path);
    int fd = open(partial, O_RDWR | O_TMPFILE, 0600);
    bool has_name = fd < 0;
    strlcat(partial, "partial-upload-XXXXXX", sizeof partial);
    if (has_name)
        fd = mkstemp(partial);
    if (fd < 0)
        return refuse_errno(x, path);
    bool done = (!old || keep_owners(fd, old) || refuse_errno(x, path)) && receive_into(x, path, fd) &&
                (fchmod(fd, mode) == 0 || refuse_errno(x, path));
    if (done && !has_name)
        done = has_name = give_name(x, path, fd, partial);
    done = done && (fstat(fd, uploaded_out) == 0 || refuse_errno(x, path));
    if (close(fd) != 0 && done)
        done = refuse_errno(x, path);
    done = done && put_in_place(x, partial, path);
    if (!done && has_name)
        unlink(partial);
    return done;
}

/* The response has a tag only if the path still names the upload. Another's tag would let the client replace that. */
static void answer_upload(struct exchange *x, const char *path, const struct stat *uploaded)
{
    struct stat now;
    if (stat(path, &now) != 0) {
        write_entry(&x->json, path, uploaded);
        return;
    }
    if (now.st_ino == uploaded->st_ino && now.st_size == uploaded->st_size &&
        now.st_mtim.tv_sec == uploaded->st_mtim.tv_sec && now.st_mtim.tv_nsec == uploaded->st_mtim.tv_nsec)
        x->version = file_version(&now);
    write_entry(&x->json, path, &now);
}

void api_file_put(struct exchange *x)
{
    char path[PATH_MAX], target[PATH_MAX];
    struct stat old, uploaded;
    if (!path_of(x, path))
        return;
    bool exists = realpath(path, target) && stat(target, &old) == 0;
    if (!exists && errno != ENOENT && errno != ENOTDIR) { /* a file that is there must keep its mode and owner */
        refuse_errno(x, path);
        return;
    }
    const char *destination = path;
    const struct stat *replaced = NULL;
    mode_t mode = 0644;
    bool is_regular = path[strlen(path) - 1] != '/';
    x->status = 201;
    if (exists) {
        destination = target;
        replaced = &old;
        mode = old.st_mode & 0777;
        is_regular = S_ISREG(old.st_mode);
        x->status = 200;
    }
    if (!is_regular)
        refuse(x, 409, "%s: not a regular file", path);
    else if (query_mode(x, &mode) && file_conditions_hold(x, path) &&
             replace(x, destination, mode, replaced, &uploaded))
        answer_upload(x, path, &uploaded);
}

static bool make_directory(const char *path, mode_t mode)
{
    struct stat status;
    if (mkdir(path, mode) == 0)
        return true;
    int error = errno;
    bool exists = stat(path, &status) == 0 && S_ISDIR(status.st_mode);
    errno = error;
    return exists;
}

/* A client that sends a file's contents with the wrong method must not be told that they were stored. */
static bool has_no_contents(struct exchange *x)
{
    return strspn(x->body, "{} \t\r\n") == x->body_bytes ||
           refuse(x, 400, "%s takes no body here; upload a whole file with PUT", x->method);
}

/* As `mkdir -p`. */
void api_directory_make(struct exchange *x)
{
    char path[PATH_MAX];
    mode_t mode = 0755;
    struct file_guard guard;
    if (!path_of(x, path) || !query_mode(x, &mode) || !has_no_contents(x) || !file_guard_begin(x, path, &guard))
        return;
    file_guard_end(&guard); /* a regular file is left as it is */
    for (char *slash = path;; *slash = '/') {
        slash = strchr(slash + 1, '/');
        if (!slash || !slash[1])
            break;
        *slash = 0;
        if (!make_directory(path, 0755)) {
            refuse_change(x, path);
            return;
        }
    }
    if (guard.is_absent && mkdir(path, mode) != 0 && errno == EEXIST)
        refuse(x, 412, "%s: it was created meanwhile; nothing was changed", path);
    else if (make_directory(path, mode) || refuse_change(x, path))
        answer_entry(x, path);
}

static bool find_group(struct exchange *x, const char *name, gid_t *group_out)
{
    if (os_group_id(x->control.cluster, name, group_out) == E_OK ||
        os_account_id(x->control.cluster, name, group_out) == E_OK)
        return true;
    return refuse(x, 400, "there is no group '%s'", name);
}

/* As `chgrp` and then `chmod`. */
void api_file_change(struct exchange *x)
{
    char path[PATH_MAX], name[SHOAL_KEY_MAX + 1];
    const mode_t unchanged = (mode_t)-1;
    mode_t mode = unchanged;
    gid_t group = 0;
    struct file_guard guard;
    if (!path_of(x, path) || !query_mode(x, &mode) || !query_text(x, "group", name) ||
        (name[0] && !find_group(x, name, &group)) || !has_no_contents(x) || !file_guard_begin(x, path, &guard))
        return;
    if ((name[0] && chown(path, (uid_t)-1, group) != 0) || (mode != unchanged && chmod(path, mode) != 0))
        refuse_change(x, path);
    else
        answer_entry(x, path);
    file_guard_end(&guard);
}

void api_file_delete(struct exchange *x)
{
    char path[PATH_MAX];
    struct stat status;
    struct file_guard guard;
    if (!path_of(x, path) || !file_guard_begin(x, path, &guard))
        return;
    if (guard.is_absent)
        refuse(x, 404, "%s: %s", path, strerror(ENOENT));
    else if (lstat(path, &status) != 0)
        refuse_errno(x, path);
    else if ((S_ISDIR(status.st_mode) ? rmdir(path) : unlink(path)) != 0)
        refuse_change(x, path);
    else
        write_entry(&x->json, path, &status);
    file_guard_end(&guard);
}
