/* Job files and the stored format of a specification. With a path, prints what that job file says. */
#include "world.h"

static struct sched_draft d;

/* The parsed job in one line, or "LINE: ERROR". */
static const char *parse_bytes(const char *file, size_t bytes)
{
    static char text[8192], result[1024];
    char command[256];
    uint32_t line;
    memcpy(text, file, bytes);
    sched_draft_init(&d);
    if (!sched_draft_file(&d, text, (uint32_t)bytes, &line)) {
        snprintf(result, sizeof result, "%u: %s", line, d.error);
        return result;
    }
    sched_spec_command(&d.spec, command, sizeof command);
    snprintf(result, sizeof result, "%s x%u %" PRIu64 "M %um %" PRIu64 "ms %s",
             d.spec.named ? sched_item_next(&d.spec, SCHED_NAME, NULL) : "-", d.spec.count, d.spec.memory_bytes >> 20,
             d.spec.millicores, d.spec.timeout_ms, command);
    return result;
}

static const char *parse(const char *file)
{
    return parse_bytes(file, strlen(file));
}

static void test_files_as_people_save_them(void)
{
    static const char *const files[] = {
        "name = a\ncount = 3\nmem = 1.5G\ncpu = 0.25\ntimeout = 2m\ncommand = echo 'x # y'\n",
        "\xef\xbb\xbfname=a\r\ncount=3\r\nmem=1536 MiB\r\ncpu=250m\r\ntimeout=120\r\ncommand=echo \"x # y\"",
        ("\u00a0name\u00a0=\u00a0'a'\u202f\n\u00a0\n\ufeffcount =\u202f3\u00a0# why\nmem = 1536\u00a0MiB\n"
         "\ufeff# more\ncpu=.25\ntimeout=2m\ncommand =\u00a0echo 'x # y'\u00a0"),
        "# it's\r\r\tNAME = \"a\" \rCount=3 # why\rmem=1.5g\rcpu=.25\rtimeout=120s\rcommand=\"echo 'x # y'\"\r"};
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++)
        CHECK_STRING(parse(files[i]), "a x3 1536M 250m 120000ms echo 'x # y'");
    parse("env =\u00a0A=b\u00a0c\ncommand = 'x\u00a0y'");
    CHECK_STRING(sched_item_next(&d.spec, SCHED_ENV, NULL), "A=b\u00a0c");
    CHECK_STRING(sched_item_next(&d.spec, SCHED_ARG, NULL), "x\u00a0y");
    CHECK_STRING(parse("command = echo $SHOAL_RANK | wc"), "- x1 0M 0m 0ms sh -c 'echo $SHOAL_RANK | wc'");
}

static void test_times_with_colons(void)
{
    static const char *const refused[] = {"01:30", "1:2:3:4", "1::3", "1:2:", "-1:2:3", "1-", "1:2:3s", "9999999:0:0"};
    uint64_t ms;
    CHECK_STRING(parse("timeout = 01:00:00\ncommand = x"), "- x1 0M 0m 3600000ms x");
    CHECK(sched_read_time("2-12:01:05", &ms) && ms == 216065000);
    CHECK(sched_read_time("0:90:00", &ms) && ms == 5400000);
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        CHECK(!sched_read_time(refused[i], &ms));
}

static void test_errors_name_line_and_cause(void)
{
    static const char *const cases[][2] = {{"\r\ncuont = 3", "2: unknown option 'cuont'"},
                                           {"count: 3", "1: expected KEY = VALUE"},
                                           {"count=1\ncount=2", "2: count is given twice"},
                                           {"count=0", "1: invalid count '0'"},
                                           {"count=1,000", "1: invalid count"},
                                           {"count=18446744073709551617", "1: invalid count"},
                                           {"mem=64", "1: invalid mem '64'"},
                                           {"mem=99999999999T", "1: invalid mem"},
                                           {"cpu=0,5", "1: invalid cpu"},
                                           {"timeout=-1", "1: invalid timeout"},
                                           {"restart=yes", "1: invalid restart"},
                                           {"name=12", "1: invalid name"},
                                           {"name=", "1: name needs a value"},
                                           {"require=a==b", "1: invalid require"},
                                           {"env=A", "1: invalid env"},
                                           {"cron=daily", "1: invalid cron"},
                                           {"grace=2d", "1: invalid grace"},
                                           {"max-fails=0", "1: invalid max-fails"},
                                           {"overlap=maybe", "1: invalid overlap"},
                                           {"command=echo 'a", "1: the command has an unterminated"},
                                           {"", "0: there is no `command"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (strncmp(parse(cases[i][0]), cases[i][1], strlen(cases[i][1])) != 0)
            CHECK_STRING(parse(cases[i][0]), cases[i][1]);
    CHECK(strstr(parse_bytes("\xff\xfen\0", 4), "UTF-16"));
}

/* A damaged specification is rejected, or safe to use. */
static void test_stored_format(void)
{
    uint8_t encoded[JOB_SPEC_MAX], again[JOB_SPEC_MAX];
    char command[16];
    struct sched_spec spec;
    parse("name=a\npriority=-3\nafter=4\nenv=A=b\ncommand=echo '' two");
    uint32_t bytes = sched_spec_encode(&d.spec, encoded);
    CHECK(sched_spec_decode(encoded, bytes, &spec) && spec.priority == -3);
    CHECK(sched_spec_encode(&spec, again) == bytes && memcmp(encoded, again, bytes) == 0);
    for (uint32_t length = 1; length <= bytes; length++) {
        for (uint32_t at = 0; at < 2 * length; at++) {
            uint8_t *damaged = memcpy(malloc(length), encoded, length);
            damaged[at / 2] = at % 2 ? 0 : SCHED_FILE;
            if (sched_spec_decode(damaged, length, &spec))
                sched_spec_command(&spec, command, sizeof command);
            free(damaged);
        }
    }
    sched_draft_add(&d, SCHED_FILE_ARG, "../x");
    CHECK(!sched_spec_decode(encoded, sched_spec_encode(&d.spec, encoded), &spec));
}

/* Release 0.2 wrote these bytes for `run --job -n 2 --name a true`. */
static void test_new_fields_extend_format_1(void)
{
    static const uint8_t released[] = {1,   [33] = 2, [41] = 0xff, 0xff, 0xff, 0xff, [55] = 1, [60] = 1, 0,
                                       'n', 'a',      0,           'a',  't',  'r',  'u',      'e',      0};
    uint8_t encoded[JOB_SPEC_MAX];
    struct sched_spec spec;
    parse("name=a\ncount=2\ncommand=true");
    CHECK(sched_spec_encode(&d.spec, encoded) == sizeof released && memcmp(encoded, released, sizeof released) == 0);
    CHECK_EQUAL(sched_spec_level(&d.spec), LEVEL_PREVIOUS_RELEASE);
    d.spec.mpi = 1;
    d.spec.grace_ms = UINT32_MAX;
    CHECK(sched_spec_decode(encoded, sched_spec_encode(&d.spec, encoded), &spec));
    CHECK(spec.mpi && spec.grace_ms == UINT32_MAX && spec.items_bytes == d.spec.items_bytes);
    sched_draft_add(&d, '?', "from a later release");
    CHECK_EQUAL(sched_spec_level(&d.spec), SCHED_LEVEL_UNKNOWN);
    world_reset();
    CHECK(!sched_admits(s, &d.spec, world.refusal) && strstr(world.refusal, "upgrade finalize"));
}

int main(int argc, char **argv)
{
    if (argc > 1) {
        char text[8000];
        FILE *file = fopen(argv[1], "r");
        CHECK(file);
        puts(parse_bytes(text, fread(text, 1, sizeof text, file)));
        fclose(file);
        return d.error[0] != 0;
    }
    RUN(test_files_as_people_save_them);
    RUN(test_times_with_colons);
    RUN(test_errors_name_line_and_cause);
    RUN(test_stored_format);
    RUN(test_new_fields_extend_format_1);
    return 0;
}
