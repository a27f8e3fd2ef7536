/* signalfd. The descriptor is a counter, so that poll and epoll work on it. It is not 0 while a signal may be pending;
 * a thread that the kernel notifies of every signal adds to it. Reading takes the signals themselves from the kernel.
 * After exec the descriptor is only a counter. */
#include <abi/signal_watch.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/names.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "files/readiness/readiness.h"

static_assert(sizeof(struct signalfd_siginfo) == 128, "as on Linux");

struct signal_file {
    uint64_t set;
    struct open_file *file;
    struct signal_file *next;
};

static struct os_mutex lock; /* of all that follows, and of the sets */
static struct signal_file *files;
static handle_t watch;

static void enter(void)
{
    signals_hold();
    os_mutex_lock(&lock);
}

static void leave(void)
{
    os_mutex_unlock(&lock);
    signals_release();
}

static void post(const struct signal_file *s, uint64_t signals)
{
    if (s->set & signals)
        (void)file_write(s->file->handle, DEADLINE_NEVER, FILE_OFFSET_OWN, &(uint64_t){1}, sizeof(uint64_t), NULL);
}

static void post_all(uint64_t signals)
{
    enter();
    for (const struct signal_file *s = files; s; s = s->next)
        post(s, signals);
    leave();
}

void signalfds_update(void)
{
    if (__atomic_load_n(&files, __ATOMIC_RELAXED))
        post_all(shoal_signals_pending());
}

static void post_sent_signals(void *unused)
{
    for (uint64_t signals;;)
        if (os_wait(watch, UINT64_MAX, DEADLINE_NEVER, &signals) == E_OK)
            post_all(signals);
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

void signalfd_free(struct signal_file *s)
{
    enter();
    struct signal_file **link = &files;
    while (*link != s)
        link = &(*link)->next;
    *link = s->next;
    leave();
    free(s);
}

/* The child reads its own signals, so it needs its own counters and thread. Without them its descriptors fail. */
void signalfds_forked(void)
{
    lock = (struct os_mutex){0};
    if (watch)
        os_handle_close(watch);
    watch = HANDLE_NONE;
    for (struct signal_file *s = files; s; s = s->next) {
        os_handle_close(s->file->handle);
        s->file->handle = HANDLE_NONE;
        (void)names_counter(mount_local_names(), DEADLINE_NEVER, COUNTER_EVENTS, 0, &s->file->handle);
    }
    if (files && watch_signals())
        signalfds_update();
}

static int change(struct open_file *file, uint64_t set, bool is_new)
{
    enter();
    struct signal_file *s = is_new && watch_signals() ? malloc(sizeof *s) : NULL;
    if (s) {
        *s = (struct signal_file){.file = file, .next = files};
        files = file->signals = s;
    }
    if (file->signals) {
        file->signals->set = set;
        post(file->signals, shoal_signals_pending());
    }
    leave();
    if (file->signals)
        return 0;
    return libc_fail(is_new ? ENOMEM : EINVAL);
}

int shoal_signalfd(int fd, uint64_t set, int flags)
{
    const bool is_new = fd == -1;
    if (flags & ~(SFD_NONBLOCK | SFD_CLOEXEC))
        return libc_fail(EINVAL);
    if (is_new) {
        fd = counter_open(COUNTER_EVENTS, 0, flags);
        if (fd < 0)
            return -1;
    }
    struct open_file *file = file_of(fd);
    if (!file)
        return -1;
    const int failed = change(file, set, is_new);
    file_release(file);
    if (failed && is_new)
        close(fd);
    return failed ? -1 : fd;
}

int signalfd(int fd, const sigset_t *set, int flags)
{
    return shoal_signalfd(fd, *set & USER_SIGNALS, flags);
}

bool shoal_is_signalfd(int fd)
{
    struct open_file *file = __atomic_load_n(&files, __ATOMIC_RELAXED) ? file_for_reading(fd) : NULL;
    const bool is = file && file->signals;
    if (file)
        file_release(file);
    return is;
}

static struct signalfd_siginfo record_of(int number, uint64_t detail)
{
    siginfo_t info;
    shoal_signal_describe(&info, number, detail);
    const bool timer = info.si_code == SI_TIMER;
    const int overruns = timer ? timer_getoverrun((timer_t)signal_own_value(detail)) : 0;
    return (struct signalfd_siginfo){.ssi_signo = (uint32_t)number,
                                     .ssi_code = info.si_code,
                                     .ssi_pid = timer ? 0 : (uint32_t)info.si_pid,
                                     .ssi_uid = info.si_uid,
                                     .ssi_tid = timer ? (uint32_t)signal_own_value(detail) : 0,
                                     .ssi_overrun = overruns > 0 ? (uint32_t)overruns : 0,
                                     .ssi_status = info.si_status,
                                     .ssi_int = info.si_value.sival_int,
                                     .ssi_ptr = (uint64_t)info.si_value.sival_ptr,
                                     .__detail = detail};
}

err_t signalfd_read(struct open_file *file, void *to, size_t bytes, uint32_t *count_out)
{
    uint64_t deadline = file->flags & O_NONBLOCK ? DEADLINE_POLL : DEADLINE_NEVER, detail, count;
    struct sys_result taken = {E_INVALID, 0};
    *count_out = 0;
    for (struct signalfd_siginfo record; *count_out + sizeof record <= bytes; *count_out += sizeof record) {
        taken =
            os_control(os_self()->handle, OP_THREAD_TAKE_SIGNAL, file->signals->set, deadline, (uint64_t)&detail, 0);
        if (taken.err)
            break;
        record = record_of((int)taken.value, detail);
        memcpy((char *)to + *count_out, &record, sizeof record);
        deadline = DEADLINE_POLL;
    }
    enter();
    (void)file_read(file->handle, DEADLINE_NEVER, FILE_OFFSET_OWN, sizeof count, &count, sizeof count, NULL);
    post(file->signals, shoal_signals_pending());
    leave();
    if (*count_out)
        return E_OK;
    return taken.err == E_TIMED_OUT ? E_AGAIN : taken.err;
}
