/* Takes the place of the crashed process, creates the file and reports failures. */
#include <errno.h>
#include <fcntl.h>
#include <os/log.h>
#include <os/process_read.h>
#include <shoal/fd.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core.h"

#define REPORT_S 10 /* its standard error may be a full pipe */

struct crashed crashed;

static struct core_request request;
static char directory[SHOWN_NAME_BYTES], name[32];
static bool is_created;

bool peek(uint64_t address, void *to, uint64_t bytes)
{
    return os_process_read(crashed.process, address, to, bytes);
}

err_t peek_thread(size_t index, struct captured_thread *out)
{
    return capture(OP_CAPTURE_THREAD, crashed.process, index, out, 0).err;
}

static handle_t copy_handle(handle_t its)
{
    const struct sys_result r = os_control(crashed.process, OP_PROCESS_GRANT, its, RIGHTS_ALL, 1, 0);
    return r.err ? HANDLE_NONE : (handle_t)r.value;
}

/* Everybody can read the node's log, so it does not get the directory. */
static void report(enum log_severity severity, const char *what, const char *reason)
{
    struct shown_descriptor d;
    struct shown_file file;
    os_log_at(severity, "core: %s %s: %s", what, name, reason);
    alarm(REPORT_S);
    if (peek(request.descriptors + STDERR_FILENO * sizeof d, &d, sizeof d) && peek(d.file, &file, sizeof file))
        dprintf(shoal_fd_open(copy_handle(file.handle)), "%s: %s %s/%s: %s\n", crashed.info.name, what,
                directory[1] ? directory : "", name, reason);
}

_Noreturn void fail(const char *reason)
{
    if (is_created)
        unlink(name);
    (void)shoal_take_write_error();
    report(LOG_SEVERITY_ERROR, "cannot write", reason);
    os_exit(1, EXIT_FAILURE);
}

void require(err_t err)
{
    if (err)
        fail(err == E_GONE ? "the process was killed" : os_error_text(err));
}

/* False: it wants no core file. */
static bool read_request(void)
{
    struct rlimit limits[RLIM_NLIMITS];
    struct core_settings *s = &crashed.settings;
    const size_t head = offsetof(struct core_settings, exclusions);
    if (!peek(CORE_REQUEST_VA, &request, sizeof request) || !peek(request.limits, limits, sizeof limits) ||
        !peek(request.directory, directory, sizeof directory - 1) || !peek(request.settings, s, head) ||
        !peek(STARTUP_VA, &crashed.startup, sizeof crashed.startup))
        return false;
    crashed.limit_bytes = MIN(limits[RLIMIT_CORE].rlim_cur, limits[RLIMIT_FSIZE].rlim_cur);
    return crashed.limit_bytes && !s->forbidden && s->exclusion_count <= CORE_EXCLUSIONS_MAX &&
           peek(request.settings + head, s->exclusions, s->exclusion_count * sizeof *s->exclusions);
}

static void take_rights(void)
{
    static const enum startup_handle slots[] = {STARTUP_NAMES, STARTUP_CONTROL, STARTUP_ROOT};
    struct inherited_user user;
    for (size_t i = 0; i < sizeof slots / sizeof *slots; i++)
        os_startup_set(slots[i], copy_handle(crashed.startup.handles[slots[i]]));
    shoal_mounts_forget();
    if (!peek(request.user, &user, sizeof user) || user.group_count > sizeof user.groups / sizeof *user.groups)
        fail("the process has overwritten its ids");
    *shoal_inherited_user() = user;
}

/* By its handle, since it may have been renamed. A process has none in its root, or before it has used the directory.
 */
static void enter_directory(void)
{
    const handle_t *its = crashed.startup.handles;
    const bool has_top = crashed.startup.fd_mask & STARTUP_HAS_TOP;
    const char *path = has_top ? directory + strlen("/") : directory;
    if (its[STARTUP_DIRECTORY] && fchdir(shoal_fd_open(copy_handle(its[STARTUP_DIRECTORY]))) == 0)
        return;
    if ((has_top && fchdir(shoal_fd_open(copy_handle(its[STARTUP_TOP])))) || (path[0] && chdir(path)))
        fail(strerror(errno));
}

/* An old file is replaced, so that neither its mode nor a link decides who reads the memory. */
static int create(void)
{
    struct stat here;
    const bool inherits_group = stat(".", &here) == 0 && here.st_mode & S_ISGID;
    (void)unlink(name);
    const int fd = open(name, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (fd < 0)
        fail(strerror(errno));
    is_created = true;
    /* Without the admin role it stays the role's, as all its files do. */
    (void)fchown(fd, geteuid(), inherits_group ? (gid_t)-1 : getegid());
    return fd;
}

int main(int argc, char **argv)
{
    struct process_state state;
    char *notes;
    size_t notes_bytes;
    crashed.process = os_startup_handle(STARTUP_EXTRA);
    if (argc != 5 || os_control(crashed.process, OP_PROCESS_STATE, (uint64_t)&state, 0, 0, 0).err ||
        os_control(crashed.process, OP_PROCESS_INFO, (uint64_t)&crashed.info, 0, 0, 0).err || !read_request())
        return EXIT_FAILURE;
    crashed.signal = state.stop_signal;
    crashed.ids = (struct core_ids){atoi(argv[1]), atoi(argv[2]), atoi(argv[3]), atoi(argv[4])};
    snprintf(name, sizeof name, "core.%d", crashed.ids.pid);
    signal(SIGPIPE, SIG_IGN);
    take_rights();
    enter_directory();
    require(threads_read(is_linux(), &crashed.threads, &crashed.thread_count));
    FILE *stream = open_memstream(&notes, &notes_bytes);
    require(stream ? E_OK : E_NO_MEMORY);
    notes_write(stream);
    require(ferror(stream) || fclose(stream) ? E_NO_MEMORY : E_OK);
    output_begin(create(), notes, notes_bytes);
    memory_write();
    if (!output_end())
        report(LOG_SEVERITY_WARNING, "memory is missing from", "the size limit is too low (ulimit -c)");
    return EXIT_SUCCESS;
}
