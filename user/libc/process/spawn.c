/* posix_spawn: the parent loads the program onto the child's Budget and starts it, without copying itself. */
#include <fcntl.h>
#include <idl/process.h>
#include <shoal/runtime.h>
#include <string.h>
#include <unistd.h>

#include "process.h"
#include "spawn_private.h"

struct spawning {
    struct program_request request;
    const struct __posix_spawnattr *attributes;
    struct descriptors descriptors;
    pid_t pid;
};

/* ---- file actions ---- */

static void replace(struct descriptors *d, int fd, struct open_file *file, bool close_on_exec)
{
    if (d->at[fd].file)
        file_release(d->at[fd].file);
    d->at[fd] = (struct descriptor){file, close_on_exec};
}

static int apply(struct descriptors *d, const struct spawn_action *action)
{
    struct open_file *file = NULL;
    if (action->kind == SPAWN_OPEN) {
        int fd = open(action->path, action->flags | O_CLOEXEC, action->mode);
        if (fd < 0)
            return errno;
        file = file_of(fd);
        shoal_fd_discard(fd);
    } else if (action->kind == SPAWN_DUP2) {
        file = action->from < d->count ? d->at[action->from].file : NULL;
        if (!file)
            return EBADF;
        __atomic_add_fetch(&file->refs, 1, __ATOMIC_RELAXED);
    }
    replace(d, action->fd, file, action->flags & O_CLOEXEC);
    return 0;
}

static int make_descriptors(struct descriptors *d, const struct spawn_action *first)
{
    int count = 0;
    for (const struct spawn_action *at = first; at; at = at->next)
        count = at->fd < count ? count : at->fd + 1;
    int error = program_errno(descriptors_copy(d, count));
    for (const struct spawn_action *at = first; at && !error; at = at->next)
        error = apply(d, at);
    return error;
}

/* ---- starting ---- */

static err_t apply_attributes(const struct __posix_spawnattr *a, const struct new_child *child,
                              const struct loaded *loaded)
{
    uint64_t ignored = process_own_state().ignored & ~(a->flags & POSIX_SPAWN_SETSIGDEF ? a->defaults : 0);
    uint64_t mask = a->flags & POSIX_SPAWN_SETSIGMASK ? a->mask : signals_mask(0, 0);
    err_t err = E_OK;
    os_control(loaded->process, OP_PROCESS_ACTIONS, ignored, 0, 0, 0);
    os_control(loaded->thread, OP_THREAD_MASK, 0, mask & ~SIGNAL_BIT(SIGNAL_CANCEL), 0, 0);
    limits_apply(loaded->process);
    signal_pass_child_options(child->self, !(ignored & SIGNAL_BIT(SIGCHLD)));
    if (a->flags & POSIX_SPAWN_SETSID)
        err = process_new_session(child->self, DEADLINE_NEVER);
    if (!err && (a->flags & POSIX_SPAWN_SETPGROUP))
        err = process_set_group(child->self, DEADLINE_NEVER, 0, (uint32_t)a->group);
    return err == E_ACCESS ? E_NOT_PERMITTED : err;
}

/* A handle that was closed, or whose giver has ended, is left out. */
static void drop_dead_handles(struct load *load)
{
    for (uint32_t slot = 0; slot < STARTUP_HANDLES; slot++) {
        handle_t copy;
        if (load->handles[slot] && os_handle_dup(load->handles[slot], 0, &copy) == E_OK)
            os_handle_close(copy);
        else
            load->handles[slot] = HANDLE_NONE;
    }
}

static err_t start(const struct spawning *s, const struct new_child *child, struct program *p)
{
    struct thread_registers first = {.rip = p->loaded.entry, .rsp = p->loaded.stack_high, .rdi = STARTUP_VA};
    program_pass_handles(p);
    drop_dead_handles(&p->load);
    p->load.handles[STARTUP_CONTROL] = child->self;
    p->load.process_id = child->startup_id;
    err_t err = os_load_thread(&p->load, &p->loaded);
    if (!err)
        err = program_finish(p, &s->descriptors, p->loaded.process);
    if (!err)
        err = apply_attributes(s->attributes, child, &p->loaded);
    if (!err)
        err = os_control(p->loaded.thread, OP_THREAD_REGISTERS, (uint64_t)&first, true, 0, 0).err;
    if (!err)
        err = child_attach(child, p->loaded.process, p->loaded.thread);
    if (err) {
        os_load_abandon(&p->loaded);
        return err;
    }
    os_handle_close(p->loaded.thread);
    return os_handle_close(p->loaded.process);
}

static int try_once(const char *path, struct spawning *s)
{
    struct new_child child;
    struct program p;
    err_t err = child_create(&child);
    if (err)
        return program_errno(err);
    s->request.path = path;
    s->pid = (pid_t)child.pid;
    err = program_load(&p, &s->request, child.budget);
    if (!err)
        err = start(s, &child, &p);
    program_free(&p);
    child_close(&child);
    return program_errno(err);
}

static int try_path(const char *path, void *context)
{
    for (;;) {
        const handle_t server = libc_process_server();
        const int error = try_once(path, context);
        if (!error || !process_server_has_restarted(server))
            return error;
    }
}

static int spawn(pid_t *pid, struct program_request request, bool search, const posix_spawn_file_actions_t *actions,
                 const posix_spawnattr_t *attributes)
{
    static const struct __posix_spawnattr none;
    struct spawning s = {.request = request, .attributes = attributes ? *attributes : &none};
    int error = make_descriptors(&s.descriptors, actions ? (*actions)->first : NULL);
    signals_hold();
    if (!error)
        error = search ? program_search(request.path, try_path, &s) : try_path(request.path, &s);
    descriptors_free(&s.descriptors);
    if (!error && pid)
        *pid = s.pid;
    signals_release();
    return error;
}

/* A file named by its path needs no execute bit. */
int posix_spawn(pid_t *restrict pid, const char *restrict path, const posix_spawn_file_actions_t *actions,
                const posix_spawnattr_t *restrict attributes, char *const argv[], char *const envp[])
{
    return spawn(pid, (struct program_request){path, argv, envp ? envp : environ, false}, false, actions, attributes);
}

int posix_spawnp(pid_t *restrict pid, const char *restrict name, const posix_spawn_file_actions_t *actions,
                 const posix_spawnattr_t *restrict attributes, char *const argv[], char *const envp[])
{
    return spawn(pid, (struct program_request){name, argv, envp ? envp : environ, !strchr(name, '/')}, true, actions,
                 attributes);
}
