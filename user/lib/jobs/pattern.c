#include <jobs/pattern.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WIDTH_MAX 10

/* `percent` points to a %. */
static const char *letter_after(const char *percent)
{
    return percent + 1 + strspn(percent + 1, "0123456789");
}

/* Returns what snprintf() does, or -1 for an unknown letter. */
static int expand_letter(char letter, int width, const struct pattern_values *v, char *to, size_t capacity)
{
    switch (letter) {
    case 'J':
        if (v->step)
            return snprintf(to, capacity, "%0*llu.%s", width, (unsigned long long)v->id, v->step);
        /* fall through */
    case 'j':
        return snprintf(to, capacity, "%0*llu", width, (unsigned long long)v->id);
    case 'A':
        return snprintf(to, capacity, "%0*llu", width, (unsigned long long)v->job);
    case 'a':
        return snprintf(to, capacity, "%0*u", width, v->index);
    case 't':
        return snprintf(to, capacity, "%0*u", width, v->rank);
    case 'n':
        return snprintf(to, capacity, "%0*u", width, v->node_position);
    case 's':
        if (v->step)
            return snprintf(to, capacity, "%0*lu", width, strtoul(v->step, NULL, 10));
        return snprintf(to, capacity, "batch");
    case 'x':
        return snprintf(to, capacity, "%s", v->name);
    case 'u':
        return snprintf(to, capacity, "%s", v->owner);
    case 'N':
        return snprintf(to, capacity, "%s", v->node);
    case '%':
        return snprintf(to, capacity, "%%");
    default:
        return -1;
    }
}

bool pattern_expand(const char *pattern, const struct pattern_values *values, char *to, size_t capacity)
{
    size_t used = 0;
    for (const char *at = pattern; *at && used < capacity; at++) {
        const char *letter = *at == '%' ? letter_after(at) : NULL;
        const unsigned long width = letter && letter != at + 1 ? strtoul(at + 1, NULL, 10) : 0;
        const int digits = width < WIDTH_MAX ? (int)width : WIDTH_MAX;
        const int length = letter ? expand_letter(*letter, digits, values, to + used, capacity - used) : -1;
        if (length < 0) {
            to[used++] = *at;
        } else {
            used += (size_t)length;
            at = letter;
        }
    }
    if (used < capacity)
        to[used] = 0;
    return used < capacity;
}

bool pattern_quote(const char *text, char *to, size_t capacity)
{
    size_t used = 0;
    for (; *text && used + 2 < capacity; text++) {
        if (*text == '%')
            to[used++] = '%';
        to[used++] = *text;
    }
    to[used] = 0;
    return !*text;
}

bool pattern_uses(const char *pattern, const char *letters)
{
    for (const char *at = pattern;; at++) {
        at = strchr(at, '%');
        if (!at)
            break;
        at = letter_after(at);
        if (!*at)
            break;
        if (strchr(letters, *at))
            return true;
    }
    return false;
}
