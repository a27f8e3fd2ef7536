/* Short texts. What does not fit is left out; the text always ends with 0. */
#pragma once

#include <base/format.h>
#include <stddef.h>
#include <stdint.h>

struct text {
    char *to;
    size_t room, used;
};

static inline struct text text_begin(char *to, size_t room)
{
    to[0] = 0;
    return (struct text){to, room, 0};
}

static inline void text_put(struct text *t, const char *string)
{
    while (*string && t->used + 1 < t->room)
        t->to[t->used++] = *string++;
    t->to[t->used] = 0;
}

__attribute__((format(printf, 2, 3))) static inline void text_format(struct text *t, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    t->used += (size_t)base_vformat(t->to + t->used, t->room - t->used, format, arguments);
    va_end(arguments);
    if (t->used >= t->room)
        t->used = t->room - 1;
}
