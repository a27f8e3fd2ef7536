/* The trees /proc and /sys, which exist only inside the runtime. proc_files.c lists their files; directories follow
 * from the paths. An open file is an anonymous copy of the text, which is made again when it is read from its start. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "proc.h"

#define PROC_DEVICE 0xfffu

/* ---- paths ---- */

/* The rest of `path` after `directory`, or NULL if it is not below it. */
static const char *below(const char *path, const char *directory)
{
    const size_t length = strlen(directory);
    return strncmp(path, directory, length) == 0 && (!path[length] || path[length] == '/') ? path + length : NULL;
}

static bool is_wildcard(char c)
{
    return c == '%' || c == '#';
}

struct found {
    const struct proc_file *row; /* the file, or the first one in the directory */
    bool is_directory;
    struct proc_subject subject;
    size_t number_end; /* where the row's # ends, if the path has that number; else 0 */
    uid_t user, group;
};

/* Matches `path` against the start of a row's pattern. Returns what is left of the pattern, or NULL. */
static const char *match(const struct proc_file *row, const char *path, struct found *found)
{
    const char *pattern = row->path;
    *found = (struct found){.row = row};
    for (; *path; pattern++) {
        char *end = (char *)path + 1;
        if (is_wildcard(*pattern)) {
            const long number = *path >= '0' && *path <= '9' ? strtol(path, &end, 10) : -1;
            if (number < (*pattern == '%') || number > INT32_MAX)
                return NULL;
            found->subject.outer = found->subject.number;
            *(*pattern == '%' ? &found->subject.pid : &found->subject.number) = (int)number;
            found->number_end = *pattern == '#' ? (size_t)(pattern + 1 - row->path) : 0;
        } else if (*pattern != *path) {
            return NULL;
        }
        path = end;
    }
    found->is_directory = *pattern == '/';
    return !*pattern || found->is_directory ? pattern : NULL;
}

static bool is_foreign(const struct found *found)
{
    return found->subject.pid && found->subject.pid != getpid();
}

/* Returns 0 or a negated errno value. */
static long find(const char *path, struct found *found)
{
    const struct proc_subject *s = &found->subject;
    const struct proc_file *row = proc_files;
    struct process_details process = {.user.effective = geteuid(), .user_group.effective = getegid()};
    while (row->path && !match(row, path, found))
        row++;
    if (!row->path || (is_foreign(found) && shoal_process_details(s->pid, &process)))
        return -ENOENT;
    found->user = s->pid ? process.user.effective : 0;
    found->group = s->pid ? process.user_group.effective : 0;
    if (!found->number_end)
        return 0;
    if (row->is_private && is_foreign(found))
        return -EACCES;
    return proc_next_number(row->path, found->number_end, s->pid, s->outer, s->number) == s->number ? 0 : -ENOENT;
}

/* Whether it is /proc/PID/`name`, for any pid. */
static bool is_of_process(const char *canonical, const char *name)
{
    const size_t prefix = strlen("/proc/"), digits = below(canonical, "/proc") && canonical[prefix - 1]
                                                         ? strspn(canonical + prefix, "0123456789")
                                                         : 0;
    return digits && canonical[prefix + digits] == '/' && strcmp(canonical + prefix + digits + 1, name) == 0;
}

static bool is_name(const char *path, size_t length, const char *name)
{
    return length == strlen(name) && strncmp(path, name, length) == 0;
}

/* A link in /sys leads up and then down to a directory there. */
static void follow_sys_link(char *canonical)
{
    const struct proc_file *row = proc_files;
    struct found found;
    char target[PATH_BYTES];
    while (row->path && !(row->is_link && match(row, canonical, &found) && !found.is_directory))
        row++;
    if (!row->path || proc_readlink(canonical, target) < 0)
        return;
    const char *down = target;
    for (; below(down, ".."); down += strlen("../"))
        *strrchr(canonical, '/') = 0;
    strrchr(canonical, '/')[1] = 0;
    strlcat(canonical, down, PROC_PATH_BYTES);
}

/* Appends the names of `path`. It stops after a link that leads out of the trees, and returns the rest. */
static const char *walk(char *canonical, const char *path, bool follow)
{
    for (path += strspn(path, "/"); *path; path += strspn(path, "/")) {
        const size_t length = strcspn(path, "/"), used = strlen(canonical);
        const bool follows_self = strcmp(canonical, "/proc") == 0 && (follow || path[length]);
        if (is_of_process(canonical, "cwd") || is_of_process(canonical, "root"))
            break;
        if (is_name(path, length, "..") && used)
            *strrchr(canonical, '/') = 0;
        else if (follows_self && is_name(path, length, "thread-self"))
            snprintf(canonical, PROC_PATH_BYTES, "/proc/%d/task/%d", getpid(), task.id);
        else if (follows_self && is_name(path, length, "self"))
            snprintf(canonical, PROC_PATH_BYTES, "/proc/%d", getpid());
        else if (!is_name(path, length, ".") && snprintf(canonical + used, PROC_PATH_BYTES - used, "/%.*s", (int)length,
                                                         path) >= (int)(PROC_PATH_BYTES - used))
            call_fail(ENOENT);
        path += length;
        if (below(canonical, "/sys") && (follow || *path))
            follow_sys_link(canonical);
        if (!*canonical)
            break;
    }
    return path;
}

static void leave_trees(struct place *place, const char *path)
{
    place->proc[0] = 0;
    place->directory = AT_FDCWD;
    place->path = path;
}

/* Another process may have another root, so its links cannot be followed. */
static void follow_link(struct place *place, const char *rest, bool follow)
{
    struct found found;
    if (!strstr(place->proc, "/fd/") && !is_of_process(place->proc, "root") && !is_of_process(place->proc, "cwd") &&
        !is_of_process(place->proc, "exe"))
        return;
    if (find(place->proc, &found))
        return;
    if (is_foreign(&found))
        call_fail(EACCES);
    if (found.number_end) {
        place->proc[0] = 0;
        place->fd = found.subject.number;
    } else if (is_of_process(place->proc, "root")) {
        leave_trees(place, *rest ? rest - 1 : "/");
    } else if (is_of_process(place->proc, "exe")) {
        leave_trees(place, layout.path);
    } else {
        leave_trees(place, *rest ? rest : ".");
        proc_locate(place, follow);
    }
}

void proc_locate(struct place *place, bool follow)
{
    const bool is_relative = *place->path != '/';
    const struct note *note = is_relative ? note_of(place->directory) : NULL;
    if (follow && strcmp(place->path, "/etc/mtab") == 0) /* a link that container engines add to every image */
        place->path = "/proc/mounts";
    if (note && note->kind == NOTE_PROC_DIRECTORY)
        strcpy(place->proc, note->proc);
    else if (is_relative && place->directory == AT_FDCWD && *shoal_inherited_more()->proc_directory)
        strcpy(place->proc, shoal_inherited_more()->proc_directory);
    else if (!below(place->path, "/proc") && !below(place->path, "/sys"))
        return;
    const char *rest = walk(place->proc, place->path, follow);
    if (!place->proc[0])
        leave_trees(place, *rest ? rest - 1 : "/");
    else if (*rest || follow)
        follow_link(place, rest, follow);
}

/* ---- the working directory. Inside the trees, the C library's is the empty /proc or /sys of the image. ---- */

static const char *top_of(const char *path)
{
    return below(path, "/proc") ? "/proc" : "/sys";
}

void proc_begin(void)
{
    char *directory = shoal_inherited_more()->proc_directory;
    const char *real = (const char *)shoal_directory_span().address;
    directory[PROC_PATH_BYTES - 1] = 0;
    if (strcmp(real, "/proc") != 0 && strcmp(real, "/sys") != 0)
        *directory = 0;
    else if (!below(directory, real))
        strcpy(directory, real);
}

long proc_enter(const char *path)
{
    struct found found;
    const long error = find(path, &found);
    if (error || !found.is_directory)
        return error ? error : -ENOTDIR;
    if (chdir(top_of(path)))
        return -EACCES;
    strcpy(shoal_inherited_more()->proc_directory, path);
    return 0;
}

char *working_directory(char path[PATH_BYTES])
{
    const char *inside = shoal_inherited_more()->proc_directory;
    return *inside ? strcpy(path, inside) : getcwd(path, PATH_BYTES);
}

/* ---- files ---- */

/* Returns 0, and then the caller frees the text, or a negated errno value. */
static long text_of(const struct found *found, char **text_out, size_t *bytes_out)
{
    const struct proc_file *file = found->row;
    int error = 0;
    if (file->is_private && is_foreign(found))
        return -EACCES;
    *text_out = NULL;
    FILE *to = open_memstream(text_out, bytes_out);
    if (!to)
        return -ENOMEM;
    if (file->text)
        fputs(file->text, to);
    else if (file->write)
        file->write(to, found->subject.number);
    else if (file->of_part)
        file->of_part(to, &found->subject, file->part);
    else
        error = file->of_process(to, &found->subject);
    const bool failed = ferror(to);
    if (fclose(to) == 0 && !failed && !error)
        return 0;
    free(*text_out);
    return error ? -error : -ENOMEM;
}

static long fill_copy(int fd, const struct found *found, bool is_new)
{
    char *text;
    size_t bytes;
    const long error = text_of(found, &text, &bytes);
    if (error)
        return error;
    const bool filled = pwrite(fd, text, bytes, 0) == (ssize_t)bytes && (is_new || !ftruncate(fd, (off_t)bytes));
    free(text);
    return filled ? 0 : -ENOMEM;
}

static long open_copy(const char *path, const struct found *found, int flags)
{
    struct note note = {.kind = NOTE_PROC_FILE};
    const int fd = memfd_create("proc", flags & O_CLOEXEC ? MFD_CLOEXEC : 0);
    if (fd < 0)
        return -errno;
    strcpy(note.proc, path);
    const long error = fill_copy(fd, found, true);
    if (!error && note_add(fd, note))
        return fd;
    close(fd);
    return error ? error : -ENOMEM;
}

long proc_refresh(int fd, const struct note *note)
{
    struct found found;
    return find(note->proc, &found) ? -ESRCH : fill_copy(fd, &found, false);
}

/* The descriptor is one of the root directory, and its note says what it stands for. */
static long open_directory(const char *path, int flags)
{
    struct note note = {.kind = NOTE_PROC_DIRECTORY};
    const int fd = open("/", O_RDONLY | O_DIRECTORY | (flags & O_CLOEXEC));
    strcpy(note.proc, path);
    if (fd < 0 || note_add(fd, note))
        return result(fd);
    close(fd);
    return -ENOMEM;
}

long proc_open(const char *path, int flags)
{
    struct found found;
    const long error = find(path, &found);
    if (error)
        return error;
    if ((flags & O_ACCMODE) != O_RDONLY)
        return found.is_directory ? -EISDIR : -EACCES;
    if (found.is_directory)
        return is_foreign(&found) && is_of_process(path, "fd") ? -EACCES : open_directory(path, flags);
    if (found.row->is_link || (flags & O_DIRECTORY))
        return found.row->is_link ? -ELOOP : -ENOTDIR;
    return open_copy(path, &found, flags);
}

static ino_t inode_of(const char *path)
{
    uint32_t hash = 2166136261u; /* FNV-1a */
    while (*path)
        hash = (hash ^ (uint8_t)*path++) * 16777619u;
    return hash | 1;
}

static mode_t mode_of(const struct found *found)
{
    if (found->is_directory)
        return S_IFDIR | 0555;
    return found->row->is_link ? S_IFLNK | 0777 : S_IFREG | 0444;
}

long proc_status(const char *path, struct stat *status)
{
    struct found found;
    const long error = find(path, &found);
    if (error)
        return error;
    *status = (struct stat){.st_dev = PROC_DEVICE,
                            .st_ino = inode_of(path),
                            .st_mode = mode_of(&found),
                            .st_nlink = 1,
                            .st_uid = found.user,
                            .st_gid = found.group,
                            .st_blksize = PAGE_BYTES};
    if (is_of_process(path, "task")) { /* programs count their threads by it */
        status->st_nlink = 2;
        for (int id = 0; id < INT32_MAX && (id = proc_next_thread(found.subject.pid, id)) >= 0; id++)
            status->st_nlink++;
    }
    return 0;
}

long proc_readlink(const char *path, char target[PATH_BYTES])
{
    struct found found;
    size_t bytes;
    char *text;
    long error = find(path, &found);
    if (!error)
        error = found.is_directory || !found.row->is_link ? -EINVAL : text_of(&found, &text, &bytes);
    if (error)
        return error;
    strlcpy(target, text, PATH_BYTES);
    free(text);
    return (long)strlen(target);
}

/* ---- directories ---- */

static bool name_entry(struct dirent *entry, const char *name, size_t length, int number, unsigned char type)
{
    const bool numbered = is_wildcard(name[length - 1]);
    entry->d_namlen = (unsigned char)snprintf(entry->d_name, sizeof entry->d_name, numbered ? "%.*s%d" : "%.*s",
                                              (int)(length - numbered), name, number);
    entry->d_ino = inode_of(entry->d_name);
    entry->d_type = type;
    return true;
}

/* A position is a row of the table and the number for its #, so descriptors may be closed while they are listed. */
#define POSITION(row, number) ((long)((row) + 1) << 32 | (number))

bool proc_list(const char *path, long *position, struct dirent *entry)
{
    const char *previous = "";
    struct found found;
    if (*position < 2)
        return name_entry(entry, "..", (size_t)++ * position, 0, DT_DIR);
    for (const struct proc_file *file = proc_files; file->path; file++) {
        const char *rest = match(file, path, &found);
        if (!rest || !*rest)
            continue;
        const size_t length = strcspn(++rest, "/"), pattern_length = (size_t)(rest - file->path) + length;
        const unsigned char type = file->is_link ? DT_LNK : DT_REG;
        const bool numbered = is_wildcard(rest[length - 1]);
        const bool repeats = strncmp(previous, rest, length + 1) == 0;
        const long first = POSITION(file - proc_files, 0), least = MAX(*position - first, 0);
        previous = rest;
        if (repeats || least > (numbered ? INT32_MAX : 0))
            continue;
        const int number =
            numbered ? proc_next_number(file->path, pattern_length, found.subject.pid, found.subject.number, (int)least)
                     : 0;
        if (number < 0)
            continue;
        *position = first + number + 1;
        return name_entry(entry, rest, length, number, rest[length] ? DT_DIR : type);
    }
    errno = 0;
    return false;
}
