/* Streaming JSON writer. */
#include <base/assert.h>
#include <cli/json.h>
#include <cli/lines.h>
#include <string.h>

static void write_quoted(FILE *out, const uint8_t *at, size_t left)
{
    fputc('"', out);
    while (left > 0) {
        size_t length = lines_character((const char *)at, left);
        if (length == 0) {
            fputs("\\ufffd", out);
            length = 1;
        } else if (*at == '"' || *at == '\\') {
            fprintf(out, "\\%c", *at);
        } else if (*at == '\n') {
            fputs("\\n", out);
        } else if (*at < 0x20 || *at == 0x7f) {
            fprintf(out, "\\u%04x", *at);
        } else {
            fwrite(at, 1, length, out);
        }
        at += length;
        left -= length;
    }
    fputc('"', out);
}

static void begin_value(struct json *j, const char *key)
{
    ASSERT((key != NULL) == (j->depth > 0 && j->closers[j->depth - 1] == '}'));
    if (j->needs_comma)
        fputc(',', j->out);
    if (key) {
        write_quoted(j->out, (const uint8_t *)key, strlen(key));
        fputc(':', j->out);
    }
}

static void end_value(struct json *j)
{
    j->needs_comma = j->depth > 0;
    if (j->depth == 0)
        fputc('\n', j->out);
}

static void open_container(struct json *j, const char *key, const char brackets[2])
{
    ASSERT(j->depth < JSON_DEPTH_MAX);
    begin_value(j, key);
    fputc(brackets[0], j->out);
    j->closers[j->depth++] = brackets[1];
    j->needs_comma = false;
}

static void write_literal(struct json *j, const char *key, const char *literal)
{
    begin_value(j, key);
    fputs(literal, j->out);
    end_value(j);
}

void json_object(struct json *j, const char *key)
{
    open_container(j, key, "{}");
}

void json_array(struct json *j, const char *key)
{
    open_container(j, key, "[]");
}

void json_end(struct json *j)
{
    ASSERT(j->depth > 0);
    fputc(j->closers[--j->depth], j->out);
    end_value(j);
}

void json_text(struct json *j, const char *key, const void *bytes, size_t length)
{
    begin_value(j, key);
    write_quoted(j->out, bytes, length);
    end_value(j);
}

void json_string(struct json *j, const char *key, const char *value)
{
    if (value)
        json_text(j, key, value, strlen(value));
    else
        json_null(j, key);
}

void json_uint(struct json *j, const char *key, uint64_t value)
{
    char digits[24];
    snprintf(digits, sizeof digits, "%llu", (unsigned long long)value);
    write_literal(j, key, digits);
}

void json_int(struct json *j, const char *key, int64_t value)
{
    char digits[24];
    snprintf(digits, sizeof digits, "%lld", (long long)value);
    write_literal(j, key, digits);
}

void json_bool(struct json *j, const char *key, bool value)
{
    write_literal(j, key, value ? "true" : "false");
}

void json_null(struct json *j, const char *key)
{
    write_literal(j, key, "null");
}
