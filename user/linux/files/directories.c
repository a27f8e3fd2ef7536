/* Reading directories. The position of a descriptor is kept in its note. Outside /proc it is the number of entries
 * read. */
#include <string.h>
#include <unistd.h>

#include "files.h"

struct linux_dirent {
    uint64_t inode;
    int64_t next;
    uint16_t bytes;
    uint8_t type;
    char name[];
};

static struct note *directory_note(int fd)
{
    struct note *note = note_of(fd);
    if (note && note->kind != NOTE_DIRECTORY && note->kind != NOTE_PROC_DIRECTORY)
        call_fail(ENOTDIR);
    if (note)
        return note;
    DIR *directory = fdopendir(fd);
    if (!directory)
        call_fail(errno);
    note = note_add(fd, (struct note){.kind = NOTE_DIRECTORY, .directory = directory});
    if (!note || note->directory != directory)
        fdclosedir(directory);
    if (!note)
        call_fail(ENOMEM);
    return note;
}

/* The entry at the position; NULL at the end, and with errno after an error. */
static const struct dirent *peek(struct note *note, struct dirent *buffer, long *next_out)
{
    errno = 0;
    *next_out = note->position + (note->kind != NOTE_PROC_DIRECTORY);
    if (note->kind == NOTE_PROC_DIRECTORY)
        return proc_list(note->proc, next_out, buffer) ? buffer : NULL;
    return note->unread ? note->unread : (note->unread = readdir(note->directory));
}

LINUX_CALL(getdents64, int fd, void *to, int capacity)
{
    char *next = writable(to, (unsigned)capacity), *end = next + (unsigned)capacity;
    struct note *note = directory_note(fd);
    struct dirent buffer;
    const struct dirent *entry;
    for (long after;;) {
        entry = peek(note, &buffer, &after);
        if (!entry)
            break;
        const size_t bytes = (offsetof(struct linux_dirent, name) + entry->d_namlen + 1 + 7) & ~7ul;
        if (bytes > (size_t)(end - next))
            break;
        struct linux_dirent *record = memset(next, 0, bytes);
        record->inode = entry->d_ino;
        record->next = note->position = after;
        record->bytes = (uint16_t)bytes;
        record->type = entry->d_type;
        memcpy(record->name, entry->d_name, entry->d_namlen);
        note->unread = NULL;
        next += bytes;
    }
    if (next != to)
        return next - (char *)to;
    return entry ? -EINVAL : -errno;
}

/* Its records have the same length, with the type in the last byte instead of before the name. */
LINUX_CALL(getdents, int fd, void *to, int capacity)
{
    const long bytes = linux_getdents64(fd, to, capacity);
    for (long at = 0; at < bytes;) {
        struct linux_dirent *record = (struct linux_dirent *)((char *)to + at);
        const uint8_t type = record->type;
        memmove((char *)record + offsetof(struct linux_dirent, type), record->name, strlen(record->name) + 1);
        at += record->bytes;
        ((uint8_t *)to)[at - 1] = type;
    }
    return bytes;
}

long directory_seek(struct note *note, off_t offset, int whence)
{
    if (whence == SEEK_CUR && offset == 0)
        return note->position;
    if (whence != SEEK_SET || offset < 0)
        return -EINVAL;
    if (note->directory) {
        rewinddir(note->directory);
        seekdir(note->directory, offset);
    }
    note->unread = NULL;
    return note->position = offset;
}
