/* The debug registers, and what a killed debugger leaves behind. */
#include "tracing_ptrace.h"

#include <sys/auxv.h>

#define DEBUG_REGISTER(number)     (offsetof(struct user, u_debugreg) + (number) * sizeof(long))
#define ENABLE(slot, kind, length) (1L << 2 * (slot) | (long)((kind) | (length) << 2) << (16 + 4 * (slot)))
enum { EXECUTE = 0, WRITE = 1, PORT = 2, ACCESS = 3 };
enum { ONE_BYTE = 0, EIGHT_BYTES = 2 };

static volatile long written, fetched;

static long debug_register(pid_t id, int number)
{
    return ptrace(PTRACE_PEEKUSER, id, DEBUG_REGISTER(number), 0);
}

static void hits(pid_t id, int slot)
{
    DO(CONT, id, 0, 0);
    STOPS(id, SIGTRAP);
    CHECK(info_of(id).si_code == TRAP_HWBKPT && (debug_register(id, 6) & 0xffff) == (0xff0 | 1 << slot));
}

static void *write_unwatched(void *unused)
{
    written = 1;
    return NULL;
}

static void mark(void) {}

/* The system's own accesses, a thread and a child cause no stop. Sleeping and page faults lose no watchpoint. */
static void touch(void)
{
    pthread_t thread;
    int channel[2];
    CHECK(pipe(channel) == 0 && write(channel[1], (void *)&fetched, 8) == 8 &&
          read(channel[0], (void *)&written, 8) == 8);
    CHECK(pthread_create(&thread, NULL, write_unwatched, NULL) == 0 && pthread_join(thread, NULL) == 0);
    sigprocmask(SIG_BLOCK, &(sigset_t){{1ul << (SIGCHLD - 1)}}, NULL);
    if (fork() == 0)
        _exit(write_unwatched(NULL) != NULL);
    int status;
    CHECK(wait(&status) > 0 && status == 0);
    memset(malloc(1 << 20), 1, 1 << 20);
    written += 41;
    mark();
    _exit((int)fetched);
}

static void watchpoints(void)
{
    const long control = ENABLE(0, WRITE, EIGHT_BYTES) | ENABLE(2, EXECUTE, ONE_BYTE) | ENABLE(3, ACCESS, ONE_BYTE);
    const pid_t pid = start_traced(touch, 0);
    DO(POKEUSER, pid, DEBUG_REGISTER(0), &written);
    DO(POKEUSER, pid, DEBUG_REGISTER(2), mark);
    DO(POKEUSER, pid, DEBUG_REGISTER(3), &fetched);
    DO(POKEUSER, pid, DEBUG_REGISTER(7), control);
    CHECK(debug_register(pid, 0) == (long)&written && debug_register(pid, 7) == control);
    hits(pid, 0);
    CHECK(ptrace(PTRACE_PEEKDATA, pid, &written, 0) == 42);
    hits(pid, 2);
    CHECK(registers_of(pid).rip == (unsigned long)mark);
    hits(pid, 3);
    DO(CONT, pid, 0, 0);
    EXITS(pid, 0);
}

static void invalid_watchpoints(void)
{
    const pid_t pid = start_traced(mark, 0);
    FAILS(ptrace(PTRACE_POKEUSER, pid, DEBUG_REGISTER(0), 0xffffffff80000000), EINVAL);
    FAILS(ptrace(PTRACE_POKEUSER, pid, DEBUG_REGISTER(4), 0), EIO);
    DO(POKEUSER, pid, DEBUG_REGISTER(0), (char *)&written + 1);
    FAILS(ptrace(PTRACE_POKEUSER, pid, DEBUG_REGISTER(7), ENABLE(0, WRITE, EIGHT_BYTES)), EINVAL);
    FAILS(ptrace(PTRACE_POKEUSER, pid, DEBUG_REGISTER(7), ENABLE(0, PORT, ONE_BYTE)), EINVAL);
    CHECK(debug_register(pid, 7) == 0);
    DO(CONT, pid, 0, 0);
    EXITS(pid, 0);
}

static void run_again(void)
{
    execl("/proc/self/exe", "tracing-checks", "--exit", NULL);
}

static void exec_clears_watchpoints(void)
{
    const pid_t pid = start_traced(run_again, 0);
    DO(POKEUSER, pid, DEBUG_REGISTER(0), getauxval(AT_ENTRY));
    DO(POKEUSER, pid, DEBUG_REGISTER(7), ENABLE(0, EXECUTE, ONE_BYTE));
    DO(CONT, pid, 0, 0);
    STOPS(pid, SIGTRAP);
    CHECK(debug_register(pid, 7) == 0);
    DO(CONT, pid, 0, 0);
    EXITS(pid, 7);
}

const struct test watch_tests[] = {{"watchpoints", watchpoints},
                                   {"invalid_watchpoints", invalid_watchpoints},
                                   {"exec_clears_watchpoints", exec_clears_watchpoints},
                                   {0}};

/* ---- a killed debugger. On Linux, the program would end with SIGTRAP or a wrong result. ---- */

/* Adds 1 and then 2 to `written`, and returns its argument. */
long add_three(long);
extern char at_add[], at_call[];
__asm__(".text; add_three: movq %rdi, %rsi; at_add: incq written(%rip); at_call: call 1f; movq %rsi, %rax; ret;"
        "1: addq $2, written(%rip); ret");

static void add_when_told(void)
{
    while (!fetched)
        usleep(1000);
    _exit(add_three(5) == 5 ? (int)written : 1);
}

enum stage { WATCHING, UNSEEN, SEEN, REWOUND, HALF_DISPLACED, DISPLACED, STEPPED, CORRECTED, STAGES };

static void poke(pid_t id, char *at, const void *code, size_t bytes)
{
    long word = ptrace(PTRACE_PEEKTEXT, id, at, 0);
    memcpy(&word, code, bytes);
    DO(POKETEXT, id, at, word);
}

/* Passes the breakpoint as gdb does, up to the stage. */
static void debug_until(pid_t pid, char *at, enum stage stage)
{
    char *const copy = (char *)getauxval(AT_ENTRY) + 2;
    DO(ATTACH, pid, 0, 0);
    STOPS(pid, SIGSTOP);
    DO(POKEUSER, pid, DEBUG_REGISTER(0), &written);
    DO(POKEUSER, pid, DEBUG_REGISTER(7), stage == WATCHING ? ENABLE(0, WRITE, EIGHT_BYTES) : 0);
    poke(pid, at, "\xcc", 1);
    DO(POKEDATA, pid, &fetched, 1);
    DO(CONT, pid, 0, 0);
    if (stage <= UNSEEN) {
        CHECK(waitid(P_PID, pid, &(siginfo_t){0}, WSTOPPED | WNOWAIT) == 0);
        return;
    }
    STOPS(pid, SIGTRAP);
    struct user_regs_struct r = registers_of(pid);
    const unsigned long spare = r.rsi;
    poke(pid, copy, at == at_add ? "\x48\xff\x86\0\0\0" : at, 7); /* incq 0(%rsi) */
    if (stage >= REWOUND)
        r.rip = (unsigned long)at;
    if (stage >= HALF_DISPLACED)
        r.rsi = (unsigned long)&written;
    if (stage >= DISPLACED)
        r.rip = (unsigned long)copy;
    DO(SETREGS, pid, 0, &r);
    if (stage < STEPPED)
        return;
    DO(SINGLESTEP, pid, 0, 0);
    STOPS(pid, SIGTRAP);
    r = registers_of(pid);
    r.rsi = spare;
    r.rip += (unsigned long)(at - copy);
    if (stage == CORRECTED) /* but not yet the address that a call has pushed */
        DO(SETREGS, pid, 0, &r);
}

int kill_debuggers(void)
{
    char *const places[] = {at_add, at_call};
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        for (enum stage stage = 0; stage < STAGES; stage++) {
            const pid_t pid = start(NULL, add_when_told), debugger = fork();
            if (debugger == 0) {
                debug_until(pid, places[i], stage);
                raise(SIGKILL);
            }
            CHECK(status_of(debugger) == SIGKILL);
            const int status = status_of(pid);
            if (status != W_EXITCODE(3, 0))
                printf("place %zu, stage %d: status %#x\n", i, stage, status);
        }
    }
    return puts("done") < 0;
}
