/* The commands `hw` and `disk`. */
#pragma once

#include <stdbool.h>

int hw_run(bool json);
int test_run(const char *host_name, bool json); /* NULL: the default host */
int disk_list_run(bool json);
int disk_init_run(const char *name, bool yes, bool data_only);
int disk_erase_run(const char *name, bool yes, bool force);

/* The devices as a table, or as the member `key` of `j` unless that is NULL. Returns an exit status. */
struct json;
int hw_list(struct json *j, const char *key, bool with_addresses);

/* Prints "COMMAND: ..." on standard error and returns 1. */
int fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
