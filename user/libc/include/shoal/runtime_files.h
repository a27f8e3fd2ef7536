/* What the runtime for Linux programs needs for descriptors, as <shoal/runtime.h>. Not a stable interface of the SDK.
 */
#pragma once

#include <abi/held_positions.h>
#include <shoal/runtime.h>

/* Whether it is open for R_OK, for W_OK, or with F_OK for either. If not even for that, as with O_PATH, errno is EBADF.
 */
bool shoal_fd_allows(int fd, int wanted);
/* Gives O_PATH to a descriptor that was just opened for reading. It can still be executed and opened anew. */
void shoal_fd_keep_name_only(int fd);
/* Returns what belongs at SHOWN_POSITIONS_VA. */
struct shown_positions shoal_shown_positions(void);

/* sendmmsg or recvmmsg for an array of any type. */
struct shoal_messages {
    void *messages;
    unsigned count;
    int (*move)(int fd, void *messages, unsigned index, int flags);
};
int shoal_move_messages(int fd, struct shoal_messages batch, int flags, struct timespec *timeout);
