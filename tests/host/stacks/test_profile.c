/* From the stacks that nodes have seen to the three formats of `job profile`. */
#include <stacks/report.h>
#include <stdlib.h>
#include <string.h>
#include <test/check.h>

/* A command never frees them. */
struct stack_groups all = {.is_profile = true}, damaged = {.is_profile = true};
struct stack_tally fast, slow;

static char text[2048];

static FILE *into_text(void)
{
    return fmemopen(text, sizeof text, "w");
}

static void read_text(struct stack_groups *groups, const char *report)
{
    FILE *from = fmemopen((char *)report, strlen(report), "r");
    stack_groups_read(groups, 1, from);
    fclose(from);
}

static void see(struct stack_tally *tally, uint32_t times, const struct stack_frame *frames, size_t count)
{
    for (uint32_t i = 0; i < times; i++)
        CHECK(stack_tally_add(tally, &(struct stack){{.rank = i}, "step 0", "solver", i % 2, frames, count}));
}

static void report(const struct stack_tally *tally, uint64_t us_per_sample)
{
    FILE *to = into_text();
    stack_tally_write(to, tally, us_per_sample);
    fclose(to);
    read_text(&all, text);
}

static void expect(FILE *written, const char *wanted)
{
    fclose(written);
    puts(text);
    CHECK(strcmp(text, wanted) == 0);
}

/* Each node ran for 1 s, but one has taken ten times the samples. */
static void time_counts_and_recursion_counts_once(void)
{
    const struct stack_frame outer = {"main", "a.c", "solver", 0x10, 9}, walk = {"walk", "a.c", "solver", 0x20, 3};
    for (uint32_t line = 1; line <= 2; line++)
        see(&fast, 50, (struct stack_frame[]){{"walk", "a.c", "solver", line, line}, walk, outer}, 3);
    see(&slow, 5, (struct stack_frame[]){walk, walk, outer}, 3);
    see(&slow, 4, (struct stack_frame[]){{.object = "libz.so", 1}, {.object = "libz.so", 2}, outer}, 3);
    see(&slow, 1, (struct stack_frame[]){{.address = 7}, {"a;b", .object = "solver"}, outer}, 3);
    report(&fast, 10000);
    report(&slow, 100000);
    FILE *to = into_text();
    stack_profile_print(&all, to);
    expect(to, "110 samples, for 2.0 s of thread time\n"
               "  SELF   TOTAL  FUNCTION\n"
               " 75.0%   75.0%  walk in solver\n"
               " 20.0%   20.0%  ?? in libz.so\n"
               "  5.0%    5.0%  ??\n"
               "  0.0%  100.0%  main in solver\n"
               "  0.0%    5.0%  a;b in solver\n");
    stack_profile_print_folded(&all, to = into_text());
    expect(to, "solver;main;walk;walk 1500\nsolver;main;a:b;[unknown] 100\nsolver;main;[libz.so] 400\n");
}

static void a_damaged_report_is_named(void)
{
    read_text(&damaged, "samples\t2\t40\t\tp\t\tf\t\t\t\t\nthread\t1\t2\t3\t4\t\tp\tmain\nsamples\t1\t1\t\tp\t\tf\n");
    FILE *to = into_text();
    stack_profile_print_json(&damaged, 7, to);
    expect(to, "{\"id\":7,\"samples\":2,\"total_us\":40,\"functions\":[{\"function\":\"f\",\"object\":null,"
               "\"self_us\":40,\"total_us\":40}],\"errors\":[{\"node\":1,\"error\":\"its report is incomplete\"}]}\n");
}

int main(void)
{
    time_counts_and_recursion_counts_once();
    a_damaged_report_is_named();
    return 0;
}
