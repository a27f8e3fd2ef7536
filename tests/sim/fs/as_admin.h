/* The scenarios act with the admin role. One that does not puts the function's name in parentheses. */
#pragma once

#include "files/opener.h"

#define opener_open(fs, ...)   opener_open(fs, ADMIN, __VA_ARGS__)
#define path_lookup(fs, ...)   path_lookup(fs, ADMIN, __VA_ARGS__)
#define path_describe(fs, ...) path_describe(fs, ADMIN, __VA_ARGS__)
#define path_create(fs, ...)   path_create(fs, ADMIN, __VA_ARGS__)
#define path_remove(fs, ...)   path_remove(fs, ADMIN, __VA_ARGS__)
#define path_link(fs, ...)     path_link(fs, ADMIN, __VA_ARGS__)
#define path_rename(fs, ...)   path_rename(fs, ADMIN, __VA_ARGS__)
