/* Subjects as Slurm 22.05 words them, and the encoding of any name. */
#include "mail/message.h"

#include <test/check.h>

static void test_subjects(void)
{
    static const struct {
        struct mail_notice notice;
        const char *subject;
    } cases[] = {
        {{.type = MAIL_BEGIN, .seconds = 61}, "Slurm Job_id=7 Name=x Began, Queued time 00:01:01"},
        {{.type = MAIL_END, .seconds = 90061},
         "Slurm Job_id=7 Name=x Ended, Run time 1-01:01:01, COMPLETED, ExitCode 0"},
        {{.type = MAIL_FAIL, .outcome = {OUTCOME_FAILED, 3, 0}},
         "Slurm Job_id=7 Name=x Failed, Run time 00:00:00, FAILED, ExitCode 3"},
        {{.type = MAIL_FAIL, .outcome = {OUTCOME_FAILED, 0, 9}},
         "Slurm Job_id=7 Name=x Failed, Run time 00:00:00, FAILED"},
        {{.type = MAIL_REQUEUE}, "Slurm Job_id=7 Name=x Requeued, Run time 00:00:00"},
        {{.type = MAIL_TIME_LIMIT_80}, "Slurm Job_id=7 Name=x Reached 80% of time limit, Run time 00:00:00"},
        {{.type = MAIL_INVALID_DEPEND}, "Slurm Job_id=7 Name=x Invalid dependency"},
        {{.type = MAIL_BEGIN, .scope = MAIL_OF_ARRAY}, "Slurm Array Summary Job_id=7_* (7) Name=x Began"},
        {{.type = MAIL_END, .scope = MAIL_OF_ARRAY, .has_requeued = true},
         "Slurm Array Summary Job_id=7_* (7) Name=x Ended, COMPLETED, ExitCode [0-0], with requeued tasks"},
        {{.type = MAIL_FAIL, .scope = MAIL_OF_ARRAY, .outcome = {OUTCOME_FAILED, 2, 0}},
         "Slurm Array Summary Job_id=7_* (7) Name=x Failed, Mixed, ExitCode [0-2]"},
        {{.type = MAIL_FAIL, .scope = MAIL_OF_ARRAY, .outcome = {OUTCOME_FAILED, 2, 0}, .lowest_status = 1},
         "Slurm Array Summary Job_id=7_* (7) Name=x Failed, FAILED, ExitCode [1-2]"},
        {{.type = MAIL_FAIL, .scope = MAIL_OF_ARRAY, .outcome = {OUTCOME_FAILED, 2, 11}},
         "Slurm Array Summary Job_id=7_* (7) Name=x Failed, Mixed, MaxSignal [11]"},
        {{.type = MAIL_END,
          .scope = MAIL_OF_ELEMENT,
          .index = 4,
          .element_id = 9,
          .outcome = {OUTCOME_CANCELLED, 0, 0}},
         "Slurm Array Task Job_id=7_4 (9) Name=x Ended, Run time 00:00:00, CANCELLED, ExitCode 0"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char subject[SUBJECT_BYTES];
        struct mail_notice notice = cases[i].notice;
        notice.job = 7;
        notice.name = "x";
        CHECK_STRING(message_subject(&notice, subject), cases[i].subject);
    }
}

/* The caller frees it. */
static char *message_of(const char *name)
{
    const struct mail_notice notice = {.type = MAIL_INVALID_DEPEND, .job = 7, .name = name}, *notices[] = {&notice};
    char *text;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);
    message_write(out, &(struct envelope){"shoal@a", "ann@a", "1@a", 86400}, notices, 1);
    CHECK(fclose(out) == 0);
    return text;
}

static void check_has(const char *name, const char *part)
{
    char *text = message_of(name);
    if (!strstr(text, part))
        CHECK_STRING(text, part);
    free(text);
}

static void test_a_name_stays_text(void)
{
    check_has("plain",
              "Date: Fri, 02 Jan 1970 00:00:00 +0000\r\nFrom: <shoal@a>\r\nTo: <ann@a>\r\nMessage-ID: <1@a>\r\n"
              "Subject: Slurm Job_id=7 Name=plain Invalid dependency\r\n");
    check_has("\xc3\xa4", "Subject: =?UTF-8?Q?Slurm_Job=5Fid=3D7_Name=3D=C3=A4_Invalid_dependency?=\r\n");
    check_has("=?x?=", "_Name=3D=3D=3Fx=3F=3D_");
    check_has("a\r\nB", "_Name=3Da=EF=BF=BD=EF=BF=BDB_");
    check_has("\xff\xc2\x85", "_Name=3D=EF=BF=BD=EF=BF=BD_");
}

static void check_lines(const char *text)
{
    uint32_t fields = 0;
    bool is_header = true;
    for (const char *line = text, *end; *line; line = end + 2) {
        end = line + strcspn(line, "\r\n");
        CHECK(end[0] == '\r' && end[1] == '\n');
        const bool is_plain_subject = strncmp(line, "Subject: Slurm", 14) == 0;
        CHECK(end - line <= (is_plain_subject ? 998 : 76) && (end == line || end[-1] != ' '));
        for (const char *at = line; at < end; at++)
            CHECK(*at >= ' ' && *at < 0x7f);
        CHECK(strncmp(line, " =?UTF-8?Q?=8", 13) != 0 &&
              strncmp(line, " =?UTF-8?Q?=B", 13) != 0); /* half a character */
        is_header &= end != line;
        if (is_header && *line != ' ')
            fields++;
    }
    CHECK_EQUAL(fields, 9);
}

static void test_no_name_breaks_a_line_or_adds_a_field(void)
{
    static const char *const parts[] = {"\r\n",     "\n",   ".", " ", "Bcc: x", "=?", "\xf0\x9f\x90\x9f",
                                        "\xf0\x9f", "\xff", "a"};
    uint32_t state = 1;
    for (uint32_t round = 0; round < 2000; round++) {
        char name[400] = "";
        while (strlen(name) < round % 300) {
            state = state * 1103515245u + 12345u;
            strncat(name, parts[(round < 1000 ? state >> 16 : round / 100) % (sizeof parts / sizeof *parts)], 8);
        }
        char *text = message_of(name);
        check_lines(text);
        free(text);
    }
}

int main(void)
{
    RUN(test_subjects);
    RUN(test_a_name_stays_text);
    RUN(test_no_name_breaks_a_line_or_adds_a_field);
    return 0;
}
