/* The attributes of files, as SFTP reports, lists and changes them. */
#include "sftp_server.h"

#include <base/try.h>
#include <fcntl.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { MODE_TEXT_BYTES = 11, HALF_YEAR_S = 365 * 24 * 3600 / 2 };

static struct sftp_attributes_struct attributes_of(const struct stat *s)
{
    return (struct sftp_attributes_struct){.flags = SSH_FILEXFER_ATTR_SIZE | SSH_FILEXFER_ATTR_UIDGID |
                                                    SSH_FILEXFER_ATTR_PERMISSIONS | SSH_FILEXFER_ATTR_ACMODTIME,
                                           .size = (uint64_t)s->st_size,
                                           .uid = s->st_uid,
                                           .gid = s->st_gid,
                                           .permissions = s->st_mode,
                                           .atime = (uint32_t)s->st_atime,
                                           .mtime = (uint32_t)s->st_mtime};
}

int reply_attributes(sftp_client_message request, const struct stat *s)
{
    struct sftp_attributes_struct attributes = attributes_of(s);
    sftp_reply_attr(request, &attributes);
    return REPLIED;
}

mode_t requested_mode(sftp_client_message request, mode_t otherwise)
{
    return request->attr->flags & SSH_FILEXFER_ATTR_PERMISSIONS ? request->attr->permissions & 07777 : otherwise;
}

/* For the user role, chown to another user succeeds without effect. A client must be told. */
static int set_owner(sftp_attributes wanted, int fd, const char *path, int flags)
{
    struct stat s;
    bool failed;
    if (path)
        failed = fchownat(fd, path, wanted->uid, wanted->gid, flags) || fstatat(fd, path, &s, flags);
    else
        failed = fchown(fd, wanted->uid, wanted->gid) || fstat(fd, &s);
    if (failed)
        return errno;
    return wanted->uid == (uint32_t)-1 || s.st_uid == wanted->uid ? 0 : EPERM;
}

/* As on Linux, a symbolic link has no mode to change. */
static int set_mode(mode_t mode, int fd, const char *path, int flags)
{
    struct stat s;
    if (!path)
        return errno_of(fchmod(fd, mode));
    if (flags & AT_SYMLINK_NOFOLLOW && fstatat(fd, path, &s, flags) == 0 && S_ISLNK(s.st_mode))
        return ENOTSUP;
    return errno_of(fchmodat(fd, path, mode, flags));
}

/* A change that fails does not prevent the others. */
int set_attributes(sftp_attributes wanted, int fd, const char *path, int flags)
{
    const off_t size = (off_t)wanted->size;
    const mode_t mode = wanted->permissions & 07777;
    const struct timespec times[] = {{.tv_sec = wanted->atime}, {.tv_sec = wanted->mtime}};
    int error = 0;
    if (wanted->flags & SSH_FILEXFER_ATTR_SIZE && flags & AT_SYMLINK_NOFOLLOW)
        return EINVAL;
    if (wanted->flags & SSH_FILEXFER_ATTR_SIZE && (path ? truncate(path, size) : ftruncate(fd, size)))
        error = errno;
    int mode_error = 0;
    if (wanted->flags & SSH_FILEXFER_ATTR_PERMISSIONS)
        mode_error = set_mode(mode, fd, path, flags);
    if (mode_error)
        error = mode_error;
    if (wanted->flags & SSH_FILEXFER_ATTR_ACMODTIME && (path ? utimensat(fd, path, times, flags) : futimens(fd, times)))
        error = errno;
    if (wanted->flags & SSH_FILEXFER_ATTR_UIDGID)
        TRY(set_owner(wanted, fd, path, flags));
    return error;
}

static void describe_mode(mode_t mode, char text[MODE_TEXT_BYTES])
{
    static const char kinds[] = "?pc?d?b?-?l?s???", *const execute[] = {"-xSs", "-xSs", "-xTt"};
    *text++ = kinds[(mode & S_IFMT) / S_IFIFO];
    for (int who = 0; who < 3; who++) {
        const mode_t rights = mode << 3 * who;
        *text++ = rights & S_IRUSR ? 'r' : '-';
        *text++ = rights & S_IWUSR ? 'w' : '-';
        *text++ = execute[who][(rights & S_IXUSR ? 1 : 0) + (mode & S_ISUID >> who ? 2 : 0)];
    }
    *text = 0;
}

static void describe_owner(uint32_t id, char text[OWNER_NAME_BYTES])
{
    if (!server_owner_name(id, text))
        snprintf(text, OWNER_NAME_BYTES, "%u", id);
}

void add_listed_name(sftp_client_message request, const char *name, const struct stat *s)
{
    char mode[MODE_TEXT_BYTES], user[OWNER_NAME_BYTES], group[OWNER_NAME_BYTES], date[24] = "";
    char line[NAME_MAX + 2 * OWNER_NAME_BYTES + 80];
    struct sftp_attributes_struct attributes = attributes_of(s);
    const time_t now = time(NULL);
    const struct tm *modified = gmtime(&s->st_mtime);
    describe_mode(s->st_mode, mode);
    describe_owner(s->st_uid, user);
    describe_owner(s->st_gid, group);
    if (modified)
        strftime(date, sizeof date, s->st_mtime <= now && s->st_mtime > now - HALF_YEAR_S ? "%b %e %H:%M" : "%b %e  %Y",
                 modified);
    snprintf(line, sizeof line, "%s  %3u %-8s %-8s %8lld %s %s", mode, (unsigned)s->st_nlink, user, group,
             (long long)s->st_size, date, name);
    sftp_reply_names_add(request, name, line, &attributes);
}
