/* Serves the paths that libc's route brings to /proc and /sys. An open file is an anonymous copy of the text, which is
 * made again when it is read from its start. For libc it is read-only, so that a write fails there and comes here. */
#include <base/try.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "proc_nodes.h"

__thread enum proc_use proc_use;

/* Where a walk has led. */
struct found {
    struct proc_tree tree;
    struct vfs_place place;
    const struct proc_file *file;
    struct proc_subject subject;
};

static bool is_refused(void)
{
    if (proc_use != PROC_ALLOWED)
        proc_use = PROC_WAS_NEEDED;
    return proc_use != PROC_ALLOWED;
}

/* `flags` are enum open_flags. */
static err_t find(const char *path, bool follow, uint32_t flags, struct found *f)
{
    const struct vfs v = proc_vfs(memset(&f->tree, 0, sizeof f->tree));
    if (is_refused())
        return E_ACCESS;
    const err_t err = vfs_open(&v, &(struct vfs_path){.text = path, .follow = follow}, flags, 0, &f->place);
    if (err == E_READ_ONLY)
        return f->place.exists ? E_ACCESS : E_NO_ENTRY;
    if (err)
        return err;
    f->file = node_file(f->place.node.id);
    f->subject = node_subject(&f->tree, f->place.node.id);
    return E_OK;
}

static err_t advance(const char *path, bool follow, struct proc_stop *out)
{
    char head[2 * VFS_TARGET_BYTES];
    struct proc_tree tree = {0};
    const struct vfs v = proc_vfs(&tree);
    struct vfs_stop stop = {.head = head};
    if (is_refused())
        return E_ACCESS;
    const err_t err = vfs_advance(&v, &(struct vfs_path){.text = path, .follow = follow}, VFS_ROOT, &stop);
    if (err)
        return err;
    out->kind = stop.kind;
    out->file = tree.linked;
    out->rest = stop.rest + (stop.kind == PATH_STOP_MOUNT); /* the ".." that leads to the root becomes "/." */
    node_path(&tree, stop.kind == PATH_STOP_MOUNT || head[0] == '/' ? VFS_ROOT : stop.directory, out->head);
    strlcat(out->head, "/", sizeof out->head);
    strlcat(out->head, head, sizeof out->head);
    return E_OK;
}

/* ---- texts and attributes ---- */

/* Returns 0, and then the caller frees the text, or an errno value. */
static int text_of(const struct proc_file *file, const struct proc_subject *s, char **text_out, size_t *bytes_out)
{
    int error = 0;
    *text_out = NULL;
    FILE *to = open_memstream(text_out, bytes_out);
    if (!to)
        return ENOMEM;
    if (file->text)
        fputs(file->text, to);
    else if (file->write)
        file->write(to, s->number);
    else if (file->of_part)
        file->of_part(to, s, file->part);
    else if (file->of_process)
        error = file->of_process(to, s);
    const bool failed = ferror(to);
    if (fclose(to) == 0 && !failed && !error)
        return 0;
    free(*text_out);
    if (error)
        return error;
    return ENOMEM;
}

err_t proc_link_text(const struct proc_file *link, const struct proc_subject *s, char target_out[PATH_BYTES])
{
    size_t bytes;
    char *text;
    switch (text_of(link, s, &text, &bytes)) {
    case 0:
        strlcpy(target_out, text, PATH_BYTES);
        free(text);
        return bytes < PATH_BYTES ? E_OK : E_TOO_LONG;
    case ESRCH:
    case ENOENT:
        return E_NO_ENTRY;
    case EACCES:
        return E_ACCESS;
    case ETIMEDOUT:
        return E_TIMED_OUT;
    case ENOMEM:
        return E_NO_MEMORY;
    default:
        return E_IO;
    }
}

static err_t read_link(const char *path, char target_out[PATH_BYTES])
{
    struct found f;
    TRY(find(path, false, OPEN_NAME_ONLY, &f));
    if (f.place.node.kind != FILE_SYMLINK)
        return E_INVALID;
    return proc_link_text(f.file, &f.subject, target_out);
}

static err_t attributes(const char *path, bool follow, struct file_attributes *out)
{
    char canonical[PROC_PATH_BYTES];
    struct found f;
    const struct vfs_node *node = &f.place.node;
    TRY(find(path, follow, OPEN_NAME_ONLY, &f));
    node_path(&f.tree, node->id, canonical);
    *out = (struct file_attributes){
        node->kind, node->mode, 1, node->user, node->group, FILE_DEVICE_PROC, .inode = inode_of_path(canonical)};
    if (node_ends_with(node->id, "/fd/#"))
        out->mode = proc_descriptor_mode(&f.subject);
    if (node_ends_with(node->id, "/task")) { /* programs count their threads by it */
        out->links = 2;
        for (int id = 0; id < INT32_MAX; id++) {
            id = proc_next_thread(f.subject.pid, id);
            if (id < 0)
                break;
            out->links++;
        }
    }
    return E_OK;
}

/* ---- open files ---- */

/* Returns 0 or an errno value. */
static int fill_copy(handle_t copy, const struct found *f, bool is_new)
{
    char *text;
    size_t bytes;
    uint32_t written = 0;
    err_t err = E_OK;
    const int error = text_of(f->file, &f->subject, &text, &bytes);
    if (error)
        return error;
    for (size_t at = 0; !err && at < bytes; at += written)
        err = file_write(copy, DEADLINE_NEVER, at, text + at, (uint32_t)MIN(bytes - at, FILE_WRITE_DATA_MAX), &written);
    free(text);
    return err || (!is_new && file_truncate(copy, DEADLINE_NEVER, bytes)) ? ENOMEM : 0;
}

/* The descriptor of a directory is one of the root, and its note says what it stands for. */
static int open_found(const struct found *f, uint32_t flags, bool close_on_exec)
{
    const bool is_directory = f->place.node.kind == FILE_DIRECTORY;
    struct note note = {.kind = is_directory ? NOTE_PROC_DIRECTORY : NOTE_PROC_FILE};
    const int for_open = close_on_exec ? O_CLOEXEC : 0;
    const unsigned for_copy = close_on_exec ? MFD_CLOEXEC : 0;
    const int fd = is_directory ? open("/", O_RDONLY | O_DIRECTORY | for_open) : memfd_create("proc", for_copy);
    if (fd < 0)
        return -1;
    shoal_fd_forbid_writes(fd);
    if (flags & OPEN_WRITE)
        note.proc_access = flags & OPEN_READ ? O_RDWR : O_WRONLY;
    node_path(&f->tree, f->place.node.id, note.proc);
    int error = 0;
    if (!is_directory && f->file->is_memory && (flags & (OPEN_READ | OPEN_WRITE)))
        error = proc_memory_open(f->subject.pid, &note);
    else if (!is_directory && (flags & OPEN_READ))
        error = fill_copy(shoal_fd_handle(fd), f, true);
    if (!error && note_add(fd, note))
        return fd;
    close(fd);
    if (!error)
        error = ENOMEM;
    errno = error;
    return -1;
}

static err_t open_path(const char *path, bool follow, uint32_t flags, bool close_on_exec, int *result_out)
{
    struct found f;
    const err_t err = find(path, follow, flags, &f);
    if (err)
        return err;
    if ((node_ends_with(f.place.node.id, "/fd") || node_ends_with(f.place.node.id, "/fdinfo")) &&
        !proc_shows_files(f.subject.pid))
        return E_ACCESS;
    *result_out = open_found(&f, flags, close_on_exec);
    return E_OK;
}

long proc_refresh(int fd, const struct note *note)
{
    struct found f;
    return find(note->proc, false, OPEN_READ, &f) ? -ESRCH : -fill_copy(shoal_fd_handle(fd), &f, false);
}

long proc_write(int fd, const struct iovec *pieces, int count, off_t offset)
{
    char text[64] = "";
    size_t bytes = 0;
    struct found f;
    const struct note *note = note_of(fd);
    if (!note || note->proc_access == O_RDONLY)
        return -EBADF;
    if (note->kind == NOTE_PROC_MEMORY)
        return proc_memory_copy(fd, note, pieces, count, offset, true);
    const err_t err = find(note->proc, false, OPEN_WRITE, &f);
    if (err)
        return err == E_ACCESS ? -EACCES : -ESRCH;
    for (int i = 0; i < count; bytes += pieces[i++].iov_len)
        if (bytes < sizeof text && pieces[i].iov_len)
            memcpy(text + bytes, pieces[i].iov_base, MIN(pieces[i].iov_len, sizeof text - 1 - bytes));
    const int error = bytes ? f.file->set(&f.subject, text) : 0;
    return error ? -error : (long)bytes;
}

static const char *directory_path(int fd)
{
    const struct note *note = note_of(fd);
    return note && note->kind == NOTE_PROC_DIRECTORY ? note->proc : NULL;
}

void proc_begin(void)
{
    static const struct proc_mount mount = {advance, attributes, read_link, open_path, directory_path};
    char *released = shoal_inherited_more()->proc_directory; /* from the runtime in a checkpoint of release 0.4 */
    const char *current = (const char *)shoal_directory_span().address;
    shoal_proc_mount = &mount;
    released[PROC_PATH_BYTES - 1] = 0;
    if (*released && current[1] && strncmp(released, current, strlen(current)) == 0)
        (void)chdir(released);
    *released = 0;
}
