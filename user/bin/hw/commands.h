/* The commands `hw` and `disk`. */
#pragma once

#include <stdbool.h>

int hw_run(int argc, bool json);
int disk_run(int argc, char **argv, bool json);

/* Prints "COMMAND: ..." on standard error and returns 1. */
int fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Prints the command's usage on standard error and returns 2. */
int usage(void);
