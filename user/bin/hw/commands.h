/* The commands `hw` and `disk`. */
#pragma once

#include <stdbool.h>

int hw_run(int argc, bool json);
int test_run(int argc, char **argv, bool json);
int disk_run(int argc, char **argv, bool json);

/* The devices as a table, or as the member `key` of `j` unless that is NULL. Returns an exit status. */
struct json;
int hw_list(struct json *j, const char *key, bool with_addresses);

/* Prints "COMMAND: ..." on standard error and returns 1. */
int fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Prints the command's usage on standard error and returns 2. */
int usage(void);
