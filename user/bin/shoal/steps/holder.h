/* In a job whose members are saved together, only TCP may connect them. So each member but the first runs a *holder*,
 * which starts the member's agents as its own children.
 *
 *  1. A holder listens on its member's address, which only the job's members reach. It checks the peer's address too.
 *  2. A parent connects once for each agent, and tries until the holder listens. If that member is lost, the scheduler
 *     ends the parent's too, so no timeout is involved.
 *  3. The parent sends HOLDER_START. All its further bytes are the link's, and the agent reads them from the socket.
 *     The agent ends when they end.
 *  4. The holder sends the agent's bytes and messages as they come. After the last of them it sends HOLDER_END.
 *  5. The holder closes only after the parent, since a reset could discard HOLDER_END.
 *  6. The first member has no holder. If an agent will be the parent of that member's agent, the root acts as one.
 *
 * A saved holder can meet an srun of a later release, so the port and the messages are a released format. A message
 * has the header of <mpi/channel.h>. A later release appends its fields, and a parent ignores unknown kinds. */
#pragma once

#include "steps.h"

#define HOLDER_PORT 6818u

enum holder_kind {
    HOLDER_START = 1,   /* u32 words, u32 variables; then texts: the image or "", the directory, and those */
    HOLDER_LINK = 2,    /* the link's bytes */
    HOLDER_MESSAGE = 3, /* what the agent has written to its standard error */
    HOLDER_END = 4      /* u32: the error of the start, that of the wait, cause, code; u64: detail, CPU time, peak */
};

/* ---- holder_client.c: the parent ---- */

struct holder_request {
    void *data;
    size_t bytes;
};

/* It has this process's present variables and directory. `image` may be NULL. */
struct holder_request holder_request_make(const char *image, char *const *program);
/* Blocks until it has a socket. `first_port` is that of rule 6. */
int holder_connect(const struct agent_site *site, uint16_t first_port);
/* A failure shows in holder_follow(). */
void holder_send_request(int socket, const struct holder_request *request);
/* False: the bytes break the protocol. */
typedef bool holder_taker(void *context, const void *bytes, size_t count);
/* Blocks until the agent has ended or is lost. An error: it never ran. */
err_t holder_follow(int socket, holder_taker *take, void *context, struct group_end *ended_out);

/* ---- holder.c ---- */

/* Serves until SIGTERM has come and its agents have ended. It then ends by that signal. */
_Noreturn void holder_run(void);
/* For rule 6: serves in another thread, and returns the port. */
uint16_t holder_start_for_root(void);
