/* ptrace(2). */
#include "tracing_ptrace.h"

#include <elf.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>

#define EVENT(name) (PTRACE_EVENT_##name << 8 | SIGTRAP)
#define AT_CALL     (SIGTRAP | 0x80)

static int channel[2];
static volatile long counter;

static pid_t message_of(pid_t id)
{
    unsigned long message;
    DO(GETEVENTMSG, id, 0, &message);
    return (pid_t)message;
}

static void await_byte(void)
{
    CHECK(read(channel[0], &(char){0}, 1) == 1);
}

static void send_byte(void)
{
    CHECK(write(channel[1], "", 1) == 1);
}

static pid_t start_reader(void)
{
    CHECK(pipe(channel) == 0);
    return start(NULL, await_byte);
}

static void errors(void)
{
    const pid_t pid = start(NULL, NULL);
    FAILS(ptrace(PTRACE_ATTACH, getpid(), 0, 0), EPERM);
    FAILS(ptrace(PTRACE_ATTACH, 0x7ffffff0, 0, 0), ESRCH);
    FAILS(ptrace(PTRACE_CONT, pid, 0, 0), ESRCH);
    FAILS(ptrace(PTRACE_SEIZE, pid, 0, 0x1000), EIO);
    DO(ATTACH, pid, 0, 0);
    STOPS(pid, SIGSTOP);
    CHECK(status_has(pid, "TracerPid:\t%d\n", getpid()) && status_has(pid, "t (tracing stop)"));
    FAILS(ptrace(PTRACE_SEIZE, pid, 0, 0), EPERM);
    FAILS(ptrace(PTRACE_INTERRUPT, pid, 0, 0), EIO);
    FAILS(ptrace(PTRACE_LISTEN, pid, 0, 0), EIO);
    FAILS(ptrace(PTRACE_CONT, pid, 0, 65), EIO);
    FAILS(ptrace(PTRACE_PEEKDATA, pid, 0, 0), EIO);
    FAILS(ptrace(PTRACE_PEEKUSER, pid, 3, 0), EIO);
    FAILS(ptrace(PTRACE_GETREGS, pid, 0, 0), EFAULT);
    FAILS(ptrace(PTRACE_SETOPTIONS, pid, 0, 0x1000), EINVAL);
    DO(CONT, pid, 0, 0);
    FAILS(ptrace(PTRACE_PEEKUSER, pid, 0, 0), ESRCH);
    CHECK(kill(pid, SIGKILL) == 0 && status_of(pid) == SIGKILL);
}

/* Returns its argument, after a getpid. */
double marked(double);
__asm__(".text; marked: nop; movl $39, %eax; syscall; nop; ret");

static void call_marked(void)
{
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    _exit((int)marked(1.5));
}

static void breakpoint_and_steps(void)
{
    static const int offsets[] = {1, 6, 8, 9};
    struct user_fpregs_struct vectors;
    const pid_t pid = start_traced(call_marked, 0);
    const unsigned long at = (unsigned long)marked, word = ptrace(PTRACE_PEEKTEXT, pid, at, 0);
    DO(POKETEXT, pid, at, (word & ~0xfful) | 0xcc);
    DO(CONT, pid, 0, 0);
    STOPS(pid, SIGTRAP);
    CHECK(registers_of(pid).rip == at + 1 && info_of(pid).si_code == SI_KERNEL);
    DO(POKETEXT, pid, at, word);
    DO(POKEUSER, pid, offsetof(struct user_regs_struct, rip), at);
    for (size_t i = 0; i < sizeof offsets / sizeof *offsets; i++) {
        DO(SINGLESTEP, pid, 0, 0);
        STOPS(pid, SIGTRAP);
        CHECK(registers_of(pid).rip == at + offsets[i] && !(registers_of(pid).eflags & 0x100));
    }
    CHECK(info_of(pid).si_code == TRAP_TRACE && (pid_t)registers_of(pid).rax == pid);
    DO(GETREGSET, pid, NT_FPREGSET, (&(struct iovec){&vectors, sizeof vectors}));
    CHECK(memcmp(vectors.xmm_space, &(double){1.5}, sizeof(double)) == 0);
    memcpy(vectors.xmm_space, &(double){9}, sizeof(double));
    DO(SETFPREGS, pid, 0, &vectors);
    DO(CONT, pid, 0, 0);
    EXITS(pid, 9);
}

static void make_calls(void)
{
    syscall(SYS_chdir, NULL, 2, 3, 4, 5, 6);
    _exit((int)syscall(SYS_exit_group, 1));
}

static struct __ptrace_syscall_info next_call(pid_t pid)
{
    struct __ptrace_syscall_info info;
    DO(SYSCALL, pid, 0, 0);
    STOPS(pid, AT_CALL);
    CHECK(ptrace(PTRACE_GET_SYSCALL_INFO, pid, sizeof info, &info) > 0);
    return info;
}

static void calls(void)
{
    const pid_t pid = start_traced(make_calls, PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACEEXIT);
    struct __ptrace_syscall_info info = next_call(pid);
    CHECK(info.op == PTRACE_SYSCALL_INFO_ENTRY && info.entry.nr == SYS_chdir && info.entry.args[5] == 6);
    CHECK((long)registers_of(pid).rax == -ENOSYS);
    info = next_call(pid);
    CHECK(info.op == PTRACE_SYSCALL_INFO_EXIT && info.exit.is_error && info.exit.rval == -EFAULT);
    CHECK(next_call(pid).entry.nr == SYS_exit_group);
    DO(POKEUSER, pid, offsetof(struct user_regs_struct, orig_rax), -1);
    CHECK(next_call(pid).exit.rval == -ENOSYS);
    DO(POKEUSER, pid, offsetof(struct user_regs_struct, rax), 5);
    DO(CONT, pid, 0, 0);
    STOPS(pid, EVENT(EXIT));
    CHECK(message_of(pid) == W_EXITCODE(5, 0));
    DO(CONT, pid, 0, 0);
    EXITS(pid, 5);
}

static void note_signal(int number)
{
    counter += number;
}

static void raise_signals(void)
{
    signal(SIGUSR1, SIG_IGN);
    signal(SIGUSR2, note_signal);
    raise(SIGTERM);
    raise(SIGUSR1);
    raise(SIGINT);
    *(volatile char *)counter = 0;
}

static void signals(void)
{
    siginfo_t seen;
    const pid_t pid = start_traced(raise_signals, 0);
    DO(CONT, pid, 0, 0);
    STOPS(pid, SIGTERM);
    DO(CONT, pid, 0, 0);
    CHECK(waitid(P_PID, pid, &seen, WEXITED | WNOWAIT) == 0 && seen.si_code == CLD_TRAPPED &&
          seen.si_status == SIGUSR1);
    STOPS(pid, SIGUSR1);
    DO(CONT, pid, 0, SIGUSR1);
    STOPS(pid, SIGINT);
    DO(SINGLESTEP, pid, 0, SIGUSR2);
    STOPS(pid, SIGTRAP);
    CHECK(registers_of(pid).rip == (unsigned long)note_signal);
    DO(CONT, pid, 0, 0);
    STOPS(pid, SIGSEGV);
    CHECK(info_of(pid).si_addr == (void *)SIGUSR2);
    DO(CONT, pid, 0, SIGSEGV);
    CHECK(WTERMSIG(status_of(pid)) == SIGSEGV);
}

static void stop_in_call(pid_t pid, unsigned long number)
{
    for (;; usleep(1000)) {
        DO(ATTACH, pid, 0, 0);
        STOPS(pid, SIGSTOP);
        if (registers_of(pid).orig_rax == number)
            return;
        DO(DETACH, pid, 0, 0);
    }
}

static void trap(void)
{
    counter = getpid();
    __asm__ volatile("int3");
}

/* A debugger calls a function in the middle of a read. */
static void blocked_call(void)
{
    const pid_t pid = start_reader();
    stop_in_call(pid, SYS_read);
    const struct user_regs_struct saved = registers_of(pid);
    struct user_regs_struct call = saved;
    call.rip = (unsigned long)trap;
    call.rsp -= 1024;
    call.orig_rax = -1;
    DO(SETREGS, pid, 0, &call);
    DO(CONT, pid, 0, 0);
    STOPS(pid, SIGTRAP);
    CHECK(ptrace(PTRACE_PEEKDATA, pid, &counter, 0) == pid);
    DO(SETREGS, pid, 0, &saved);
    DO(DETACH, pid, 0, 0);
    send_byte();
    EXITS(pid, 0);
}

static int listener;
static struct sockaddr_in address;

static void block_in_many_calls(void)
{
    struct epoll_event event = {EPOLLIN};
    sigset_t set = {0};
    sigaddset(&set, SIGUSR1);
    sigprocmask(SIG_BLOCK, &set, NULL);
    const int epoll = epoll_create1(0), peer = accept(listener, NULL, NULL);
    CHECK(recv(peer, &(char){0}, 1, 0) == 1 && epoll_ctl(epoll, EPOLL_CTL_ADD, peer, &event) == 0);
    CHECK(epoll_wait(epoll, &event, 1, -1) == 1 || errno == EINTR); /* signal(7) allows that */
    CHECK(sigwait(&set, &(int){0}) == 0);
    EXITS(start(NULL, await_byte), 0);
}

static void visit_call(pid_t pid, unsigned long number)
{
    stop_in_call(pid, number);
    DO(DETACH, pid, 0, 0);
}

static void listen_on_loopback(void)
{
    address = (struct sockaddr_in){AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    listener = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(pipe(channel) == 0 && bind(listener, &address, sizeof address) == 0 && listen(listener, 1) == 0);
    CHECK(getsockname(listener, &address, &(socklen_t){sizeof address}) == 0);
}

static void connect_beyond_backlog(void)
{
    for (counter = 1; counter;)
        CHECK(connect(socket(AF_INET, SOCK_STREAM, 0), &address, sizeof address) == 0);
}

static void blocked_connect(void)
{
    listen_on_loopback();
    const pid_t pid = start(NULL, connect_beyond_backlog);
    for (int round = 0; round < 8; round++)
        visit_call(pid, SYS_connect);
    CHECK(write_to(pid, &counter, &(long){0}, sizeof counter) == sizeof counter && accept(listener, NULL, NULL) >= 0);
    EXITS(pid, 0);
}

static void other_blocked_calls(void)
{
    const int client = socket(AF_INET, SOCK_STREAM, 0);
    listen_on_loopback();
    const pid_t pid = start(NULL, block_in_many_calls);
    visit_call(pid, SYS_accept);
    CHECK(connect(client, &address, sizeof address) == 0);
    visit_call(pid, SYS_recvfrom);
    CHECK(write(client, "", 1) == 1);
    visit_call(pid, SYS_epoll_wait);
    CHECK(write(client, "", 1) == 1);
    visit_call(pid, SYS_rt_sigtimedwait);
    kill(pid, SIGUSR1);
    visit_call(pid, SYS_wait4);
    send_byte();
    EXITS(pid, 0);
}

static void wait_in_three_ways(void)
{
    const struct timespec span = {0, 400000000};
    struct timespec before, after;
    clock_gettime(CLOCK_MONOTONIC, &before);
    CHECK(nanosleep(&span, NULL) == 0 && poll(NULL, 0, 400) == 0);
    FAILS(syscall(SYS_futex, &(int){0}, 0, 0, &span), ETIMEDOUT);
    clock_gettime(CLOCK_MONOTONIC, &after);
    CHECK((after.tv_sec - before.tv_sec) * 1000000000 + after.tv_nsec - before.tv_nsec >= 3 * span.tv_nsec);
}

/* The waits would never end if each stop began them anew. */
static void timeouts(void)
{
    const pid_t pid = start(NULL, wait_in_three_ways);
    int status;
    for (;; usleep(10000)) {
        ptrace(PTRACE_ATTACH, pid, 0, 0);
        status = status_of(pid);
        if (!WIFSTOPPED(status))
            break;
        DO(DETACH, pid, 0, 0);
    }
    CHECK(status == 0);
}

static void group_stop(void)
{
    int status;
    const pid_t pid = start_reader();
    CHECK(kill(pid, SIGSTOP) == 0 && waitpid(pid, &status, WUNTRACED) == pid);
    DO(SEIZE, pid, 0, 0);
    STOPS(pid, PTRACE_EVENT_STOP << 8 | SIGSTOP);
    DO(LISTEN, pid, 0, 0);
    kill(pid, SIGCONT);
    STOPS(pid, EVENT(STOP));
    DO(CONT, pid, 0, 0);
    STOPS(pid, SIGCONT);
    DO(CONT, pid, 0, SIGCONT);
    DO(INTERRUPT, pid, 0, 0);
    STOPS(pid, EVENT(STOP));
    DO(CONT, pid, 0, 0);
    kill(pid, SIGSTOP);
    STOPS(pid, SIGSTOP);
    DO(CONT, pid, 0, SIGSTOP);
    STOPS(pid, PTRACE_EVENT_STOP << 8 | SIGSTOP);
    DO(DETACH, pid, 0, 0);
    send_byte();
    while (!status_has(pid, "T (stopped)"))
        sched_yield();
    kill(pid, SIGCONT);
    EXITS(pid, 0);
}

static void run_again(void)
{
    execl("/proc/self/exe", "tracing-checks", "--exit", NULL);
}

static void exec(void)
{
    const pid_t pid = start_traced(run_again, 0);
    const int before = open_proc(pid, "mem", O_RDONLY);
    DO(CONT, pid, 0, 0);
    STOPS(pid, SIGTRAP);
    CHECK(ptrace(PTRACE_PEEKDATA, pid, registers_of(pid).rsp, 0) == 2); /* argc */
    CHECK(pread(before, &(char){0}, 1, (off_t)&counter) == 0);
    DO(CONT, pid, 0, 0);
    EXITS(pid, 7);
}

static void *in_thread(void *execs)
{
    if (execs)
        run_again();
    return NULL;
}

static void create_each_kind(void)
{
    pthread_t thread;
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    if (fork() == 0)
        _exit(3);
    if (vfork() == 0)
        _exit((int)marked(4));
    for (long execs = 0; execs < 2; execs++)
        CHECK(pthread_create(&thread, NULL, in_thread, (void *)execs) == 0 && pthread_join(thread, NULL) == 0);
}

static pid_t next_child(pid_t pid, int event)
{
    DO(CONT, pid, 0, 0);
    STOPS(pid, event);
    const pid_t child = message_of(pid);
    STOPS(child, SIGSTOP);
    return child;
}

static void children(void)
{
    const pid_t pid = start_traced(create_each_kind, PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE |
                                                         PTRACE_O_TRACEVFORKDONE | PTRACE_O_TRACEEXEC);
    const long word = ptrace(PTRACE_PEEKTEXT, pid, marked, 0);
    pid_t child = next_child(pid, EVENT(FORK));
    DO(CONT, child, 0, 0);
    EXITS(child, 3);
    DO(POKETEXT, pid, marked, 0xcc);
    child = next_child(pid, EVENT(VFORK));
    DO(POKETEXT, pid, marked, word);
    DO(CONT, child, 0, 0);
    EXITS(child, 4);
    DO(CONT, pid, 0, 0);
    STOPS(pid, EVENT(VFORK_DONE));
    child = next_child(pid, EVENT(CLONE));
    CHECK(tgkill(pid, child, SIGSTOP) == 0);
    DO(CONT, child, 0, 0);
    STOPS(child, SIGSTOP);
    DO(CONT, child, 0, 0);
    EXITS(child, 0);
    child = next_child(pid, EVENT(CLONE));
    DO(CONT, child, 0, 0);
    STOPS(pid, EVENT(EXEC));
    CHECK(message_of(pid) == child);
    DO(CONT, pid, 0, 0);
    EXITS(pid, 7);
    FAILS(waitpid(-1, NULL, __WALL), ECHILD);
}

static pid_t freed, doomed;

static void hold_both(void)
{
    DO(SEIZE, doomed, 0, PTRACE_O_EXITKILL);
    stop_in_call(freed, SYS_read);
}

/* Where Linux has Yama, a process must invite tracers other than its ancestors. */
static void invite(void)
{
    prctl(PR_SET_PTRACER, PR_SET_PTRACER_ANY);
}

static void death_of_the_tracer(void)
{
    CHECK(pipe(channel) == 0);
    freed = start(invite, await_byte);
    doomed = start(invite, NULL);
    kill(start(hold_both, NULL), SIGKILL);
    send_byte();
    EXITS(freed, 0);
    CHECK(status_of(doomed) == SIGKILL);
}

static void *spin(void *id_out)
{
    *(volatile pid_t *)id_out = gettid();
    for (;;)
        counter++;
    return NULL;
}

/* It ends without detaching. */
static int stop_thread(void *id)
{
    DO(ATTACH, *(pid_t *)id, 0, 0);
    STOPS(*(pid_t *)id, SIGSTOP);
    const long before = counter;
    CHECK(registers_of(*(pid_t *)id).rip - (unsigned long)spin < 128 && counter == before);
    freed = getppid();
    _exit(6);
}

static void tracer_that_shares_memory(void)
{
    static _Alignas(16) char stack[1 << 16];
    pthread_t thread;
    pid_t id;
    invite();
    CHECK(pthread_create(&thread, NULL, spin, &id) == 0);
    for (int round = 0; round < 2; round++) {
        for (const long before = counter; counter == before;)
            sched_yield();
        EXITS(clone(stop_thread, stack + sizeof stack, CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_UNTRACED, &id), 6);
        CHECK(freed == getpid());
    }
}

static void *churn(void *unused)
{
    pthread_t thread;
    counter = gettid();
    pthread_detach(pthread_self());
    CHECK(pthread_create(&thread, NULL, churn, NULL) == 0);
    return NULL;
}

static void start_churn(void)
{
    churn(NULL);
}

/* Each thread to which the tracer has attached either stops or reports its end. */
static void threads_that_end(void)
{
    const pid_t pid = start(start_churn, NULL);
    for (int round = 0; round < 200; round++) {
        long id;
        CHECK(read_from(pid, &counter, &id, sizeof id) == sizeof id);
        if (ptrace(PTRACE_ATTACH, (pid_t)id, 0, 0) == 0 && WIFSTOPPED(status_of((pid_t)id)))
            DO(DETACH, (pid_t)id, 0, 0);
    }
}

static long microseconds(struct timeval time)
{
    return time.tv_sec * 1000000 + time.tv_usec;
}

static void work_and_stop(void)
{
    struct rusage own;
    do
        CHECK(getrusage(RUSAGE_SELF, &own) == 0);
    while (microseconds(own.ru_stime) < 20000);
    kill(getpid(), SIGSTOP);
}

/* `strace -c` takes its times from these reports. They do not count as those of ended children. */
static void usage_at_stops(void)
{
    struct rusage before, after, traced, stopped;
    int status;
    CHECK(getrusage(RUSAGE_CHILDREN, &before) == 0);
    const pid_t tracee = start_traced(work_and_stop, 0), child = start(NULL, work_and_stop);
    DO(CONT, tracee, 0, 0);
    CHECK(wait4(tracee, &status, 0, &traced) == tracee && WIFSTOPPED(status));
    CHECK(wait4(child, &status, WUNTRACED, &stopped) == child && WIFSTOPPED(status));
    CHECK(microseconds(traced.ru_stime) >= 20000 && microseconds(stopped.ru_stime) >= 20000 && traced.ru_maxrss > 0);
    CHECK(getrusage(RUSAGE_CHILDREN, &after) == 0 && microseconds(after.ru_stime) == microseconds(before.ru_stime));
    CHECK(kill(tracee, SIGKILL) == 0 && kill(child, SIGKILL) == 0);
}

const struct test ptrace_tests[] = {{"errors", errors},
                                    {"breakpoint_and_steps", breakpoint_and_steps},
                                    {"calls", calls},
                                    {"signals", signals},
                                    {"blocked_call", blocked_call},
                                    {"other_blocked_calls", other_blocked_calls},
                                    {"blocked_connect", blocked_connect},
                                    {"timeouts", timeouts},
                                    {"group_stop", group_stop},
                                    {"exec", exec},
                                    {"children", children},
                                    {"death_of_the_tracer", death_of_the_tracer},
                                    {"tracer_that_shares_memory", tracer_that_shares_memory},
                                    {"threads_that_end", threads_that_end},
                                    {"usage_at_stops", usage_at_stops},
                                    {0}};
