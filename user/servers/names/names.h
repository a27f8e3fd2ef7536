/* What all modules of the names server share: its endpoint, the request at hand, one timer and the sizes of its tables.
 *
 * Each folder is a module. Other modules include only the header that has the folder's name, and the headers which
 * that one includes. The following rules hold in every module.
 *
 * 1. One thread runs all handlers, so no state needs a lock, and no request runs between a check and its change.
 * 2. No handler waits for a client or a disk. A handler that cannot finish keeps the Reply and answers it later.
 * 3. The modules share one timer. When it fires, the server calls each module's alarm function, so that function may
 *    run early. It must ask again for every deadline that it still needs. */
#pragma once

#include <idl/file.h>
#include <idl/names.h>
#include <os/owners.h>
#include <os/serve.h>

#define BIT_TIMERS     1u           /* of names.notification */
#define PORTABLE_INODE (1ull << 61) /* in an inode number that a file can keep on every node */

struct names {
    handle_t endpoint, notification;
    uint32_t user;                 /* who makes the request of the names service at hand; 0: the admin role */
    const struct request *request; /* that request; NULL before the first */
    /* These follow from the size of the node's memory, and never change. */
    uint64_t ram_bytes;
    uint32_t files_max, pipes_max, waiters_max, locks_max;
    uint32_t memories_max; /* of mapped files */
};

extern struct names names;

/* Room for one bulk transfer, for whoever is at work. */
extern uint8_t names_bulk[IPC_LENT_MAX];

/* Runs before any module starts. */
void names_init(void);
/* Returns a number with PORTABLE_INODE that no other file of the cluster has. */
uint64_t names_new_inode(void);
/* Makes the timer fire no later than the deadline. */
void names_alarm_by(uint64_t deadline_ns);
/* Forgets all deadlines. The server calls it before the modules' alarm functions. */
void names_alarm_fired(void);
