/* Counts the pages of a range that the program uses between the two calls. */
#pragma once

#include <stddef.h>

void touches_begin(void *start, size_t bytes);
int touches_end(void);
