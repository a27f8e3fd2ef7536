/* Streaming JSON writer for `--json` output.
 *
 *     struct json j = {.out = stdout};
 *     json_object(&j, NULL);
 *     json_string(&j, "name", name);
 *     json_end(&j);
 *
 * `key` names a member of the enclosing object; it is NULL at the top level and in arrays. A newline follows the
 * outermost value. Bytes that are not valid UTF-8 are written as U+FFFD. Check the stream for write errors. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define JSON_DEPTH_MAX 16

struct json {
    FILE *out;
    unsigned depth;
    bool needs_comma;
    char closers[JSON_DEPTH_MAX];
};

void json_object(struct json *j, const char *key);
void json_array(struct json *j, const char *key);
/* Closes the innermost object or array. */
void json_end(struct json *j);

/* A NULL value is written as null. */
void json_string(struct json *j, const char *key, const char *value);
void json_text(struct json *j, const char *key, const void *bytes, size_t length);
void json_uint(struct json *j, const char *key, uint64_t value);
void json_int(struct json *j, const char *key, int64_t value);
void json_bool(struct json *j, const char *key, bool value);
void json_null(struct json *j, const char *key);

/* A character array of a row; it need not be terminated. */
#define JSON_FIELD(j, key, field) json_text(j, key, field, strnlen(field, sizeof(field)))
#define WORD_OF(words, index)     ((index) < sizeof(words) / sizeof((words)[0]) ? (words)[index] : "unknown")
