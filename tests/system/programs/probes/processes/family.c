/* Creating processes, exec, waiting, groups and sessions. */
#include <sys/pidfd.h>

#include "process_probes.h"

GROUP(waiting)
{
    int status;
    siginfo_t info;
    EACH (pid, -1, 0, 1, NO_PID, -NO_PID, INT_MIN, getpid()) {
        P(waitpid(pid, &status, WNOHANG));
        P(waitid(P_PID, pid, &info, WEXITED));
        P(waitid(P_PGID, pid, &info, WEXITED));
    }
    P(waitpid(-1, &status, WEXITED));
    P(waitpid(-1, &status, -1));
    P(waitid(P_ALL, 0, &info, WNOHANG));
    P(waitid(9, 0, &info, WEXITED));
    pid_t child = sleeper(0);
    P(waitpid(0, &status, WNOHANG));
    P(waitid(P_PGID, 1, &info, WEXITED | WNOHANG));
    P(waitid(P_ALL, 0, &info, WEXITED | WNOHANG));
    P(info.si_pid);
    LINUX(waitpid(child, &status, WNOHANG | __WCLONE));
    LINUX(waitpid(child, &status, WNOHANG | __WALL | __WCLONE));
    P(waitid(P_ALL, 0, NULL, WEXITED | WNOHANG));
    kill(child, SIGSTOP);
    P(waitid(P_PID, child, &info, WSTOPPED | WNOWAIT));
    P(info.si_code == CLD_STOPPED && info.si_status == SIGSTOP);
    P(waitpid(child, &status, WUNTRACED) == child);
    P(WSTOPSIG(status) == SIGSTOP);
    P(waitpid(child, &status, WUNTRACED | WNOHANG));
    kill(child, SIGCONT);
    P(waitpid(child, &status, WCONTINUED) == child);
    P(WIFCONTINUED(status));
    kill(child, SIGUSR1);
    P(waitid(P_PID, child, &info, WEXITED | WNOWAIT));
    P(info.si_code == CLD_KILLED && info.si_status == SIGUSR1);
    P(kill(child, 0));
    OK(getpgid(child));
    P(outcome(child) == -SIGUSR1);
    P(outcome(START(0x1ff)));
    become(ALICE);
    P(waitid(P_PID, START(0), &info, WEXITED));
    P(info.si_uid == getuid());
    signal(SIGCHLD, SIG_IGN);
    P(outcome(START(0)));
}

GROUP(sessions)
{
    const pid_t child = sleeper(0);
    EACH (pid, -1, NO_PID, 1, child) {
        OK(getpgid(pid));
        OK(getsid(pid));
    }
    P(setpgid(0, -1));
    P(setpgid(-1, 0));
    P(setpgid(NO_PID, 0));
    P(setpgid(getppid(), 0));
    P(setpgid(0, NO_PID));
    P(setsid());
    P(setpgid(child, 0));
    P(getpgid(child) == child);
    IN_CHILD
    {
        P(setpgid(0, child));
        P(setsid() == getpid());
        P(setpgid(0, 0));
        P(setsid());
    }
    finish(child);
}

GROUP(pidfds)
{
    siginfo_t info = {0};
    const pid_t child = sleeper(0);
    const int fd = OK(pidfd_open(child, O_NONBLOCK));
    P(pidfd_open(0, 0));
    P(pidfd_open(NO_PID, 0));
    P(pidfd_open(child, 1));
    P(fcntl(fd, F_GETFD));
    P(waitid(P_PIDFD, fd, &info, WEXITED));
    P(waitid(P_PIDFD, 1, &info, WEXITED));
    P(waitid(P_PIDFD, -1, &info, WEXITED));
    P(pidfd_send_signal(1, 0, NULL, 0));
    P(pidfd_send_signal(fd, 0, NULL, 256));
    P(pidfd_send_signal(fd, 99, NULL, 0));
    P(pidfd_send_signal(fd, SIGUSR1, &info, 0));
    P(pidfd_send_signal(fd, SIGKILL, NULL, 0));
    P(outcome(child));
    P(pidfd_send_signal(fd, 0, NULL, 0));
}

static void put(const char *path, const char *text, mode_t mode)
{
    const int fd = creat(path, mode);
    write(fd, text, strlen(text));
    close(fd);
}

GROUP(exec)
{
    static char long_text[200000];
    char *words[] = {"probe", "--exit", "7", NULL};
    memset(long_text, 'a', sizeof long_text - 1);
    put("text", "text\n", 0755);
    put("empty", "", 0755);
    put("plain", "#!/bin/sh\n", 0644);
    put("orphan", "#!/absent\n", 0755);
    put("blank", "#!\n", 0755);
    put("self", "#!self\n", 0755);
    put("folder", "#!/\n", 0755);
    symlink("loop", "loop");
    mkfifo("fifo", 0755);
    const char *paths[] = {
        "",      ".",    "absent", "text", "text/x", "empty",     "plain",   "orphan",
        "blank", "self", "folder", "loop", "fifo",   "/dev/null", long_text, long_text + sizeof long_text - 300};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        probe_label("%.9s", paths[i]);
        IN_CHILD
        {
            P(execv(paths[i], words));
        }
    }
    P(execl(probe_program, long_text, NULL));
    LINUX(execv(bad, words));
    LINUX(execv(probe_program, bad));
    LINUX(execve(probe_program, words, bad));
    LINUX(execveat(99, "x", words, NULL, 0));
    LINUX(execveat(AT_FDCWD, "x", words, NULL, 1));
    LINUX(execveat(open("text", O_RDONLY), "x", words, NULL, 0));
    LINUX(outcome(START(fexecve(open(probe_program, O_PATH), words, environ))));
    signal(SIGUSR1, SIG_IGN);
    P(after_exec("ignores"));
}

#ifndef SDK
#include <linux/sched.h>

static long exit_if_child(long pid)
{
    if (pid == 0)
        _exit(signal(SIGUSR1, SIG_DFL) == SIG_DFL);
    return outcome(pid);
}
#define CLONE3(...) exit_if_child(RAW(clone3, &(struct clone_args){__VA_ARGS__}, sizeof(struct clone_args)))

GROUP(linux_clone)
{
    int number = -1;
    uint64_t words[40] = {[4] = SIGCHLD};
    signal(SIGUSR1, _exit);
    EACH (flags, 0, CLONE_IO, CLONE_PTRACE, CLONE_UNTRACED, CLONE_VFORK, CLONE_SIGHAND, CLONE_THREAD,
          CLONE_PIDFD | CLONE_PARENT_SETTID) {
        P(exit_if_child(RAW(clone, flags | SIGCHLD, 0, &number, 0, 0)));
    }
    FIXED(EINVAL, exit_if_child(RAW(clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0)));
    P(CLONE3(.exit_signal = SIGCHLD));
    P(CLONE3(CLONE_CLEAR_SIGHAND, .exit_signal = SIGCHLD));
    P(CLONE3(CLONE_PIDFD, (uint64_t)&number, .exit_signal = SIGCHLD));
    P(close(number));
    P(CLONE3(CLONE_PIDFD, (uint64_t)bad, .exit_signal = SIGCHLD));
    P(CLONE3(SIGCHLD));
    P(CLONE3(.exit_signal = 256 + SIGCHLD));
    P(CLONE3(CLONE_DETACHED, .exit_signal = SIGCHLD));
    P(CLONE3(.exit_signal = SIGCHLD, .stack = PAGE));
    P(CLONE3(.exit_signal = SIGCHLD, .stack_size = PAGE));
    P(CLONE3(1ull << 62, .exit_signal = SIGCHLD));
    EACH (bytes, 0, 63, 64, sizeof words, 2 * PAGE) {
        P(exit_if_child(RAW(clone3, words, bytes)));
    }
    P(words[39] = 1, exit_if_child(RAW(clone3, words, sizeof words)));
    P(RAW(clone3, bad, 64));
}
#endif
