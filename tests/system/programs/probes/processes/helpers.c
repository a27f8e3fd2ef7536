/* What process_probes.h declares. */
#include "process_probes.h"

int outcome(pid_t child)
{
    int status;
    if (child < 0 || waitpid(child, &status, 0) != child)
        return -1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

void become(uid_t id)
{
    if (id && geteuid() == 0 && (setgroups(0, NULL) || setgid(id) || setuid(id)))
        _exit(4);
}

pid_t sleeper(uid_t id)
{
    int ready[2];
    pipe(ready);
    const pid_t child = START(become(id), close(STDOUT_FILENO), close(ready[1]), sleep(120));
    if (child < 0)
        _exit(4);
    close(ready[1]);
    read(ready[0], &(char){0}, 1);
    close(ready[0]);
    return child;
}

void finish(pid_t child)
{
    if (child > 0 && !kill(child, SIGKILL))
        outcome(child);
}

static void *report_and_sleep(void *id)
{
    __atomic_store_n((pid_t *)id, gettid(), __ATOMIC_RELEASE);
    for (;;)
        pause();
}

pid_t sleeping_thread(void)
{
    pid_t id = 0;
    pthread_create(&(pthread_t){0}, NULL, report_and_sleep, &id);
    while (!__atomic_load_n(&id, __ATOMIC_ACQUIRE))
        sched_yield();
    return id;
}

char *pages(long count, int protection)
{
    return mmap(NULL, count * PAGE, protection, ZEROS, -1, 0);
}

sigset_t *only(int number)
{
    static sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, number);
    return &set;
}

static void nothing(int number) {}

void interrupt_often(void)
{
    signal(SIGALRM, nothing);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 20000}, {0, 20000}}, NULL);
}

int set_capabilities(uint32_t effective, uint32_t permitted, uint32_t inheritable)
{
    struct __user_cap_data_struct sets[2] = {{effective, permitted, inheritable}};
    return capset(&(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3}, sets);
}

struct __user_cap_data_struct capabilities(void)
{
    struct __user_cap_data_struct sets[2] = {0};
    capget(&(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3}, sets);
    return sets[0];
}

int after_exec(const char *question)
{
    return outcome(START(setenv("PROBE_QUESTION", question, 1), execl(probe_program, "probe", NULL)));
}

#define ANSWER(name, value)                                                                                            \
    if (strcmp(question, name) == 0)                                                                                   \
    _exit(value)

__attribute__((constructor)) static void answer(void)
{
    const char *question = getenv("PROBE_QUESTION") ?: "";
    ANSWER("may kill", capabilities().effective >> CAP_KILL & 1);
    ANSWER("may signal parent", kill(getppid(), 0) == 0);
    ANSWER("bounded", prctl(PR_CAPBSET_READ, CAP_KILL, 0, 0, 0));
    ANSWER("secure bits", prctl(PR_GET_SECUREBITS, 0, 0, 0, 0));
    ANSWER("no new privileges", prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0));
    ANSWER("slack", prctl(PR_GET_TIMERSLACK, 0, 0, 0, 0));
    ANSWER("batch", sched_getscheduler(0) == SCHED_BATCH);
    ANSWER("groups", getgroups(0, NULL));
    ANSWER("nice", getpriority(PRIO_PROCESS, 0));
    ANSWER("ignores", signal(SIGUSR1, SIG_DFL) == SIG_IGN);
#ifndef SDK
    ANSWER("personality", RAW(personality, UINT32_MAX));
#endif
}
