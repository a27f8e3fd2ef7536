/* User and group ids, capabilities, and what a process loses with them. */
#include <spawn.h>
#include <sys/fsuid.h>

#include "process_probes.h"

/* The last digits of the real, effective and saved id. */
static int digits(int (*get)(uid_t *, uid_t *, uid_t *))
{
    uid_t real, effective, saved;
    get(&real, &effective, &saved);
    return real % 10 * 100 + effective % 10 * 10 + saved % 10;
}

static void take_three(void)
{
    setresgid(ALICE, BOB, CAROL);
    setresuid(ALICE, BOB, CAROL);
}

GROUP(root_ids)
{
    EACH (id, -1, 0, ALICE, BOB, CAROL) {
        IN_CHILD
        {
            P(setgid(id));
            P(setuid(id));
            P(digits(getresuid));
            P(digits(getresgid));
        }
        IN_CHILD
        {
            take_three();
            P(setgid(id));
            P(setuid(id));
            P(digits(getresuid));
            P(digits(getresgid));
        }
        IN_CHILD
        {
            take_three();
            P(setregid(id, -1));
            P(setreuid(id, -1));
            P(digits(getresuid));
            P(digits(getresgid));
        }
        IN_CHILD
        {
            take_three();
            P(setregid(-1, id));
            P(setreuid(-1, id));
            P(digits(getresuid));
            P(digits(getresgid));
        }
        IN_CHILD
        {
            take_three();
            P(setresgid(id, -1, id));
            P(setresuid(id, -1, id));
            P(digits(getresuid));
        }
        IN_CHILD
        {
            take_three();
            P(setfsuid(id));
            P(setfsuid(-1));
            P(setfsgid(id));
            P(setfsgid(-1));
            P(seteuid(ALICE));
            P(setfsuid(-1));
        }
    }
    LINUX(getresuid(bad, bad, bad));
    LINUX(getresgid(bad, bad, bad));
    sleeping_thread();
    P(setreuid(0, ALICE));
    P(setreuid(ALICE, 0));
    P(setgid(BOB));
    P(setuid(BOB));
    P(setuid(0));
}

GROUP(root_groups)
{
    static gid_t many[100], found[100];
    for (int i = 0; i < 100; i++)
        many[i] = ALICE + 100 - i;
    P(setgroups(3, many));
    P(getgroups(0, NULL));
    P(getgroups(2, found));
    P(getgroups(-1, found));
    P(getgroups(3, found));
    P(found[0]);
    P(after_exec("groups"));
    LINUX(getgroups(3, bad));
    LINUX(getgroups(1, bad));
    LINUX(setgroups(1, bad));
    P(setgroups(65537, many));
    P(setgroups(1, &(gid_t){-1}));
    P(setgroups(100, many));
    P(getgroups(100, found));
    P(found[99]);
    P(after_exec("groups"));
    become(ALICE);
    P(setgroups(0, NULL));
    P(setgroups(1, many));
    P(setgroups(1, &(gid_t){ALICE}));
}

enum {
    KILL = BIT(CAP_KILL),
    CHOWN = BIT(CAP_CHOWN),
    SOME = KILL | CHOWN | BIT(CAP_SETUID) | BIT(CAP_SETGID) | BIT(CAP_SETPCAP)
};

GROUP(capability_headers)
{
    struct __user_cap_data_struct sets[2] = {0};
    struct __user_cap_header_struct header = {0};
    P(capget(&header, NULL));
    P(header.version);
    EACH (version, 0, _LINUX_CAPABILITY_VERSION_1, _LINUX_CAPABILITY_VERSION_2, _LINUX_CAPABILITY_VERSION_3) {
        header.version = version;
        P(capget(&header, sets));
        P(header.version);
        header.version = version;
        P(capset(&header, sets));
    }
    LINUX(capget(bad, sets));
    LINUX(capget(&header, bad));
    LINUX(capset(bad, sets));
    LINUX(capset(&header, bad));
    EACH (pid, -1, NO_PID, getpid(), getppid()) {
        header.pid = pid;
        P(capget(&header, sets));
        P(capset(&header, sets));
    }
}

GROUP(root_capabilities)
{
    P(set_capabilities(SOME, SOME, 0));
    P(capabilities().effective);
    P(set_capabilities(SOME, KILL, 0));
    P(set_capabilities(SOME, SOME | BIT(CAP_FOWNER), 0));
    P(seteuid(ALICE));
    P(capabilities().effective);
    P(capabilities().permitted);
    P(seteuid(0));
    P(capabilities().effective);
    P(setfsuid(ALICE));
    P(capabilities().effective);
    P(setfsuid(0));
    P(capabilities().effective);
    IN_CHILD
    {
        become(ALICE);
        P(capabilities().permitted);
        P(set_capabilities(0, 0, KILL));
        P(prctl(PR_CAPBSET_DROP, CAP_KILL, 0, 0, 0));
        P(after_exec("may kill"));
    }
    IN_CHILD
    {
        P(set_capabilities(0, 0, 0));
        P(setuid(ALICE));
        P(setgid(ALICE));
        P(after_exec("may kill"));
        P(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
        P(after_exec("may kill"));
    }
    IN_CHILD
    {
        P(prctl(PR_CAPBSET_READ, CAP_KILL, 0, 0, 0));
        P(prctl(PR_CAPBSET_DROP, CAP_KILL, 0, 0, 0));
        P(prctl(PR_CAPBSET_DROP, 64, 0, 0, 0));
        P(set_capabilities(SOME, SOME, KILL));
        P(after_exec("bounded"));
        P(after_exec("may kill"));
    }
    IN_CHILD
    {
        P(prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NO_SETUID_FIXUP | SECBIT_KEEP_CAPS_LOCKED, 0, 0, 0));
        P(prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0));
        P(prctl(PR_SET_SECUREBITS, 0, 0, 0, 0));
        P(after_exec("secure bits"));
        P(after_exec("may kill"));
        become(ALICE);
        P(capabilities().effective);
    }
    P(prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0));
    P(prctl(PR_GET_SECUREBITS, 0, 0, 0, 0));
    P(after_exec("secure bits"));
    P(setuid(ALICE));
    P(capabilities().permitted);
    P(setgid(BOB));
    P(prctl(PR_SET_SECUREBITS, 0, 0, 0, 0));
    P(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_KILL, 0, 0));
    P(set_capabilities(SOME, SOME, KILL));
    P(setgid(BOB));
    P(kill(getppid(), 0));
    P(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_KILL, 0, 0));
    P(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, CAP_KILL, 0, 0));
    P(after_exec("may kill"));
    P(set_capabilities(SOME, SOME, 0));
    P(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, CAP_KILL, 0, 0));
    P(after_exec("may kill"));
}

GROUP(root_other_users)
{
    cpu_set_t cpus;
    sched_getaffinity(0, sizeof cpus, &cpus);
    EACH (id, 0, ALICE, BOB) {
        const pid_t other = sleeper(id);
        setpgid(other, other);
        IN_CHILD
        {
            become(ALICE);
            P(kill(other, 0));
            P(kill(other, SIGWINCH));
            P(kill(other, SIGCONT));
            P(killpg(other, SIGWINCH));
            P(sigqueue(other, SIGWINCH, (union sigval){0}));
            LINUX(tgkill(other, other, SIGWINCH));
            OK(getpriority(PRIO_PROCESS, other));
            P(setpriority(PRIO_PROCESS, other, 19));
            P(sched_setaffinity(other, sizeof cpus, &cpus));
            LINUX(prlimit(other, RLIMIT_CORE, NULL, LIMIT(0, 0)));
            setsid();
            P(kill(other, SIGCONT));
        }
        finish(other);
    }
    P(outcome(
        START(become(ALICE), setenv("PROBE_QUESTION", "may signal parent", 1), execl(probe_program, "probe", NULL))));
    become(ALICE);
    P(after_exec("may signal parent"));
    OK(getpriority(PRIO_USER, ALICE));
    P(getpriority(PRIO_USER, CAROL + 9));
}

/* A new program has its ids before it has run. */
GROUP(root_new_programs)
{
    int sent = 0;
    become(ALICE);
    for (int i = 0; i < 150; i++) {
        pid_t child;
        if (!posix_spawn(&child, probe_program, NULL, NULL, (char *[]){"probe", "--exit", "0", NULL}, environ) &&
            kill(child, SIGWINCH) == 0 && outcome(child) == 0)
            sent++;
    }
    P(sent);
}
