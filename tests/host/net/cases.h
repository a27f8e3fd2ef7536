/* What the tests of the network server share. */
#pragma once

#include "machine.h"

#include <abi/roles.h>
#include <sys/wait.h>
#include <test/check.h>
#include <unistd.h>

#define WAIT          DEADLINE_NEVER
#define OK(call)      CHECK_EQUAL(call, E_OK)
#define FIXED_ADDRESS "address=10.0.0.1/24"

/* Each test has a process, and so a server, of its own. */
#define RUN_APART(function)                                                                                            \
    do {                                                                                                               \
        int status;                                                                                                    \
        if (fork() == 0) {                                                                                             \
            RUN(function);                                                                                             \
            exit(0);                                                                                                   \
        }                                                                                                              \
        CHECK(wait(&status) > 0 && status == 0);                                                                       \
    } while (0)

static handle_t server;

#define START(...) (server = machine_start((const char *const[]){__VA_ARGS__, NULL}))

static inline handle_t new_socket(enum socket_family family, enum socket_type type)
{
    handle_t socket;
    OK(net_open(server, WAIT, family, type, &socket));
    return socket;
}

static inline void become(uint32_t user)
{
    OK(os_handle_mint(process_endpoint, badge_of_user(user), RIGHTS_ALL, &server));
}
