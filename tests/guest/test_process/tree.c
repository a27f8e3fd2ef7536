/* Shoal only: memory charged by use, and limits over whole process trees. */
#include "test.h"

#include <idl/control.h>
#include <idl/process.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <poll.h>
#include <shoal/fd.h>
#include <shoal/spawn.h>

static struct spawned start(struct spawn s, char *role, char *argument)
{
    struct spawned spawned;
    if (!s.path)
        s.path = self;
    s.arguments = (char *[]){"test_process", role, argument, NULL};
    s.deadline = DEADLINE_NEVER;
    s.contained = true;
    s.service = os_startup_handle(STARTUP_CONTROL);
    s.handles[STARTUP_NAMES] = os_startup_handle(STARTUP_NAMES);
    CHECK(os_spawn(&s, &spawned) == E_OK);
    return spawned;
}

static struct spawn_end finish(struct spawned spawned)
{
    struct spawn_end end;
    CHECK(os_spawn_wait(&spawned, DEADLINE_NEVER, &end) == E_OK);
    os_handle_close(spawned.control);
    return end;
}

static void a_wait_that_times_out_spares_the_child(void)
{
    struct spawn_end end;
    struct spawned child = start((struct spawn){0}, "--await", NULL);
    const handle_t control = child.control;
    for (int i = 0; i < 20; i++)
        CHECK(os_spawn_wait(&child, os_deadline_ms(5), &end) != E_OK && child.control == control);
    CHECK(control_kill(child.control, DEADLINE_NEVER, SIGUSR2) == E_OK && finish(child).code == SIGUSR2);
}

static long free_pages(void)
{
    return sysconf(_SC_AVPHYS_PAGES);
}

static void a_program_gets_most_of_the_node_and_no_more(void)
{
    uint64_t peak = 0, available = (uint64_t)free_pages() * 4096;
    struct spawn_end end;
    pid_t bystander = in_child(idle);
    struct spawned hog = start((struct spawn){0}, "--touch", "1000000");
    CHECK(os_spawn_wait(&hog, DEADLINE_NEVER, &end) == E_OK && end.cause == EXIT_MEMORY);
    CHECK(control_usage(hog.control, DEADLINE_NEVER, NULL, &peak, NULL) == E_OK && peak > available / 4 * 3);
    CHECK(kill(bystander, SIGTERM) == 0 && status_of(bystander, 0) == SIGTERM);
}

static void the_memory_limit_covers_descendants(void)
{
    struct spawn limited = {.memory_bytes = 10 << 20};
    CHECK(finish(start(limited, "--touch", "6")).cause == EXIT_EXITED);
    struct spawn_end end = finish(start(limited, "--two-large", NULL));
    CHECK(end.cause == EXIT_EXITED && end.code == EXIT_MEMORY);
}

static void pages_shared_by_fork_are_charged_once(void)
{
    struct spawn_end end = finish(start((struct spawn){.memory_bytes = 10 << 20}, "--share", NULL));
    CHECK(end.cause == EXIT_EXITED && end.code == EXIT_MEMORY);
    end = finish(start((struct spawn){.memory_bytes = 16 << 20}, "--share", NULL));
    CHECK(end.cause == EXIT_EXITED && end.code == 0);
}

static void private_mappings_share_the_pages_of_a_file(void)
{
    enum { BYTES = 4 << 20 };
    static char ones[BYTES / 64];
    int fd = open("file", O_RDWR | O_CREAT | O_TRUNC, 0644);
    for (int i = 0; i < 64; i++)
        CHECK(write(fd, memset(ones, 1, sizeof ones), sizeof ones) == sizeof ones);
    long before = free_pages();
    for (int i = 0; i < 20; i++) {
        const volatile char *at = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0);
        for (int offset = 0; offset < BYTES; offset += 4096)
            CHECK(at[offset] == 1);
    }
    CHECK(before - free_pages() < BYTES / 4096 && unlink("file") == 0);
}

static void fill_sparse_file(void)
{
    int fd = open("file", O_RDWR | O_CREAT | O_TRUNC, 0644);
    CHECK(unlink("file") == 0 && ftruncate(fd, 3ull << 30) == 0);
    for (volatile char *at = mmap(NULL, 3ull << 30, PROT_WRITE, MAP_SHARED, fd, 0);; at += 4096)
        *at = 1;
}

static void a_mapping_that_fills_tmp_ends_only_its_program(void)
{
    pid_t bystander = in_child(idle);
    CHECK(WTERMSIG(status_of(in_child(fill_sparse_file), 0)) == SIGBUS);
    write_file("file", "there is room again", 0644);
    CHECK(kill(bystander, SIGTERM) == 0 && status_of(bystander, 0) == SIGTERM);
}

/* A host that stalls the emulator adds to the tree's debt, so this waits until the share is right. */
static void the_cpu_limit_covers_descendants(void)
{
    uint64_t began = os_clock(CLOCK_ID_MONOTONIC_NS), used = 0;
    struct spawned tree = start((struct spawn){.cpu_millis = 200}, "--two-spinning", NULL);
    for (int tries = 0; used < 200000000 || used > (os_clock(CLOCK_ID_MONOTONIC_NS) - began) / 4; tries++) {
        CHECK(tries < 600 && usleep(100000) == 0);
        CHECK(control_usage(tree.control, DEADLINE_NEVER, NULL, NULL, &used) == E_OK);
    }
}

static void freezing_and_killing_reach_other_sessions(void)
{
    struct spawn s = {0};
    char bytes[512];
    int ends[2];
    CHECK(pipe(ends) == 0);
    os_spawn_fd(&s, 1, shoal_fd_handle(ends[1]));
    struct spawned tree = start(s, "--two-ticking", NULL);
    CHECK(close(ends[1]) == 0 && read(ends[0], bytes, 1) == 1);
    CHECK(control_freeze(tree.control, DEADLINE_NEVER, true) == E_OK);
    for (int reads = 0; poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, 200); reads++)
        CHECK(reads < 3 && read(ends[0], bytes, sizeof bytes) > 0);
    CHECK(control_freeze(tree.control, DEADLINE_NEVER, false) == E_OK && read(ends[0], bytes, 1) == 1);
    os_handle_close(tree.control);
    for (int reads = 0; read(ends[0], bytes, sizeof bytes); reads++)
        CHECK(reads < 100);
}

static void a_full_process_table_is_an_error(void)
{
    int count = 0;
    CHECK(setsid() > 0);
    for (pid_t pid = fork(); pid >= 0; pid = fork()) {
        if (pid == 0)
            idle();
        count++;
    }
    CHECK((errno == EAGAIN || errno == ENOMEM) && count >= 200);
    signal(SIGTERM, SIG_IGN);
    kill(0, SIGTERM);
    while (wait(NULL) > 0)
        count--;
    CHECK(count == 0);
}

static void a_large_executable_runs_from_a_file(void)
{
    static char bytes[65536];
    int from = open(self, O_RDONLY), to = open("file", O_WRONLY | O_CREAT | O_TRUNC, 0644);
    for (ssize_t count = read(from, bytes, sizeof bytes); count > 0; count = read(from, bytes, sizeof bytes))
        CHECK(write(to, bytes, (size_t)count) == count);
    CHECK(ftruncate(to, 17 << 20) == 0 && realpath("file", bytes));
    struct spawn_end end = finish(start((struct spawn){.path = bytes}, "--touch", "1"));
    CHECK(end.cause == EXIT_EXITED && end.code == 0 && unlink("file") == 0);
}

static void exec_self(void)
{
    execl(self, "x", "--touch", "0", (char *)NULL);
    abort();
}

static void spawn_both_ways(long count)
{
    for (long i = 0; i < count; i += 2)
        CHECK(status_of(in_child(exec_self), 0) == 0 && finish(start((struct spawn){0}, "--touch", "0")).code == 0);
}

int report_leaks(long spawns)
{
    spawn_both_ways(200);
    long before = free_pages();
    spawn_both_ways(spawns);
    printf("%ld pages lost\n", before - free_pages());
    return 0;
}

const struct test_case tree_cases[] = {
    CASE(a_wait_that_times_out_spares_the_child),
    CASE(a_program_gets_most_of_the_node_and_no_more),
    CASE(the_memory_limit_covers_descendants),
    CASE(pages_shared_by_fork_are_charged_once),
    CASE(private_mappings_share_the_pages_of_a_file),
    CASE(a_mapping_that_fills_tmp_ends_only_its_program),
    CASE(the_cpu_limit_covers_descendants),
    CASE(freezing_and_killing_reach_other_sessions),
    CASE(a_full_process_table_is_an_error),
    CASE(a_large_executable_runs_from_a_file),
    {0},
};
