/* The users that may hold locks on this node: those with an open file through which a lock was requested. */
#pragma once

#include "server/server.h"

#define ANY_USER UINT64_MAX

/* Each counts one open file. */
void lockers_add(uint32_t user);
void lockers_remove(uint32_t user);

bool lockers_include(uint64_t user); /* or ANY_USER */
