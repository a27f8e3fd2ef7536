#include "json.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

#define DEPTH_MAX 16u

/* ---- memory of what was parsed: blocks that are used again at the next parse ---- */

struct block {
    struct block *next;
    size_t bytes;
    _Alignas(16) char data[];
};
static struct block *blocks;
static char *room_at, *room_end;

static void forget_all(void)
{
    while (blocks != NULL) {
        struct block *next = blocks->next;
        free(blocks);
        blocks = next;
    }
    room_at = room_end = NULL;
}

static void *take(size_t bytes)
{
    bytes = (bytes + 15) & ~(size_t)15;
    if ((size_t)(room_end - room_at) < bytes) {
        size_t size = bytes > 65536 ? bytes : 65536;
        struct block *block = malloc(sizeof(*block) + size);
        if (block == NULL)
            abort();
        block->next = blocks;
        blocks = block;
        room_at = block->data;
        room_end = room_at + size;
    }
    void *taken = room_at;
    room_at += bytes;
    return taken;
}

/* ---- reading ---- */

static const struct json *wrong(const char **why_out, const char *why)
{
    *why_out = why;
    return NULL;
}

/* yyjson reads and returns UTF-8, so each byte of the input becomes the character of that number. */
static char *as_utf8(const char *text, size_t *bytes)
{
    char *utf8 = take(2 * *bytes), *to = utf8;
    for (const unsigned char *at = (const unsigned char *)text, *end = at + *bytes; at < end; at++) {
        if (*at < 0x80) {
            *to++ = (char)*at;
        } else {
            *to++ = (char)(0xc0 | *at >> 6);
            *to++ = (char)(0x80 | (*at & 0x3f));
        }
    }
    *bytes = (size_t)(to - utf8);
    return utf8;
}

/* The text is ended by a 0 that does not count. NULL: a character names no byte. */
static const char *as_bytes(yyjson_val *string, size_t *bytes_out)
{
    const unsigned char *at = (const unsigned char *)yyjson_get_str(string), *end = at + yyjson_get_len(string);
    char *text = take(yyjson_get_len(string) + 1), *to = text;
    for (; at < end; at++) {
        if (*at > 0xc3)
            return NULL;
        if (*at < 0x80) {
            *to++ = (char)*at;
        } else {
            *to++ = (char)(at[0] << 6 | (at[1] & 0x3f));
            at++;
        }
    }
    *to = 0;
    *bytes_out = (size_t)(to - text);
    return text;
}

static const struct json *convert(yyjson_val *from, unsigned depth, const char **why_out);

static const struct json *convert_parts(yyjson_val *from, struct json *value, unsigned depth, const char **why_out)
{
    yyjson_obj_iter members = yyjson_obj_iter_with(from);
    yyjson_arr_iter items = yyjson_arr_iter_with(from);
    const struct json **place = &value->first;
    value->kind = yyjson_is_obj(from) ? JSON_OBJECT : JSON_ARRAY;
    for (size_t left = yyjson_get_len(from), bytes = 0; left > 0; left--) {
        yyjson_val *name = yyjson_obj_iter_next(&members);
        const char *key = name ? as_bytes(name, &bytes) : NULL;
        if (name && (key == NULL || strlen(key) != bytes))
            return wrong(why_out, key ? "a name has a byte 0" : "a name is malformed");
        struct json *part =
            (struct json *)convert(name ? yyjson_obj_iter_get_val(name) : yyjson_arr_iter_next(&items), depth, why_out);
        if (part == NULL)
            return NULL;
        part->key = key;
        *place = part;
        place = &part->next;
    }
    return value;
}

static const struct json *convert(yyjson_val *from, unsigned depth, const char **why_out)
{
    struct json *value = take(sizeof(*value));
    *value = (struct json){.kind = JSON_NULL};
    if (depth == 0)
        return wrong(why_out, "it is nested too deeply");
    if (yyjson_is_ctn(from))
        return convert_parts(from, value, depth - 1, why_out);
    if (yyjson_is_str(from)) {
        value->kind = JSON_STRING;
        value->text = as_bytes(from, &value->bytes);
        return value->text != NULL ? value : wrong(why_out, "a string is malformed");
    }
    if (yyjson_is_bool(from))
        *value = (struct json){.kind = JSON_BOOL, .number = yyjson_get_bool(from)};
    else if (yyjson_is_uint(from))
        *value = (struct json){.kind = JSON_NUMBER, .number = yyjson_get_uint(from)};
    else if (!yyjson_is_null(from))
        return wrong(why_out, "numbers are whole, and lie between 0 and 2^64 - 1");
    return value;
}

const struct json *json_parse(const char *text, size_t bytes, const char **why_out)
{
    static const struct json nothing = {.kind = JSON_OBJECT};
    yyjson_read_err error;
    forget_all();
    *why_out = NULL;
    if (bytes == 0)
        return &nothing;
    char *utf8 = as_utf8(text, &bytes);
    yyjson_doc *document = yyjson_read_opts(utf8, bytes, 0, NULL, &error);
    if (document == NULL)
        return error.code == YYJSON_READ_ERROR_EMPTY_CONTENT ? &nothing : wrong(why_out, error.msg);
    const struct json *value = convert(yyjson_doc_get_root(document), DEPTH_MAX, why_out);
    yyjson_doc_free(document);
    return value;
}

const struct json *json_part(const struct json *object, const char *key)
{
    if (object == NULL || object->kind != JSON_OBJECT)
        return NULL;
    for (const struct json *part = object->first; part != NULL; part = part->next)
        if (strcmp(part->key, key) == 0)
            return part;
    return NULL;
}

static bool is_among(const char *word, const char *words)
{
    size_t length = strlen(word);
    while (*words != 0) {
        size_t next = strcspn(words, " ");
        if (next == length && memcmp(words, word, length) == 0)
            return true;
        words += next + (words[next] == ' ');
    }
    return false;
}

const char *json_stranger(const struct json *object, const char *names)
{
    for (const struct json *part = object->first; part != NULL; part = part->next)
        if (!is_among(part->key, names))
            return part->key;
    return NULL;
}

bool json_number(const struct json *object, const char *key, uint64_t otherwise, uint64_t *number_out)
{
    const struct json *part = json_part(object, key);
    *number_out = part == NULL ? otherwise : part->number;
    return part == NULL || part->kind == JSON_NUMBER;
}

bool json_truth(const struct json *object, const char *key, bool otherwise, bool *truth_out)
{
    const struct json *part = json_part(object, key);
    *truth_out = part == NULL ? otherwise : part->number != 0;
    return part == NULL || part->kind == JSON_BOOL;
}

/* ---- writing ---- */

static void make_room(struct text *t, size_t more)
{
    if (t->room - t->bytes > more)
        return;
    t->room = 2 * t->room + more + 256;
    t->at = realloc(t->at, t->room);
    if (t->at == NULL)
        abort();
}

void text_add(struct text *t, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    make_room(t, (size_t)length + 1);
    va_start(arguments, format);
    vsnprintf(t->at + t->bytes, (size_t)length + 1, format, arguments);
    va_end(arguments);
    t->bytes += (size_t)length;
}

void text_string(struct text *t, const void *bytes, size_t count)
{
    static const char digits[] = "0123456789abcdef";
    const unsigned char *from = bytes;
    make_room(t, 6 * count + 3);
    char *to = t->at + t->bytes;
    *to++ = '"';
    for (size_t i = 0; i < count; i++) {
        if (from[i] >= 0x20 && from[i] < 0x7f && from[i] != '"' && from[i] != '\\') {
            *to++ = (char)from[i];
            continue;
        }
        memcpy(to, "\\u00", 4);
        to[4] = digits[from[i] >> 4];
        to[5] = digits[from[i] & 15];
        to += 6;
    }
    *to++ = '"';
    *to = 0;
    t->bytes = (size_t)(to - t->at);
}

void text_free(struct text *t)
{
    free(t->at);
    *t = (struct text){NULL, 0, 0};
}
