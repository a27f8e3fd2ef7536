/* Running programs here, there, and under a lock. The program gets this one's name space, directory and descriptors, so
 * that no byte passes through here; it ends with this process. */
#include "shoal.h"

#include <abi/file.h>
#include <cli/exec.h>
#include <control/processes.h>
#include <errno.h>
#include <idl/cluster.h>
#include <idl/control.h>
#include <idl/process.h>
#include <images/start.h>
#include <os/account.h>
#include <os/fence.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <shoal/cluster.h>
#include <shoal/mounts.h>
#include <shoal/spawn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

extern char **environ;

#define START_MS 15000u

/* What programs started here may ask of the cluster, when it is less than this one may. */
static handle_t permitted_handle;
static bool permitted_nothing;
static handle_t permitted_names; /* likewise their name space */

struct start_options start_options;

/* The copy is one allocation. NULL: no memory. */
static char **copy_words(char *const *words)
{
    size_t count = 0, bytes = 0;
    for (; words[count]; count++)
        bytes += strlen(words[count]) + 1;
    char **copy = malloc((count + 1) * sizeof *copy + bytes);
    if (!copy)
        return NULL;
    char *text = (char *)(copy + count + 1);
    for (size_t i = 0; i < count; i++)
        text = stpcpy(copy[i] = text, words[i]) + 1;
    copy[count] = NULL;
    return copy;
}

static void free_words(struct launch *l)
{
    free((void *)l->spawn.arguments);
    free((void *)l->spawn.environment);
}

static void fill_spawn(struct launch *l, handle_t service, char **words)
{
    struct spawn *s = &l->spawn;
    l->task = start_options.task;
    l->stands_in = true;
    *s = (struct spawn){.service = service,
                        .path = l->path,
                        .arguments = copy_words(words),
                        .environment = copy_words(environ),
                        .directory = shoal_directory_name(l->directory),
                        .deadline = os_deadline_ms(START_MS)};
    s->handles[STARTUP_NAMES] = permitted_names ? permitted_names : os_startup_handle(STARTUP_NAMES);
    s->handles[STARTUP_CLUSTER] = permitted_handle;
    s->no_cluster = permitted_nothing;
    for (uint32_t fd = 0; fd < 3; fd++)
        os_spawn_fd(s, fd, os_startup_handle(STARTUP_STDIN + fd));
    if (start_options.names)
        s->handles[STARTUP_NAMES] = start_options.names;
    if (start_options.input)
        os_spawn_fd(s, 0, start_options.input);
    if (start_options.output)
        os_spawn_fd(s, 1, start_options.output);
    if (start_options.errors)
        os_spawn_fd(s, 2, start_options.errors);
    s->memory_bytes = start_options.memory_bytes;
    s->cpu_millis = start_options.cpu_millis;
    s->leased = start_options.leased;
    s->contained = start_options.leased || start_options.contained;
}

/* /bin/NAME, or the path made absolute. */
static bool program_path(const char *name, char *path, size_t room)
{
    char cwd[1024] = "";
    if (!strchr(name, '/'))
        return (size_t)snprintf(path, room, "/bin/%s", name) < room;
    if (name[0] != '/')
        shoal_directory_name(cwd);
    return (size_t)snprintf(path, room, "%s%s%s", cwd, cwd[0] ? "/" : "", name) < room;
}

static err_t spawn_or_join(struct spawn *s, uint64_t task, struct spawned *spawned)
{
    s->held = task != 0;
    err_t err = os_spawn(s, spawned);
    if (err || !s->held)
        return err;
    err = control_join(spawned->control, s->deadline, task);
    if (!err)
        err = control_start(spawned->control, s->deadline);
    if (err) {
        os_handle_close(spawned->control);
        *spawned = (struct spawned){0};
    }
    return err;
}

/* A script without a #! line runs in the shell. */
static err_t spawn_script(const struct spawn *program, uint64_t task, struct spawned *spawned)
{
    struct spawn s = *program;
    size_t count = 0;
    while (program->arguments[count])
        count++;
    char **words = calloc(count + 2, sizeof *words);
    if (!words)
        return E_NO_MEMORY;
    memcpy(words + 1, program->arguments, count * sizeof *words);
    s.path = words[0] = "/bin/sh";
    words[1] = (char *)program->path;
    s.arguments = words;
    err_t err = spawn_or_join(&s, task, spawned);
    free(words);
    return err;
}

err_t launch_prepare(struct launch *l, handle_t service, char **words, handle_t lock)
{
    image_hash hash;
    const bool inherits_image = !start_options.command && image_current(hash);
    char **command = image_command(inherits_image ? hash : NULL, IMAGE_INHERITED, NULL,
                                   start_options.command ? start_options.command : words);
    if (!command || !program_path(command[0], l->path, sizeof l->path)) {
        free(command);
        return command ? E_TOO_LONG : E_NO_MEMORY;
    }
    fill_spawn(l, service, command);
    free(command);
    if (inherits_image && !permitted_names) /* a program with another role gets a layer of its own */
        l->spawn.handles[STARTUP_ROOT] = shoal_root();
    l->spawn.handles[STARTUP_EXTRA] = lock;
    l->spawn.contained |= lock != HANDLE_NONE;
    if (l->spawn.arguments && l->spawn.environment)
        return E_OK;
    free_words(l);
    return E_NO_MEMORY;
}

err_t launch_run(struct launch *l, struct spawned *spawned)
{
    err_t err = spawn_or_join(&l->spawn, l->task, spawned);
    if (err == E_BAD_IMAGE)
        err = spawn_script(&l->spawn, l->task, spawned);
    if (!err && l->stands_in)
        shoal_spawn_forward(spawned);
    free_words(l);
    return err;
}

err_t start_program(handle_t service, char **words, handle_t lock, struct spawned *spawned)
{
    struct launch l;
    const err_t err = launch_prepare(&l, service, words, lock);
    return err ? err : launch_run(&l, spawned);
}

int tell_start(const char *where, const char *name, err_t err)
{
    if (err == E_NO_ENTRY && start_options.command && strcmp(start_options.command[0], IMAGE_PROGRAM) == 0)
        return fail("%s runs a release without images; see `upgrade status`", where[0] ? where : "the node"), 125;
    if (start_options.task && err == E_NOT_FOUND)
        return fail("%s was not started: the allocation has ended", name), 125;
    if (start_options.task && err == E_ACCESS)
        return fail("%s was not started: the allocation belongs to another owner", name), 125;
    if (start_options.task && err == E_NOT_SUPPORTED)
        return fail("%s was not started: a step cannot leave its own job or lock on this node, or join a movable task",
                    name),
               125;
    if (err == E_NO_ENTRY && strchr(name, '/') && exec_lacks_loader(name))
        return fail("%s: " EXEC_NO_LOADER, name), 127;
    if (err == E_NO_ENTRY)
        return fail("%s: no such program%s%s", name, where[0] ? " for " : "", where), 127;
    if (err == E_NOT_DELIVERED && where[0])
        return fail("%s cannot be reached, so %s was not started; see `nodes`", where, name), 125;
    if (err == E_UNKNOWN || err == E_GONE || err == E_TIMED_OUT || err == E_NOT_DELIVERED)
        return fail("%s%s: %s", where[0] ? where : "the process server",
                    err == E_TIMED_OUT ? " does not answer" : " was lost, or cannot be reached",
                    err == E_UNKNOWN ? "whether the program runs is not known" : words_for(err)),
               125;
    return fail("%s: not started: %s", name, err == E_FULL ? EXEC_NO_PROCESSES : os_error_text(err)), 126;
}

/* What is shown, and the status, of a wait that has come back. */
int tell_end(const char *where, const char *name, err_t err, const struct spawn_end *end)
{
    char text[96];
    if (err == E_UNKNOWN || err == E_GONE || err == E_DROPPED)
        return fail("%s was lost while %s ran there; whether it finished is not known",
                    where[0] ? where : "the process server", name),
               125;
    if (err)
        return fail("%s: exit status unknown: %s", name, os_error_text(err)), 125;
    os_spawn_end_text(end, text, sizeof text);
    if (text[0])
        fail("%s%s%s: %s", where, where[0] ? ": " : "", name, text);
    return (int)os_spawn_status(end);
}

/* Ends what runs under a lock when that is lost. */
struct warden {
    handle_t lock, control;
    _Atomic bool lost;
};

static void warden_thread(void *argument)
{
    struct warden *w = argument;
    if (os_fence_lost(w->lock, DEADLINE_NEVER) != E_STALE_FENCE)
        return;
    w->lost = true;
    control_kill(w->control, DEADLINE_NEVER, SIGKILL);
}

int spawn_and_wait(handle_t service, const char *where, char **words, handle_t lock)
{
    struct spawned spawned;
    struct spawn_end end = {0};
    err_t err = start_program(service, words, lock, &spawned);
    os_handle_close(service);
    if (err)
        return tell_start(where, words[0], err);
    static struct warden warden; /* outlives this: its thread does, until the lock is let go of */
    warden = (struct warden){lock, spawned.control, false};
    struct os_thread *thread;
    if (lock && os_thread_create(warden_thread, &warden, 16384, PRIORITY_NORMAL, &thread) != E_OK)
        fail("out of memory: %s will not be told if the lock is lost", words[0]);
    err = os_spawn_wait(&spawned, DEADLINE_NEVER, &end);
    if (warden.lost || (lock && end.cause == EXIT_FENCED)) /* the kernel may end it before the warden runs */
        fail("the lock is lost, since this node's lease ended; %s is ended", words[0]);
    if (!err && end.cause == EXIT_KILLED && (end.code == SIGINT || end.code == SIGPIPE) && where[0]) {
        signal((int)end.code, SIG_DFL); /* the shell must see the same end as for a local program */
        raise((int)end.code);
    }
    int status = tell_end(where, words[0], err, &end);
    os_handle_close(spawned.control);
    return status;
}

int run_here(char **words, handle_t lock)
{
    handle_t service;
    err_t err = os_spawn_service(soon(), &service);
    return err ? fail("%s", os_error_text(err)) : spawn_and_wait(service, "", words, lock);
}

/* ---- allow ---- */

static const struct {
    const char *word;
    uint32_t class;
    const char *text;
} classes[] = {
#define CLUSTER_CLASS(name, bit, word, text) {word, CLUSTER_MAY_##name, text},
#include "../../../abi/cluster_classes.def"
#undef CLUSTER_CLASS
};
#define CLASSES (sizeof classes / sizeof classes[0])

static uint32_t class_named(const char *word)
{
    for (size_t i = 0; i < CLASSES; i++)
        if (strcmp(word, classes[i].word) == 0)
            return classes[i].class;
    return 0;
}

/* `allow` alone: what this program itself may do. */
static int show_permissions(handle_t cluster)
{
    uint32_t permitted = 0;
    char prefix[CLUSTER_PREFIX_MAX + 1] = "";
    err_t err = cluster ? shoal_cluster_permits(cluster, soon(), &permitted, prefix) : E_OK;
    if (err)
        return fail("%s", words_for(err));
    for (size_t i = 0; i < CLASSES; i++)
        printf("%-9s %-3s  %s\n", classes[i].word, permitted & classes[i].class ? "yes" : "no", classes[i].text);
    if (prefix[0])
        printf("keys, locks and names: those that begin with %s\n", prefix);
    return 0;
}

/* Other nodes and the scheduler give the user role to whoever lacks the class admin, so this node does too. */
static int run_narrowed(handle_t narrowed, uint32_t wanted, char **words)
{
    struct spawn as_user = {.deadline = os_deadline_ms(START_MS)};
    permitted_handle = narrowed;
    permitted_nothing = !narrowed;
    if (wanted & CLUSTER_MAY_ADMIN)
        return run_here(words, HANDLE_NONE);
    err_t err = os_spawn_role(&as_user, true);
    if (err)
        return tell_start("", words[0], err);
    permitted_names = as_user.handles[STARTUP_NAMES];
    return spawn_and_wait(as_user.service, "", words, HANDLE_NONE);
}

int allow_run(int argc, char **argv)
{
    uint32_t wanted = 0;
    const char *prefix = "";
    handle_t narrowed = HANDLE_NONE, own = os_startup_handle(STARTUP_CLUSTER);
    const struct cli_option allow_options[] = {CLI_TEXT("under", 0, &prefix), CLI_END};
    if (argc == 1)
        return show_permissions(own);
    if (!parse_words(argv + 1, allow_options, 0, 0, CLI_ANY))
        return usage();
    const int classes = parsed.separator < 0 ? parsed.count : parsed.separator;
    for (int i = 0; i < classes; i++) {
        uint32_t class = class_named(parsed.operands[i]);
        if (!class)
            return fail("'%s' is not a permission class; `allow` lists them", parsed.operands[i]), 2;
        wanted |= class;
    }
    if (classes == parsed.count)
        return usage();
    if (strlen(prefix) > CLUSTER_PREFIX_MAX)
        return fail("a prefix has at most %u bytes", CLUSTER_PREFIX_MAX), 2;
    err_t err = !wanted ? E_OK : own ? shoal_cluster_narrow(own, soon(), wanted, prefix, &narrowed) : E_NO_RIGHT;
    if (err)
        return fail("%s", err == E_NO_RIGHT ? "this program does not have those permissions; `allow` lists its own"
                                            : words_for(err)),
               126;
    return run_narrowed(narrowed, wanted, parsed.operands + classes);
}
