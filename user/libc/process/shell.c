/* system and popen, over /bin/sh -c. */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "files/files.h"
#include "spawn_private.h"

#define SHELL "/bin/sh"

static int spawn_shell(const char *command, const posix_spawn_file_actions_t *actions,
                       const posix_spawnattr_t *attributes, pid_t *pid)
{
    char *argv[] = {"sh", "-c", (char *)command, NULL};
    return posix_spawn(pid, SHELL, actions, attributes, argv, environ);
}

static int run_shell(const char *command, posix_spawnattr_t attributes)
{
    pid_t pid;
    int status;
    int error = spawn_shell(command, NULL, &attributes, &pid);
    if (error)
        return libc_fail(error);
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -1;
    return status;
}

/* Terminal signals are for the command alone, and no SIGCHLD handler may take its status. */
int system(const char *command)
{
    struct __posix_spawnattr attributes = {.flags = POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK};
    struct sigaction ignore = {.sa_handler = SIG_IGN}, interrupt, quit;
    if (!command)
        return access(SHELL, X_OK) == 0;
    sigaction(SIGINT, &ignore, &interrupt);
    sigaction(SIGQUIT, &ignore, &quit);
    sigprocmask(SIG_BLOCK, &(sigset_t){1ul << SIGCHLD}, &attributes.mask);
    if (interrupt.sa_handler != SIG_IGN)
        sigaddset(&attributes.defaults, SIGINT);
    if (quit.sa_handler != SIG_IGN)
        sigaddset(&attributes.defaults, SIGQUIT);
    int status = run_shell(command, &attributes);
    sigaction(SIGINT, &interrupt, NULL);
    sigaction(SIGQUIT, &quit, NULL);
    sigprocmask(SIG_SETMASK, &attributes.mask, NULL);
    return status;
}

struct popened {
    FILE *stream;
    pid_t pid;
    struct popened *next;
};

static struct os_mutex lock;
static struct popened *all;

/* `ours` stays here, `theirs` becomes the shell's descriptor `their_fd`. */
static int popen_spawn(const char *command, int theirs, int their_fd, pid_t *pid)
{
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);
    if (error)
        return error;
    error = posix_spawn_file_actions_adddup2(&actions, theirs, their_fd);
    if (!error)
        error = spawn_shell(command, &actions, NULL, pid);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

static FILE *popen_ends(const char *command, const char *mode, int ends[2], struct popened *entry)
{
    int reading = mode[0] == 'r';
    fcntl(ends[0], F_SETFD, FD_CLOEXEC);
    fcntl(ends[1], F_SETFD, FD_CLOEXEC);
    int error = popen_spawn(command, ends[reading], reading, &entry->pid);
    close(ends[reading]);
    entry->stream = error ? NULL : fdopen(ends[!reading], reading ? "r" : "w");
    if (!entry->stream) {
        close(ends[!reading]);
        errno = error ? error : errno;
        return NULL;
    }
    os_mutex_lock(&lock);
    entry->next = all;
    all = entry;
    os_mutex_unlock(&lock);
    return entry->stream;
}

FILE *popen(const char *command, const char *mode)
{
    int ends[2];
    if ((mode[0] != 'r' && mode[0] != 'w') || (mode[1] && strcmp(mode + 1, "e") != 0)) {
        errno = EINVAL;
        return NULL;
    }
    struct popened *entry = malloc(sizeof *entry);
    if (!entry || pipe(ends)) {
        free(entry);
        return NULL;
    }
    FILE *stream = popen_ends(command, mode, ends, entry);
    if (!stream)
        free(entry);
    return stream;
}

int pclose(FILE *stream)
{
    int status;
    os_mutex_lock(&lock);
    struct popened **at = &all, *entry;
    while (*at && (*at)->stream != stream)
        at = &(*at)->next;
    entry = *at;
    if (entry)
        *at = entry->next;
    os_mutex_unlock(&lock);
    if (!entry) {
        errno = EINVAL;
        return -1;
    }
    pid_t pid = entry->pid;
    free(entry);
    fclose(stream);
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -1;
    return status;
}
