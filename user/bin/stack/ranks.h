/* Which rank a process belongs to. Only the variables that its launcher gave it tell that. */
#pragma once

#include <stacks/report.h>

/* Strings, each with its zero byte. */
struct variables {
    const char *start, *end;
};

const char *variable_in(struct variables all, const char *name); /* NULL: it is not set */
uint32_t rank_of(struct variables all, uint32_t task, char scope_out[STACK_SCOPE_BYTES]);
/* It only starts ranks and waits for them. */
bool is_launcher(const char *program);
