/* The trees /proc and /sys, which exist only inside the runtime. proc_files.c lists their files; directories follow
 * from the paths. An open file is an anonymous copy of the text at the time of opening. Only the own process appears.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "files.h"

#define PROC_DEVICE 0xfffu
#define SELF        "/proc/self"

/* ---- paths ---- */

/* The rest of `path` after `directory`, or NULL if it is not below it. */
static const char *below(const char *path, const char *directory)
{
    const size_t length = strlen(directory);
    return strncmp(path, directory, length) == 0 && (!path[length] || path[length] == '/') ? path + length : NULL;
}

/* Matches `path` against the start of `pattern`. Returns what is left of the pattern, or NULL. */
static const char *match(const char *pattern, const char *path, int *number_out)
{
    const char *start = pattern;
    for (; *path; pattern++) {
        char *end = (char *)path + 1;
        if (*pattern == '#' && *path >= '0' && *path <= '9') {
            const long number = strtol(path, &end, 10);
            if (number > INT32_MAX || proc_next_number(start, (size_t)(pattern + 1 - start), (int)number) != number)
                return NULL;
            *number_out = (int)number;
        } else if (*pattern != *path) {
            return NULL;
        }
        path = end;
    }
    return !*pattern || *pattern == '/' ? pattern : NULL;
}

struct found {
    const struct proc_file *file; /* NULL: a directory */
    int number;
};

static bool find(const char *path, struct found *found)
{
    for (const struct proc_file *file = proc_files; file->path; file++) {
        const char *rest = match(file->path, path, &found->number);
        found->file = rest && !*rest ? file : NULL;
        if (rest)
            return true;
    }
    return false;
}

static bool is_own_pid(const char *name, size_t length)
{
    char *end;
    return strtol(name, &end, 10) == getpid() && end == name + length;
}

/* Appends the names of `path`. It stops after a link that leads out of the trees, and returns the rest. */
static const char *walk(char *canonical, const char *path)
{
    for (path += strspn(path, "/"); *path; path += strspn(path, "/")) {
        const size_t length = strcspn(path, "/"), used = strlen(canonical);
        const bool in_proc = strcmp(canonical, "/proc") == 0;
        if (!strcmp(canonical, SELF "/cwd") || !strcmp(canonical, SELF "/root"))
            break;
        if (length == 2 && !strncmp(path, "..", 2) && used)
            *strrchr(canonical, '/') = 0;
        else if (in_proc && length == strlen("thread-self") && !strncmp(path, "thread-self", length))
            snprintf(canonical, PROC_PATH_BYTES, SELF "/task/%d", task.id);
        else if (in_proc && is_own_pid(path, length))
            strcpy(canonical, SELF);
        else if ((length != 1 || *path != '.') && snprintf(canonical + used, PROC_PATH_BYTES - used, "/%.*s",
                                                           (int)length, path) >= (int)(PROC_PATH_BYTES - used))
            call_fail(ENOENT);
        path += length;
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

void proc_locate(struct place *place, bool follow)
{
    const struct note *note = *place->path == '/' ? NULL : note_of(place->directory);
    struct found found;
    if (follow && strcmp(place->path, "/etc/mtab") == 0) /* a link that container engines add to every image */
        place->path = SELF "/mounts";
    if (note && note->kind == NOTE_PROC_DIRECTORY)
        strcpy(place->proc, note->proc);
    else if (!below(place->path, "/proc") && !below(place->path, "/sys"))
        return;
    const char *rest = walk(place->proc, place->path);
    if (!place->proc[0] || (!strcmp(place->proc, SELF "/root") && (*rest || follow))) {
        leave_trees(place, *rest ? rest - 1 : "/");
    } else if (!strcmp(place->proc, SELF "/cwd") && (*rest || follow)) {
        leave_trees(place, *rest ? rest : ".");
    } else if (follow && !strcmp(place->proc, SELF "/exe")) {
        leave_trees(place, layout.path);
    } else if (follow && below(place->proc, SELF "/fd") && find(place->proc, &found) && found.file) {
        place->proc[0] = 0;
        place->fd = found.number;
    }
}

/* ---- files ---- */

/* The caller frees the text. NULL: out of memory. */
static char *text_of(const struct found *found, size_t *bytes_out)
{
    char *text = NULL;
    FILE *to = open_memstream(&text, bytes_out);
    if (!to)
        return NULL;
    if (found->file->text)
        fputs(found->file->text, to);
    else
        found->file->write(to, found->number);
    const bool failed = ferror(to);
    if (fclose(to) == 0 && !failed)
        return text;
    free(text);
    return NULL;
}

static long open_copy(const char *text, size_t bytes, int flags)
{
    const int fd = memfd_create("proc", flags & O_CLOEXEC ? MFD_CLOEXEC : 0);
    if (fd < 0)
        return -errno;
    if (pwrite(fd, text, bytes, 0) == (ssize_t)bytes)
        return fd;
    close(fd);
    return -ENOMEM;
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
    size_t bytes;
    if (!find(path, &found))
        return -ENOENT;
    if ((flags & O_ACCMODE) != O_RDONLY)
        return found.file ? -EACCES : -EISDIR;
    if (!found.file)
        return open_directory(path, flags);
    if (found.file->is_link || (flags & O_DIRECTORY))
        return found.file->is_link ? -ELOOP : -ENOTDIR;
    char *text = text_of(&found, &bytes);
    const long fd = text ? open_copy(text, bytes, flags) : -ENOMEM;
    free(text);
    return fd;
}

static ino_t inode_of(const char *path)
{
    uint32_t hash = 2166136261u; /* FNV-1a */
    while (*path)
        hash = (hash ^ (uint8_t)*path++) * 16777619u;
    return hash | 1;
}

long proc_status(const char *path, struct stat *status)
{
    struct found found;
    if (!find(path, &found))
        return -ENOENT;
    *status = (struct stat){.st_dev = PROC_DEVICE,
                            .st_ino = inode_of(path),
                            .st_mode = !found.file           ? S_IFDIR | 0555
                                       : found.file->is_link ? S_IFLNK | 0777
                                                             : S_IFREG | 0444,
                            .st_nlink = 1,
                            .st_uid = geteuid(),
                            .st_gid = getegid(),
                            .st_blksize = PAGE_BYTES};
    if (strcmp(path, SELF "/task") == 0) /* programs count their threads by it */
        for (int id = status->st_nlink = 2; (id = proc_next_number(SELF "/task/#", strlen(path) + 2, id)) >= 0; id++)
            status->st_nlink++;
    return 0;
}

long proc_readlink(const char *path, char target[PATH_BYTES])
{
    struct found found;
    size_t bytes;
    if (strcmp(path, SELF) == 0)
        return snprintf(target, PATH_BYTES, "%d", getpid());
    if (!find(path, &found))
        return -ENOENT;
    if (!found.file || !found.file->is_link)
        return -EINVAL;
    char *text = text_of(&found, &bytes);
    if (!text)
        return -ENOMEM;
    strlcpy(target, text, PATH_BYTES);
    free(text);
    return (long)strlen(target);
}

/* ---- directories ---- */

static bool name_entry(struct dirent *entry, const char *name, size_t length, int number, unsigned char type)
{
    const bool numbered = name[length - 1] == '#';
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
    int unused;
    if (*position < 2)
        return name_entry(entry, "..", (size_t)++ * position, 0, DT_DIR);
    for (const struct proc_file *file = proc_files; file->path; file++) {
        const char *rest = match(file->path, path, &unused);
        if (!rest || !*rest)
            continue;
        const size_t length = strcspn(++rest, "/"), pattern_length = (size_t)(rest - file->path) + length;
        const unsigned char type = rest[length] ? DT_DIR : file->is_link ? DT_LNK : DT_REG;
        const bool repeats = strncmp(previous, rest, length + 1) == 0;
        const long first = POSITION(file - proc_files, 0), least = MAX(*position - first, 0);
        previous = rest;
        if (repeats || least > (rest[length - 1] == '#' ? INT32_MAX : 0))
            continue;
        const int number = rest[length - 1] == '#' ? proc_next_number(file->path, pattern_length, (int)least) : 0;
        if (number < 0)
            continue;
        *position = first + number + 1;
        return name_entry(entry, rest, length, number, type);
    }
    errno = 0;
    return false;
}
