/* Prints a line for each message between servers, for --messages. A reply repeats the call of its request. */
#include "sim.h"

#define NAME(op) [RPC_##op] = #op

static const char *const op_names[UINT8_MAX + 1] = {NAME(REPLY),
                                                    NAME(ROSTER),
                                                    NAME(IS_OPEN),
                                                    NAME(SWEEP),
                                                    NAME(REPORT),
                                                    NAME(LOW_SPACE),
                                                    NAME(RECALL),
                                                    NAME(RELEASE),
                                                    NAME(RECALL_KEPT_STATES),
                                                    NAME(HAND_OVER),
                                                    NAME(OFFER),
                                                    NAME(PERMIT),
                                                    NAME(RECALL_PERMITS),
                                                    NAME(MERGE),
                                                    NAME(FORWARD),
                                                    NAME(QUEUE),
                                                    NAME(READ),
                                                    NAME(PREPARE),
                                                    NAME(ACCEPT),
                                                    NAME(ACCEPT_GROWTH),
                                                    NAME(PURGE),
                                                    NAME(SCAN_REGISTERS),
                                                    NAME(RESTORE),
                                                    NAME(MARK),
                                                    NAME(READ_LEASED),
                                                    NAME(STAMP),
                                                    NAME(PUT),
                                                    NAME(GET),
                                                    NAME(HAS),
                                                    NAME(VERIFY),
                                                    NAME(DELETE),
                                                    NAME(SCAN_CHUNKS),
                                                    NAME(COMPARE),
                                                    NAME(USAGE),
                                                    NAME(DRAIN)};

static const char *const error_names[] = {
#define ERROR(name, number, text) [number] = #name,
#include "../../../abi/errno.def"
#undef ERROR
};

void trace_message(uint32_t from, uint32_t to, const struct rpc_header *header, uint64_t arrives_at)
{
    if (!world.traces_messages)
        return;
    printf("%9.3f node %u > %u: ", (double)true_now() / NS_PER_S, number_of(from), number_of(to));
    if (header->op == RPC_REPLY && header->err < sizeof error_names / sizeof *error_names)
        printf("%s", error_names[header->err]);
    else if (op_names[header->op])
        printf("%s", op_names[header->op]);
    else
        printf("operation %u", header->op);
    printf(", object %lx, epoch %u, call %lx, ", header->object, header->epoch, header->call);
    if (arrives_at == DEADLINE_NEVER)
        printf("lost\n");
    else
        printf("takes %llu ms\n", (arrives_at - true_now()) / NS_PER_MS);
}
