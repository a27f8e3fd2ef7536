/* Advises the kernel on who should vote, while this node leads. <node/advice.h> has the rules. */
#include "server.h"

#include <node/advice.h>
#include <os/memory.h>

static_assert(sizeof(struct members_advice) <= CLUSTER_ADVISE_ADVICE_MAX, "advice fits into its message");

void voters_thread(void)
{
    struct os_memory question;
    struct members_advice advice = {0};
    uint32_t bytes = 0;
    if (os_memory_create(sizeof(struct members_question), 0, &question))
        os_panic("node: no memory for choosing the voters");
    for (;;) {
        if (cluster_advise(shoal_cluster(), DEADLINE_NEVER, &advice, bytes, question.handle, 0,
                           sizeof(struct members_question))) {
            bytes = 0; /* the kernel lacks memory for the call, and will repeat its question */
            sleep(1);
            continue;
        }
        members_advise((const void *)question.at, &advice);
        bytes = sizeof advice;
    }
}
