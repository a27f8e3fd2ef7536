/* The groups of stacks, for the files that print them. */
#pragma once

#include <base/vector.h>
#include <cli/json.h>
#include <err.h>
#include <stacks/report.h>
#include <stdlib.h>

enum { SCOPE, PROGRAM, KIND, HEAD_FIELDS };
enum { FUNCTION, SOURCE, LINE, OBJECT, ADDRESS, FRAME_FIELDS };

struct member {
    uint32_t node;
    struct stack_place place;
};

struct stack_group {
    char *key;     /* the line from SCOPE on */
    char **fields; /* of the key */
    struct member *members;
    size_t field_count, count;
    uint64_t samples, us; /* of a profile, which has no members */
};

static inline void *checked(void *block)
{
    if (!block)
        errx(1, "out of memory");
    return block;
}

#define APPEND(array, count, element)                                                                                  \
    do {                                                                                                               \
        (array) = checked(vector_block_with_room(array, sizeof(typeof(*(array))), count, 1, realloc));                 \
        (array)[(count)++] = (element);                                                                                \
    } while (0)

static inline int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* An empty field is null. */
static inline void json_field(struct json *j, const char *key, const char *field)
{
    json_string(j, key, *field ? field : NULL);
}

void stack_groups_json_errors(const struct stack_groups *all, struct json *j);
