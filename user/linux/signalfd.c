/* signalfd. The descriptor is the reading end of a pipe, so that poll and epoll work on it. The pipe holds one byte
 * while a signal may be pending; a thread that the kernel notifies of every signal puts it there. Reading takes the
 * signals themselves from the kernel. After exec the descriptor is only a pipe. */
#include <abi/file.h>
#include <abi/signal_watch.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "files.h"

/* All under the runtime's lock. */
struct signal_file {
    uint32_t references;
    uint64_t set;
    handle_t reader, writer;
    bool posted; /* the byte is in the pipe */
    struct signal_file *next;
};

static struct signal_file *files;
static handle_t watch;

struct linux_signalfd_siginfo {
    int32_t number, error, code, pid;
    uint32_t uid, fd, timer, band, overruns, trap;
    int32_t status, value_int;
    uint64_t value, unused[9];
};
_Static_assert(sizeof(struct linux_signalfd_siginfo) == 128, "struct signalfd_siginfo");

static void set_posted(struct signal_file *file, bool posted)
{
    char byte = 0;
    uint32_t count;
    if (posted && !file->posted)
        (void)file_write(file->writer, DEADLINE_NEVER, FILE_OFFSET_OWN, &byte, 1, &count);
    if (!posted && file->posted)
        (void)file_read(file->reader, DEADLINE_NEVER, FILE_OFFSET_OWN, 1, &byte, 1, &count);
    file->posted = posted;
}

static void post(uint64_t signals)
{
    runtime_lock();
    for (struct signal_file *file = files; file; file = file->next)
        if (file->set & signals)
            set_posted(file, true);
    runtime_unlock();
}

void signalfds_update(void)
{
    if (__atomic_load_n(&files, __ATOMIC_RELAXED))
        post(signals_pending());
}

static void post_sent_signals(void *unused)
{
    for (uint64_t signals;;)
        if (os_wait(watch, UINT64_MAX, DEADLINE_NEVER, &signals) == E_OK)
            post(signals);
}

static bool watch_signals(void)
{
    if (watch || os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &watch) != E_OK)
        return watch;
    if (!os_control(os_process(), OP_PROCESS_WATCH, watch, UINT64_MAX, WATCH_SIGNALS, 0).err &&
        !shoal_thread_start(post_sent_signals, NULL))
        return true;
    os_handle_close(watch);
    watch = HANDLE_NONE;
    return false;
}

static void close_pipe(struct signal_file *file)
{
    os_handle_close(file->reader);
    os_handle_close(file->writer);
}

/* Returns a descriptor for the reading end, or -1. */
static int open_pipe(struct signal_file *file, int flags)
{
    int ends[2];
    if (!watch_signals() || pipe2(ends, flags))
        return -1;
    file->reader = descriptor_handle(ends[0]);
    file->writer = descriptor_handle(ends[1]);
    file->posted = false;
    close(ends[1]);
    return ends[0];
}

void signal_file_hold(struct signal_file *file)
{
    runtime_lock();
    file->references++;
    runtime_unlock();
}

void signal_file_release(struct signal_file *file)
{
    runtime_lock();
    if (--file->references == 0) {
        struct signal_file **link = &files;
        while (*link != file)
            link = &(*link)->next;
        *link = file->next;
        close_pipe(file);
        free(file);
    }
    runtime_unlock();
}

/* The child reads its own signals, so it needs its own pipes and thread. */
void signalfds_forked(void)
{
    if (watch)
        os_handle_close(watch);
    watch = HANDLE_NONE;
    for (struct signal_file *file = files; file; file = file->next) {
        close_pipe(file);
        const int fresh = open_pipe(file, 0);
        for (int fd = 0; fresh >= 0 && fd < shoal_fd_end(); fd++) {
            const struct note *note = note_of(fd);
            if (!note || note->signals != file)
                continue;
            fcntl(fresh, F_SETFL, (long)fcntl(fd, F_GETFL));
            dup3(fresh, fd, fcntl(fd, F_GETFD) ? O_CLOEXEC : 0);
        }
        close(fresh);
    }
}

static long create(uint64_t set, int flags)
{
    struct signal_file *file = calloc(1, sizeof *file);
    if (!file)
        return -ENOMEM;
    runtime_lock();
    const int fd = open_pipe(file, flags);
    *file = (struct signal_file){1, set, file->reader, file->writer, false, files};
    files = file;
    runtime_unlock();
    if (fd >= 0 && file->reader && file->writer && note_add(fd, (struct note){.kind = NOTE_SIGNALS, .signals = file}))
        return fd;
    const int error = fd < 0 && errno == EMFILE ? EMFILE : ENOMEM;
    close(fd);
    signal_file_release(file);
    return -error;
}

LINUX_CALL(signalfd4, int fd, const uint64_t *mask, size_t mask_bytes, int flags)
{
    const uint64_t set = guest_signal_set(mask, mask_bytes);
    const struct note *note = note_of(fd);
    if (fd != -1 && (!note || !note->signals))
        return fcntl(fd, F_GETFD) < 0 ? -EBADF : -EINVAL;
    if (note)
        __atomic_store_n(&note->signals->set, set, __ATOMIC_RELAXED);
    const long outcome = note ? fd : create(set, descriptor_flags(flags));
    signalfds_update();
    return outcome;
}

LINUX_CALL(signalfd, int fd, const uint64_t *mask, size_t mask_bytes)
{
    return linux_signalfd4(fd, mask, mask_bytes, 0);
}

static struct linux_signalfd_siginfo record_of(struct linux_siginfo info)
{
    enum { CODE_TIMER = -2 };
    struct linux_signalfd_siginfo record = {.number = info.number, .code = info.code};
    if (info.code == CODE_TIMER) {
        record.timer = (uint32_t)info.pid;
        record.overruns = info.uid;
    } else {
        record.pid = info.pid;
        record.uid = info.uid;
    }
    record.status = info.code > 0 ? info.status : 0;
    record.value = info.code < 0 ? info.value : 0;
    record.value_int = (int32_t)record.value;
    return record;
}

long signal_file_read(struct signal_file *file, int fd, void *to, size_t bytes)
{
    struct linux_signalfd_siginfo record;
    uint64_t deadline = fcntl(fd, F_GETFL) & O_NONBLOCK ? DEADLINE_POLL : DEADLINE_NEVER, detail;
    size_t done = 0;
    int number = 0;
    signal_file_hold(file);
    for (; done + sizeof record <= bytes && (number = shoal_signal_take(file->set, deadline, &detail)) > 0;
         done += sizeof record) {
        record = record_of(signal_describe_linux(number, detail));
        memcpy((char *)to + done, &record, sizeof record);
        deadline = DEADLINE_POLL;
    }
    const int error = number ? errno : EINVAL;
    runtime_lock();
    set_posted(file, signals_pending() & file->set);
    runtime_unlock();
    signal_file_release(file);
    return done ? (long)done : -error;
}
