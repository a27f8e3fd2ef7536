/* From the frames and variables of threads to the text and JSON of `job stack`. */
#include <stdlib.h>
#include <string.h>
#include <test/check.h>

#include "ranks.h"

struct stack_groups waiting, sites, damaged; /* a command never frees them */

static void read_text(struct stack_groups *all, uint32_t node, const char *text)
{
    FILE *report = fmemopen((char *)text, strlen(text), "r");
    stack_groups_read(all, node, report);
    fclose(report);
}

static void add(struct stack_groups *all, uint32_t rank, bool is_main, const struct stack_frame *frames, size_t count)
{
    char text[1024];
    struct stack s = {{0, 100 + rank, 200 + rank, rank}, "step 0", "solver", is_main, frames, count};
    FILE *to = fmemopen(text, sizeof text, "w");
    stack_trim(&s);
    stack_write(to, &s);
    fclose(to);
    read_text(all, 1 + rank % 2, text);
}

static void expect(struct stack_groups *all, bool as_json, const char *wanted)
{
    char text[2048] = "";
    FILE *to = fmemopen(text, sizeof text, "w");
    if (as_json)
        stack_groups_print_json(all, 7, to);
    else
        stack_groups_print(all, to);
    fclose(to);
    puts(text);
    CHECK(strcmp(text, wanted) == 0);
}

static void polling_ranks_are_one_group_after_the_late_one(void)
{
    const struct stack_frame late[] = {{"pause", .object = "libc.so.6", 5}, {"mpi_work", "a.c", "solver", 9, 3}};
    for (uint32_t rank = 8192; rank-- > 0;) {
        const struct stack_frame polls[] = {{.object = "libucp.so.0", .address = rank},
                                            {"PMPI_Wait", .object = "libmpi.so.40", 1},
                                            {"pmpi_barrier_", .object = "libmpi_mpifh.so.40", rank},
                                            {"main", "a.c", "solver", 0x20, 12},
                                            {"_start", .object = "solver", 0x10}};
        add(&waiting, rank, true, rank == 1 ? late : polls, rank == 1 ? 2 : 5);
    }
    add(&waiting, 4, false, late, 1);
    add(&waiting, 4, false, late, 1);
    expect(
        &waiting, false,
        "step 0, rank 1 on node 2: solver, pid 101\n    pause in libc.so.6\n    mpi_work at a.c:3\n\n"
        "step 0, ranks 0,2-8191 on nodes 1-2: solver\n    pmpi_barrier_ in libmpi_mpifh.so.40\n    main at a.c:12\n\n"
        "step 0, rank 4 on node 1: solver, 2 other threads\n    pause in libc.so.6\n");
}

static void two_calls_in_one_function_differ_without_lines(void)
{
    for (uint32_t rank = 0; rank < 2; rank++)
        add(&sites, rank, true, (struct stack_frame[]){{.address = 1}, {"a\tb\033", .object = "x", 16 + rank}}, 2);
    expect(&sites, false,
           "step 0, rank 0 on node 1: solver, pid 100\n    ?? at 0x1\n    a?b? in x at 0x10\n\n"
           "step 0, rank 1 on node 2: solver, pid 101\n    ?? at 0x1\n    a?b? in x at 0x11\n");
}

static void a_damaged_report_is_named(void)
{
    static const char *const reports[] = {"thread\n", "thread\t1\n", "thread\t1\t2\t3\t4\t\tp\tmain\tf\n",
                                          "thread\t1\t2\t3\t4\t\tp\tmain", "error\t\033[2J\n"};
    read_text(&damaged, 3, "later\t1\nerror\tlost\nthread\t1\t2\t3\t4\t\tp\tmain\tf\ta.c\t5\tp\t\n");
    expect(
        &damaged, true,
        "{\"id\":7,\"groups\":[{\"scope\":null,\"ranks\":\"4\",\"program\":\"p\",\"main_thread\":true,\"frames\":["
        "{\"function\":\"f\",\"file\":\"a.c\",\"line\":5,\"object\":\"p\",\"address\":null}],\"threads\":["
        "{\"rank\":4,\"task\":1,\"node\":3,\"pid\":2,\"thread\":3}]}],\"errors\":[{\"node\":3,\"error\":\"lost\"}]}\n");
    for (size_t i = 0; i < sizeof reports / sizeof *reports; i++) {
        read_text(&damaged, 2, reports[i]);
        CHECK(damaged.count == 1 && damaged.error_count == i + 2 && strstr(damaged.errors[i + 1].text, "incomplete"));
    }
}

#define EXPECT_RANK(text, rank, scope) expect_rank(text, sizeof(text), rank, scope)

static void expect_rank(const char *text, size_t bytes, uint32_t rank, const char *wanted)
{
    char scope[STACK_SCOPE_BYTES];
    CHECK(rank_of((struct variables){text, text + bytes}, 9, scope) == rank && strcmp(scope, wanted) == 0);
}

static void the_innermost_launcher_numbers_the_ranks(void)
{
    EXPECT_RANK("SLURM_PROCID=0\0SLURM_STEP_IDS=1", 9, "");
    EXPECT_RANK("SLURM_PROCID=2\0SLURM_STEP_ID=1\0PMI_RANK=2", 2, "step 1");
    EXPECT_RANK("SLURM_PROCID=2\0SLURM_STEP_ID=1\0PMI_RANK=5\0MPI_LOCALRANKID=1", 5, "mpiexec");
    EXPECT_RANK("OMPI_COMM_WORLD_RANK=3\0SLURM_ARRAY_TASK_ID=4", 3, "element 4, mpiexec");
    CHECK(is_launcher("mpirun.openmpi") && !is_launcher("mpi") && !is_launcher("srunner") && !is_launcher(""));
}

int main(void)
{
    polling_ranks_are_one_group_after_the_late_one();
    two_calls_in_one_function_differ_without_lines();
    a_damaged_report_is_named();
    the_innermost_launcher_numbers_the_ranks();
    return 0;
}
