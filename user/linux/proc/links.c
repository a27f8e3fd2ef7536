/* The links of /proc/PID: descriptors, the working directory, the root and the program. The process server copies
 * another process's handles, so that process may be stopped or busy. */
#include <abi/devices.h>
#include <abi/directory.h>
#include <abi/mounts.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/process.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/files.h>
#include <shoal/mounts.h>
#include <string.h>
#include <unistd.h>

#include "proc.h"

err_t proc_error(err_t of_server)
{
    if (of_server == E_NOT_SUPPORTED || of_server == E_BAD_SYSCALL)
        return E_ACCESS;
    return of_server == E_NOT_FOUND ? E_NO_ENTRY : of_server;
}

/* ---- names ---- */

/* A file without a name shows as one from O_TMPFILE does on Linux. */
const char *proc_file_name_in(const struct proc_view *view, struct shown_name *name)
{
    if (!name->path[0])
        snprintf(name->path, sizeof name->path, "%s/#%lu (deleted)",
                 name->device == FILE_DEVICE_DATA ? MOUNT_DATA : "/tmp", name->inode);
    else if (view->is_own)
        shoal_name_as_seen(name);
    else if (view->root)
        shoal_name_in_root(view->root, name);
    proc_view_reach_input(view, name->path);
    return name->path;
}

const char *proc_file_name(struct shown_name *name)
{
    return proc_file_name_in(&(struct proc_view){.is_own = true}, name);
}

static void write_file_name(FILE *to, pid_t pid, struct shown_name *name)
{
    struct proc_view view;
    (void)proc_view_open(pid, &view);
    fputs(proc_file_name_in(&view, name), to);
    proc_view_close(&view);
}

static void write_terminal(FILE *to, uint32_t device)
{
    enum { PTY_MAJOR = 136 };
    if (DEVICE_MAJOR(device) == PTY_MAJOR)
        fprintf(to, "/dev/pts/%u", DEVICE_MINOR(device));
    else
        fputs(device == DEVICE_PTY_MASTER ? "/dev/ptmx" : "/dev/tty", to);
}

/* Closes the file. */
static int write_linked(FILE *to, pid_t pid, const struct linked_file *file)
{
    struct file_attributes a;
    struct shown_name name = {0};
    const uint64_t deadline = shoal_linked_deadline(file);
    const err_t err = shoal_linked_attributes(file, &a);
    const bool is_named = !err && (!file_name(file->handle, deadline, &name.device, &name.inode, name.path) ||
                                   (a.kind == FILE_DIRECTORY && !file_path(file->handle, deadline, name.path)));
    os_handle_close(file->handle);
    if (err)
        return shoal_errno(err);
    if (is_named && (name.path[0] || a.kind == FILE_REGULAR || a.kind == FILE_DIRECTORY))
        write_file_name(to, pid, &name);
    else if (a.kind == FILE_TERMINAL)
        write_terminal(to, device_of_inode(a.inode));
    else if (a.kind == FILE_PIPE || a.kind == FILE_SOCKET)
        fprintf(to, "%s:[%lu]", a.kind == FILE_PIPE ? "pipe" : "socket", a.inode);
    else
        fprintf(to, "%s:[%lu]", a.kind == FILE_REGULAR ? "file" : "anon_inode", a.inode);
    return 0;
}

/* ---- descriptors ---- */

/* The process has no handle for a file of its image that it reads by itself, so this opens the file anew. It fails
 * if the path has another file by now. */
__attribute__((noinline)) static err_t open_known(pid_t pid, int number, handle_t *file_out)
{
    char path[sizeof "/proc/4294967295/root" + PROCESS_KNOWN_DESCRIPTOR_PATH_MAX];
    struct stat status;
    uint32_t inode;
    char *in_image = path + sprintf(path, "/proc/%u/root", (unsigned)pid);
    if (process_known_descriptor(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, (uint32_t)number, in_image,
                                 &inode))
        return E_NO_ENTRY;
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return E_NO_ENTRY;
    const bool is_same = !fstat(fd, &status) && status.st_dev == FILE_DEVICE_IMAGE && (uint32_t)status.st_ino == inode;
    err_t err = E_NO_ENTRY;
    if (is_same)
        err = os_handle_dup(shoal_fd_handle(fd), RIGHTS_ALL, file_out);
    close(fd);
    return err;
}

/* The lowest one from *number on. Its flags include O_CLOEXEC. */
static err_t find_descriptor(pid_t pid, int *number, bool wants_handle, struct linked_file *out)
{
    uint32_t found = 0, flags = 0;
    bool closes = false;
    *out = (struct linked_file){.descriptor = -1};
    if (pid != getpid()) {
        err_t err = process_descriptor(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, (uint32_t)*number,
                                       wants_handle, &found, &flags, &closes, &out->handle);
        if (!err && wants_handle && !out->handle)
            err = open_known(pid, (int)found, &out->handle);
        *number = (int)found;
        out->flags = (int)flags | (closes ? O_CLOEXEC : 0);
        return proc_error(err);
    }
    for (int fd = *number; fd < shoal_fd_end(); fd++) {
        const int own = trace_owns(fd) ? -1 : fcntl(fd, F_GETFD);
        if (own < 0)
            continue;
        out->descriptor = *number = fd;
        out->flags = fcntl(fd, F_GETFL) | (own ? O_CLOEXEC : 0);
        if (wants_handle)
            return os_handle_dup(shoal_fd_handle(fd), RIGHTS_ALL, &out->handle);
        return E_OK;
    }
    return E_NO_ENTRY;
}

err_t proc_take_descriptor(const struct proc_subject *s, struct linked_file *out)
{
    int number = s->number;
    const err_t err = find_descriptor(s->pid, &number, true, out);
    if (err || number == s->number)
        return err;
    os_handle_close(out->handle);
    out->handle = HANDLE_NONE;
    return E_NO_ENTRY;
}

int proc_next_descriptor(pid_t pid, int least)
{
    struct linked_file unused;
    return find_descriptor(pid, &least, false, &unused) ? -1 : least;
}

bool proc_shows_files(pid_t pid)
{
    struct linked_file unused;
    return find_descriptor(pid, &(int){0}, false, &unused) != E_ACCESS;
}

uint32_t proc_descriptor_mode(const struct proc_subject *s)
{
    static const uint32_t modes[O_ACCMODE + 1] = {[O_RDONLY] = 0500, [O_WRONLY] = 0300, [O_RDWR] = 0700};
    struct linked_file file;
    return find_descriptor(s->pid, &(int){s->number}, false, &file) ? 0 : modes[file.flags & O_ACCMODE];
}

/* Of a descriptor that is itself a file of /proc or /sys; else NULL. */
static const char *path_in_proc(const struct proc_subject *s)
{
    const struct note *note = s->pid == getpid() ? note_of(s->number) : NULL;
    return note && note->proc[0] ? note->proc : NULL;
}

err_t follow_descriptor(const struct proc_subject *s, struct proc_link out)
{
    if (path_in_proc(s))
        return E_OK;
    return proc_take_descriptor(s, out.file);
}

int write_descriptor(FILE *to, const struct proc_subject *s)
{
    char terminal[PROC_PATH_BYTES];
    struct linked_file file;
    const char *known = path_in_proc(s);
    if (known || (s->pid == getpid() && !ttyname_r(s->number, terminal, sizeof terminal))) {
        fputs(known ? known : terminal, to);
        return 0;
    }
    const err_t err = proc_take_descriptor(s, &file);
    if (err)
        return shoal_errno(err);
    return write_linked(to, s->pid, &file);
}

/* Another process may hold the position itself. This one has given its own back for the handle. */
static void find_position(const struct proc_subject *s, const struct linked_file *file, uint64_t *position_out)
{
    if (s->pid == getpid() ||
        process_position(shoal_process_server(), DEADLINE_NEVER, (uint32_t)s->pid, (uint32_t)s->number, position_out))
        (void)file_seek(file->handle, shoal_linked_deadline(file), 0, SEEK_CUR, position_out);
}

int write_descriptor_state(FILE *to, const struct proc_subject *s)
{
    enum { LINUX_O_LARGEFILE = 0x8000 };
    struct linked_file file;
    struct file_attributes a;
    const struct note *note = s->pid == getpid() ? note_of(s->number) : NULL;
    uint64_t position = note ? (uint64_t)note->position : 0;
    err_t err = proc_take_descriptor(s, &file);
    if (!err)
        err = shoal_linked_attributes(&file, &a);
    if (!err && (a.kind == FILE_REGULAR || (a.kind == FILE_DIRECTORY && !note)))
        find_position(s, &file, &position);
    os_handle_close(file.handle);
    if (!err)
        fprintf(to, "pos:\t%lu\nflags:\t0%o\nmnt_id:\t%d\nino:\t%lu\n", position,
                open_flags_to_linux(file.flags) | (a.kind == FILE_REGULAR ? LINUX_O_LARGEFILE : 0),
                proc_mount_id(a.device), a.inode);
    return shoal_errno(err);
}

/* ---- directories and the program ---- */

/* There is no handle for the caller's own, which its name leads to. */
static err_t take_directory(pid_t pid, enum startup_handle slot, struct linked_file *out)
{
    *out = (struct linked_file){.descriptor = -1, .flags = O_PATH};
    if (pid == getpid())
        return E_OK;
    return proc_error(process_directory(shoal_process_server(), DEADLINE_NEVER, (uint32_t)pid, slot, &out->handle));
}

/* Leads to the path that the process has recorded as that part. */
static err_t follow_name(const struct proc_subject *s, process_writer *write, char target_out[PATH_BYTES])
{
    struct proc_view view;
    err_t err = proc_view_open(s->pid, &view);
    if (!err)
        err = proc_link_text(&(struct proc_file){.of_process = write}, s, target_out);
    if (!err)
        err = proc_view_reach(&view, target_out);
    proc_view_close(&view);
    return err;
}

static int write_recorded_program(FILE *to, const struct proc_subject *s)
{
    if (s->pid != getpid())
        return write_part(to, s->pid, PART_PROGRAM, true);
    fputs(layout.path, to);
    return 0;
}

int write_program(FILE *to, const struct proc_subject *s)
{
    char path[PATH_BYTES];
    struct proc_view view;
    const err_t err = proc_link_text(&(struct proc_file){.of_process = write_recorded_program}, s, path);
    if (err)
        return shoal_errno(err);
    (void)proc_view_open(s->pid, &view);
    proc_view_reach_input(&view, path);
    proc_view_close(&view);
    fputs(path, to);
    return 0;
}

int write_directory(FILE *to, const struct proc_subject *s)
{
    char path[PATH_BYTES];
    struct linked_file directory;
    if (s->pid == getpid()) {
        if (!getcwd(path, sizeof path))
            return errno;
        fputs(path, to);
        return 0;
    }
    if (take_directory(s->pid, STARTUP_DIRECTORY, &directory) || !directory.handle)
        return write_part(to, s->pid, PART_DIRECTORY, true);
    return write_linked(to, s->pid, &directory);
}

int write_root(FILE *to, const struct proc_subject *s)
{
    struct linked_file top;
    const err_t err = take_directory(s->pid, STARTUP_TOP, &top);
    if (top.handle)
        return write_linked(to, s->pid, &top);
    fputs("/", to);
    return shoal_errno(err);
}

err_t follow_root(const struct proc_subject *s, struct proc_link out)
{
    struct proc_view view;
    err_t err = take_directory(s->pid, STARTUP_TOP, out.file);
    if (err || out.file->handle)
        return err;
    err = proc_view_open(s->pid, &view);
    if (!err && !view.is_own)
        err = proc_view_open_top(&view, &out.file->handle);
    proc_view_close(&view);
    return err;
}

/* After chroot, only the root is a working directory without a handle. */
err_t follow_directory(const struct proc_subject *s, struct proc_link out)
{
    err_t err = take_directory(s->pid, STARTUP_DIRECTORY, out.file);
    if (!err && !out.file->handle)
        err = take_directory(s->pid, STARTUP_TOP, out.file);
    if (err || out.file->handle)
        return err;
    return follow_name(s, write_directory, out.target);
}

err_t follow_program(const struct proc_subject *s, struct proc_link out)
{
    return follow_name(s, write_recorded_program, out.target);
}
