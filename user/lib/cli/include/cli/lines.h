/* Output of several sources on one stream. A source that follows an unfinished line starts a new one. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct lines {
    FILE *out;
    uint64_t source;
    bool mid_line;
};

void lines_write(struct lines *lines, uint64_t source, const char *label, const char *bytes, size_t count);
/* The length of the complete lines at the start. */
size_t lines_complete(const char *bytes, size_t count);
/* The length of an unfinished UTF-8 character at the end. */
size_t lines_unfinished_character(const char *text, size_t bytes);
/* The length of the valid UTF-8 character at the start, or 0. `left` is not 0. */
size_t lines_character(const char *text, size_t left);
