/* RFC 5322, with a subject in encoded words (RFC 2047) if it needs them, and a quoted-printable body (RFC 2045). */
#include "message.h"

#include <base/assert.h>
#include <base/time_units.h>
#include <cli/lines.h>
#include <stdarg.h>
#include <string.h>
#include <time.h>

#define LINE_MAX_BYTES 76u /* of a line with encoded text */
#define REPLACEMENT    "\xef\xbf\xbd"
#define WORD_BEGIN     " =?UTF-8?Q?"
#define WORD_END       "?="
#define NAME_BYTES     (3 * JOB_TEXT_MAX + 1)

/* ---- Slurm's subjects ---- */

static bool is_control(const uint8_t *character)
{
    return character[0] < ' ' || character[0] == 0x7f || (character[0] == 0xc2 && character[1] < 0xa0) ||
           (character[0] == 0xe2 && character[1] == 0x80 && (character[2] == 0xa8 || character[2] == 0xa9));
}

static const char *printable_name(const char *name, char text[NAME_BYTES])
{
    char *to = text;
    for (size_t left = strnlen(name, JOB_TEXT_MAX), length; left; name += length, left -= length) {
        length = lines_character(name, left);
        if (length && !is_control((const uint8_t *)name))
            to = (char *)memcpy(to, name, length) + length;
        else
            to = stpcpy(to, REPLACEMENT);
        if (!length)
            length++;
    }
    *to = 0;
    return text;
}

static const char *event_text(uint32_t type)
{
    switch (type) {
    case MAIL_INVALID_DEPEND:
        return "Invalid dependency";
    case MAIL_BEGIN:
        return "Began";
    case MAIL_END:
        return "Ended";
    case MAIL_FAIL:
        return "Failed";
    case MAIL_REQUEUE:
        return "Requeued";
    case MAIL_TIME_LIMIT:
        return "Reached time limit";
    case MAIL_TIME_LIMIT_90:
        return "Reached 90% of time limit";
    case MAIL_TIME_LIMIT_80:
        return "Reached 80% of time limit";
    case MAIL_TIME_LIMIT_50:
        return "Reached 50% of time limit";
    default:
        return "unknown";
    }
}

static __attribute__((format(printf, 2, 3))) void append(char subject[SUBJECT_BYTES], const char *format, ...)
{
    const size_t used = strlen(subject);
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(subject + used, SUBJECT_BYTES - used, format, arguments);
    va_end(arguments);
    ASSERT(length >= 0 && used + (size_t)length < SUBJECT_BYTES);
}

static void append_time(char subject[SUBJECT_BYTES], const struct mail_notice *notice)
{
    const uint32_t s = notice->seconds;
    append(subject, ", %s time ", notice->type == MAIL_BEGIN ? "Queued" : "Run");
    if (s >= (uint32_t)S_PER_DAY)
        append(subject, "%u-", s / (uint32_t)S_PER_DAY);
    append(subject, "%02u:%02u:%02u", s / 3600 % 24, s / 60 % 60, s % 60);
}

static void append_outcome(char subject[SUBJECT_BYTES], const struct mail_notice *notice)
{
    static const char *const states[OUTCOME_STATES] = {"COMPLETED", "CANCELLED",     "FAILED",   "TIMEOUT",
                                                       "NODE_FAIL", "OUT_OF_MEMORY", "DEADLINE", "PREEMPTED"};
    const struct sched_outcome outcome = notice->outcome;
    const char *state = states[outcome.state];
    if (notice->scope != MAIL_OF_ARRAY) {
        append(subject, ", %s", state);
        if (!outcome.signal)
            append(subject, ", ExitCode %u", outcome.status);
        return;
    }
    if (outcome.signal)
        append(subject, ", Mixed, MaxSignal [%u]", outcome.signal);
    else
        append(subject, ", %s, ExitCode [%u-%u]", !notice->lowest_status && outcome.status ? "Mixed" : state,
               notice->lowest_status, outcome.status);
    if (notice->has_requeued)
        append(subject, ", with requeued tasks");
}

const char *message_subject(const struct mail_notice *notice, char subject[SUBJECT_BYTES])
{
    const unsigned long long job = notice->job;
    subject[0] = 0;
    if (notice->type == MAIL_OVERFLOW) {
        append(subject, "Slurm mail was dropped, beginning with Job_id=%llu: too much was waiting", job);
        return subject;
    }
    if (notice->scope == MAIL_OF_ARRAY)
        append(subject, "Slurm Array Summary Job_id=%llu_* (%llu)", job, job);
    else if (notice->scope == MAIL_OF_ELEMENT)
        append(subject, "Slurm Array Task Job_id=%llu_%u (%llu)", job, notice->index,
               (unsigned long long)notice->element_id);
    else
        append(subject, "Slurm Job_id=%llu", job);
    append(subject, " Name=%s %s", printable_name(notice->name, (char[NAME_BYTES]){0}), event_text(notice->type));
    if (notice->scope != MAIL_OF_ARRAY && notice->type != MAIL_INVALID_DEPEND)
        append_time(subject, notice);
    if (notice->type == MAIL_END || notice->type == MAIL_FAIL)
        append_outcome(subject, notice);
    return subject;
}

/* ---- encodings ---- */

/* A reader would decode what looks like an encoded word, and may fold a run of spaces. */
static bool needs_encoded_words(const char *text)
{
    for (const char *at = text; *at; at++)
        if ((uint8_t)*at >= 0x80)
            return true;
    return strstr(text, "=?") || strstr(text, "  ");
}

static bool is_plain_in_word(char c)
{
    return c > ' ' && c < 0x7f && !strchr("=?_", c);
}

/* No character is split between two words. */
static void write_encoded_words(FILE *out, const char *text, size_t column)
{
    column += (size_t)fprintf(out, WORD_BEGIN);
    for (size_t left = strlen(text), length; left; text += length, left -= length) {
        length = lines_character(text, left);
        ASSERT(length);
        const bool is_one_byte = *text == ' ' || is_plain_in_word(*text);
        const size_t width = is_one_byte ? 1 : 3 * length;
        if (column + width + strlen(WORD_END) > LINE_MAX_BYTES) {
            fputs(WORD_END "\r\n" WORD_BEGIN, out);
            column = strlen(WORD_BEGIN);
        }
        column += width;
        if (is_one_byte)
            fputc(*text == ' ' ? '_' : *text, out);
        for (size_t i = 0; !is_one_byte && i < length; i++)
            fprintf(out, "=%02X", (uint8_t)text[i]);
    }
    fputs(WORD_END, out);
}

static void write_body_line(FILE *out, const char *text)
{
    for (size_t column = 0; *text; text++) {
        const bool is_plain = (*text > ' ' && *text < 0x7f && *text != '=') || (*text == ' ' && text[1]);
        const size_t width = is_plain ? 1 : 3;
        if (column + width >= LINE_MAX_BYTES) {
            fputs("=\r\n", out);
            column = 0;
        }
        column += width;
        if (is_plain)
            fputc(*text, out);
        else
            fprintf(out, "=%02X", (uint8_t)*text);
    }
    fputs("\r\n", out);
}

static __attribute__((format(printf, 2, 3))) void print_body_line(FILE *out, const char *format, ...)
{
    char line[SUBJECT_BYTES + 40];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    write_body_line(out, line);
}

/* ---- messages ---- */

#define DATE_BYTES 48u

static const char *date_text(uint64_t time_s, const char *format, char text[DATE_BYTES])
{
    struct tm fields;
    const time_t time = (time_t)(uint32_t)time_s;
    return gmtime_r(&time, &fields) && strftime(text, DATE_BYTES, format, &fields) ? text : "";
}

static void write_header(FILE *out, const struct envelope *envelope, const char *subject)
{
    fprintf(out, "Date: %s\r\nFrom: <%s>\r\nTo: <%s>\r\nMessage-ID: <%s>\r\nSubject:",
            date_text(envelope->time_s, "%a, %d %b %Y %H:%M:%S +0000", (char[DATE_BYTES]){0}), envelope->from,
            envelope->to, envelope->id);
    if (needs_encoded_words(subject))
        write_encoded_words(out, subject, strlen("Subject:"));
    else
        fprintf(out, " %s", subject);
    fputs("\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=UTF-8\r\n"
          "Content-Transfer-Encoding: quoted-printable\r\n\r\n",
          out);
}

static void write_dated_subject(FILE *out, const struct mail_notice *notice)
{
    print_body_line(out, "%s  %s", date_text(notice->time_s, "%Y-%m-%d %H:%M:%S UTC", (char[DATE_BYTES]){0}),
                    message_subject(notice, (char[SUBJECT_BYTES]){0}));
}

static void write_single(FILE *out, const struct envelope *envelope, const struct mail_notice *notice)
{
    write_header(out, envelope, message_subject(notice, (char[SUBJECT_BYTES]){0}));
    write_dated_subject(out, notice);
    write_body_line(out, "");
    if (notice->type == MAIL_OVERFLOW) {
        write_body_line(out, "Your jobs are not affected. `sacct` shows how they have ended.");
        return;
    }
    if (notice->scope == MAIL_OF_ARRAY && notice->type != MAIL_BEGIN)
        print_body_line(out, "Of %u elements, %u have succeeded and %u have failed.", notice->count, notice->succeeded,
                        notice->failed);
    print_body_line(out, "`job show %llu` and `sacct -j %llu` tell more.", (unsigned long long)notice->job,
                    (unsigned long long)notice->job);
}

void message_write(FILE *out, const struct envelope *envelope, const struct mail_notice *const *notices, size_t count)
{
    char subject[SUBJECT_BYTES];
    unsigned failures = 0;
    ASSERT(count);
    if (count == 1) {
        write_single(out, envelope, notices[0]);
        return;
    }
    for (size_t i = 0; i < count; i++)
        if (notices[i]->outcome.state >= OUTCOME_FAILED)
            failures++;
    snprintf(subject, sizeof subject, "Slurm Digest of %u job events, %u of them failures", (unsigned)count, failures);
    write_header(out, envelope, subject);
    write_body_line(out, "Your jobs cause so much mail that it is combined.");
    write_body_line(out, "");
    for (size_t i = 0; i < count; i++)
        write_dated_subject(out, notices[i]);
}

void message_write_test(FILE *out, const struct envelope *envelope)
{
    write_header(out, envelope, "Test mail from Shoal");
    write_body_line(out, "An admin has sent this mail with `access mail test`.");
}
