/* Slurm's notations, file name patterns and the indices of arrays. */
#include <jobs/pattern.h>
#include <sched/indices.h>
#include <slurm/syntax.h>
#include <stdlib.h>
#include <test/check.h>

#define EACH(row, table)                                                                                               \
    for (__typeof__(&*(table)) row = (table); row < (table) + sizeof(table) / sizeof *(table); row++)
#define NOON 1798804800 /* 2027-01-01 */

static char text[4096];

static FILE *begin(void)
{
    text[0] = 0;
    return fmemopen(text, sizeof text, "w");
}

static const char *end(FILE *out)
{
    fclose(out);
    return text;
}

static void test_time_limits(void)
{
    static const char *const cases[][2] = {{"5", "5:00"},      {"5:30", "6:00"},          {"0:60:00", "1:00:00"},
                                           {"0-2", "2:00:00"}, {"7-00:10", "7-00:10:00"}, {"1-2:3:4", "1-02:04:00"},
                                           {"0", "0:00"},      {"unlimited", "0:00"}};
    static const char *const invalid[] = {"", "1h", "1:", ":1", "1:2:3:4", "1-", "-5", "1-2-3", "9999999999"};
    uint64_t minutes;
    EACH (c, cases) {
        CHECK(slurm_read_limit((*c)[0], &minutes));
        CHECK_STRING(slurm_duration_text(minutes * 60, false, text), (*c)[1]);
    }
    EACH (c, invalid) {
        CHECK(!slurm_read_limit(*c, &minutes));
    }
    CHECK_STRING(slurm_duration_text(4, true, text), "00:00:04");
}

static void test_sizes(void)
{
    static const char *const cases[][2] = {{"100mb", "100M"}, {"1GB", "1G"}, {"64", "64M"},    {"9T", "9T"},
                                           {"1025k", "2M"},   {"0", "0"},    {"1536", "1536M"}};
    static const char *const invalid[] = {"", "1.5G", "G", "1X", "1GiB", "-1", "999999999T"};
    uint64_t mib;
    EACH (c, cases) {
        CHECK(slurm_read_size((*c)[0], &mib));
        CHECK_STRING(slurm_size_text(mib, text), (*c)[1]);
    }
    EACH (c, invalid) {
        CHECK(!slurm_read_size(*c, &mib));
    }
}

static void test_dates(void)
{
    static const struct {
        const char *text;
        time_t from_noon;
    } cases[] = {{"now", 0},          {"now+60", 60},        {"now+1hour", 3600},         {"now-2days", -172800},
                 {"today", -43200},   {"tomorrow", 43200},   {"midnight", 43200},         {"13:00", 3600},
                 {"11:00:01", 82801}, {"2027-01-02", 43200}, {"2027-01-01T12:01:02", 62}, {"01/02/27", 43200}};
    static const char *const invalid[] = {"",           "now+",        "now+1year", "24:00",
                                          "2027-13-01", "2027-01-01T", "2027-01",   "soon"};
    time_t date;
    setenv("TZ", "UTC", 1);
    EACH (c, cases) {
        CHECK(slurm_read_date(c->text, NOON, true, &date));
        CHECK_EQUAL(date, NOON + c->from_noon);
    }
    EACH (c, invalid) {
        CHECK(!slurm_read_date(*c, NOON, true, &date));
    }
}

static char hosts[16][256];
static const char *host_names[16];
static size_t host_count;

static void keep_host(const char *name, void *context)
{
    CHECK(host_count < 16);
    host_names[host_count] = strcpy(hosts[host_count], name);
    host_count++;
}

static void test_host_lists(void)
{
    static const struct {
        const char *list;
        size_t count;
        const char *last;
    } cases[] = {{"node1", 1, "node1"},           {"node[1-3]", 3, "node3"}, {"node[2,1,3]", 3, "node3"},
                 {"n[08-11],login", 5, "login"},  {"a,a[9-10]", 3, "a10"},   {"n[1,02]", 2, "n02"},
                 {"r1n[1-2],r2n[1-2]", 4, "r2n2"}};
    static const char *const invalid[] = {"n[1", "n1]", "n[]", "n[2-1]", "n[1,]", "n[a]", "n[1-99999999]"};
    EACH (c, cases) {
        host_count = 0;
        CHECK(slurm_hosts_each(c->list, keep_host, NULL) && host_count == c->count);
        CHECK_STRING(host_names[host_count - 1], c->last);
        FILE *out = begin();
        slurm_hosts_write(out, host_names, host_count);
        CHECK_STRING(end(out), c->list);
    }
    EACH (c, invalid) {
        host_count = 0;
        CHECK(!slurm_hosts_each(*c, keep_host, NULL));
    }
    host_count = 0;
    CHECK(slurm_hosts_each("r[1-2]n[1-2]", keep_host, NULL) && host_count == 4);
    FILE *out = begin();
    slurm_counts_write(out, (uint32_t[]){2, 2, 2, 1}, 4);
    CHECK_STRING(end(out), "2(x3),1");
}

static void test_arrays(void)
{
    static const char *const cases[][2] = {
        {"1-7:2%2", "1,3,5,7"}, {"5,1,3-4,4", "1,3-5"}, {"0-100:10", "0-100:10"}, {"[0]", "0"}};
    static const char *const invalid[] = {"", "3-1", "1,", "1-5:0", "a", "1%", "1%2%3", "4000001"};
    uint32_t limit, rank;
    EACH (c, cases) {
        FILE *out = begin();
        CHECK(slurm_read_array((*c)[0], out, &limit) && limit == (c == cases ? 2 : 0));
        CHECK_STRING(end(out), (*c)[1]);
    }
    EACH (c, invalid) {
        FILE *out = begin();
        CHECK(!slurm_read_array(*c, out, &limit));
        end(out);
    }
    CHECK(!sched_indices_count("3,2") && !sched_indices_count("1-3,3") && !sched_indices_count("0-1000000"));
    for (uint32_t round = 0; round < 2000; round++) { /* any set comes back from its ranges */
        uint32_t indices[60], count = 0;
        struct slurm_ranges ranges = {.out = begin()};
        for (uint32_t index = 0, step = 1; count < 60; index += step = rand() % 8 ? step : 1 + (uint32_t)rand() % 3)
            slurm_ranges_add(&ranges, indices[count++] = index);
        slurm_ranges_end(&ranges);
        CHECK_EQUAL(sched_indices_count(end(ranges.out)), count);
        for (uint32_t i = 0; i < count; i++)
            CHECK(sched_rank_index(text, i) == indices[i] && sched_index_rank(text, indices[i], &rank) && rank == i);
    }
}

#define CHECK_SCRIPT(saved, expected)                                                                                  \
    CHECK(slurm_script_text(saved, sizeof(saved) - 1, text) == sizeof(expected) - 1 &&                                 \
          memcmp(text, expected, sizeof(expected)) == 0)

static void test_script_text(void)
{
    CHECK_SCRIPT("", "");
    CHECK_SCRIPT("\ufeff#!sh\r\n\r\nx \\\r\ny\r", "#!sh\n\nx \\\ny");
    CHECK_SCRIPT("#!sh\nx\r\ny\r\r\n", "#!sh\nx\ny\n");
    CHECK_SCRIPT("#!sh\r\rx\r", "#!sh\n\nx\n");
    CHECK_SCRIPT("#!sh\r\necho '\r\033[K\xe9'\r\n", "#!sh\necho '\r\033[K\xe9'\n");
    CHECK_SCRIPT("\xff\xfe#\0!\0\xe9\0\r\0\n\0", "#!\u00e9\n");
    CHECK_SCRIPT("\0#\0!\0\r\0\n", "#!\n");
    CHECK_SCRIPT("#!sh\nexit\n\r\n\0\r\n\r", "#!sh\nexit\n\r\n\0\r\n\r");
    CHECK_SCRIPT("#!sh\nexit\n\x1f\x8b\r\n", "#!sh\nexit\n\x1f\x8b\r\n");
    CHECK_SCRIPT("#\0!\0\0\0x\0", "#\0!\0\0\0x\0");
}

static const char *directives(const char *script)
{
    uint32_t line;
    char **words = slurm_directives(script, strlen(script), "#SBATCH", &line);
    FILE *out = begin();
    for (char **word = words; word && *word; word++)
        fprintf(out, "[%s]", *word);
    if (!words)
        fprintf(out, "line %u", line);
    free(words);
    return end(out);
}

static void test_directives(void)
{
    CHECK_STRING(directives("#!/bin/sh\n#SBATCH --out=x -J \"a b\" # c\n\n  # note\n#SBATCH--job-name=$HOME"),
                 "[--out=x][-J][a b][--job-name=$HOME]");
    CHECK_STRING(
        directives("#!/bin/sh\n# SBATCH -J a\n #SBATCH -J b\n##SBATCH -J c\n#SBATCHED\n#SBATCH\ntrue\n#SBATCH -J d\n"),
        "");
    CHECK_STRING(directives("#SBATCH -J 'a#\\' b\\ c ''\n"), "[-J][a#\\][b c][]");
    CHECK_STRING(directives("#!/bin/sh\n#SBATCH -J \"open\n"), "line 2");
}

static void note_fault(uint32_t line, const char *mark, const char *fault)
{
    snprintf(text + strlen(text), sizeof text - strlen(text), "%u %s", line, fault);
}

static void test_mistakes(void)
{
    static const char *const cases[][2] = {
        {"#!/bin/sh\n\t#SBATCH -t 5", "2 is skipped: it is indented"},
        {"\u00a0#SBATCH -t 5", "1 is skipped: it is indented"},
        {"#Sbatch --time 5", "1 is skipped: its first word is not in upper case"},
        {"#SBATCH\u00a0-t 5", "1 is skipped: a no-break space follows its first word"},
        {"#SBATCH\xa0-t 5", "1 is skipped: a no-break space follows its first word"},
        {"#SBATCH: -t 5", "1 is skipped: no space follows its first word"},
        {"#SBATCH -J a\u00a0-t5", "1 has a no-break space, which does not separate words"},
        {"#!/bin/sh\r#SBATCH -t 5\rtrue\r", "2 is skipped: the line before it ends with CR instead of LF"},
        {"set -e\n\n#SBATCH -t 5\n", "3 is skipped: it comes after the first command"},
        {"\u00a0\n#SBATCH -t 5\n", "2 is skipped: it comes after the first command"},
        {"#SBATCH -t 5 # a\u00a0b\n# SBATCH -t 5\n##SBATCH -t 5\n#sbatch this file\n#Sbatch ----\n#SBATCH", ""},
        {"sbatch <<END\n#SBATCH -t 5\nEND\n", ""},
        {"echo '#!/bin/sh\n#SBATCH -t 5' | sbatch", ""}};
    EACH (c, cases) {
        text[0] = 0;
        slurm_check_directives((*c)[0], "#SBATCH", note_fault);
        CHECK_STRING(text, (*c)[1]);
    }
    CHECK_EQUAL(slurm_first_directive("#!/bin/sh\n#PBS is gone\n#PBS -N a\n", "#PBS"), 3);
    CHECK_EQUAL(slurm_first_directive("", "#PBS"), 0);
}

static void test_export_lists(void)
{
    static const char *const cases[][2] = {{"", ""},
                                           {",ALL,,A=,B==1,", "[ALL][A=][B==1]"},
                                           {"\"A=1,2\",'B=3,4'", "[A=1,2][B=3,4]"},
                                           {"A='1,2',B=\"3,4\"", "[A='1,2'][B=\"3,4\"]"},
                                           {"A=it's,B=it's,C=\",D", "[A=it's][B=it's][C=\"][D]"}};
    EACH (c, cases) {
        char *list = strdup((*c)[0]), *rest = list;
        FILE *out = begin();
        for (const char *item = slurm_export_next(&rest); item; item = slurm_export_next(&rest))
            fprintf(out, "[%s]", item);
        CHECK_STRING(end(out), (*c)[1]);
        free(list);
    }
}

static void test_patterns(void)
{
    const struct pattern_values values = {
        .id = 9, .job = 7, .index = 3, .name = "a %j", .owner = "ann", .node = "node2"};
    char small[4];
    CHECK(pattern_expand("%x-%A_%4a.%j.%J.%u.%N.%s.%t%%j%q%", &values, text, sizeof text));
    CHECK_STRING(text, "a %j-7_0003.9.9.ann.node2.batch.0%j%q%");
    CHECK(pattern_expand("%3j", &values, small, sizeof small) && !pattern_expand("%4j", &values, small, sizeof small));
    CHECK(pattern_quote("100%j", text, sizeof text) && !pattern_uses(text, "j") && pattern_uses("%%%3a", "at"));
    CHECK(!pattern_quote("a%%", small, sizeof small));
}

int main(void)
{
    test_time_limits();
    test_sizes();
    test_dates();
    test_host_lists();
    test_arrays();
    test_script_text();
    test_directives();
    test_mistakes();
    test_export_lists();
    test_patterns();
    return 0;
}
