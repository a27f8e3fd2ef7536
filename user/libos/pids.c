#include <abi/cluster.h>
#include <base/mem.h>
#include <idl/cluster.h>
#include <os/nodes.h>
#include <os/pids.h>
#include <os/startup.h>

/* A caller that may not list the nodes cannot tell. */
static bool may_be_member(handle_t cluster, uint64_t deadline, uint32_t node)
{
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    uint32_t bytes;
    if (!cluster || !node_number_is_valid(node))
        return false;
    if (os_nodes_page(cluster, deadline, node, NULL, rows, sizeof rows, &bytes))
        return true;
    return bytes && rows[0].node == node && rows[0].state != CLUSTER_NODE_REMOVED;
}

process_id_t os_pid_process(handle_t cluster, uint64_t deadline, uint32_t pid)
{
    if (pid_node(pid) <= NODES_MAX || PID_NODE(pid) > NODES_MAX || may_be_member(cluster, deadline, pid_node(pid)))
        return pid_process(pid);
    return PROCESS_ID(PID_NODE(pid), PID_SERIAL(pid));
}

uint64_t os_pid_for_startup(uint32_t pid)
{
    if (pid_node(pid) == PROCESS_ID_NODE(os_startup()->process_id))
        return process_id_for_startup(pid_process(pid));
    return process_id_for_startup(os_pid_process(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, pid));
}

/* Looks for an `imul` with the operand PID_SERIALS. The C library is at the end of the code. */
static bool computes_pids(const uint8_t *code, uint64_t bytes)
{
    enum { IMUL = 0x69, NEAREST = 2, FARTHEST = 7 }; /* the opcode's distance depends on the other operands */
    const uint32_t factor = PID_SERIALS;
    for (uint64_t end = bytes; end >= FARTHEST + sizeof factor; end--) {
        const uint8_t *operand = code + end - sizeof factor;
        if (__builtin_memcmp(operand, &factor, sizeof factor) != 0)
            continue;
        for (const uint8_t *opcode = operand - FARTHEST; opcode <= operand - NEAREST; opcode++)
            if (*opcode == IMUL)
                return true;
    }
    return false;
}

/* The getpid of release 0.1 returns the serial as it is, so an offset must not be added for it. No header tells its
 * programs from those of releases 0.2 to 0.6. But only a program that contains PID_OF has any use for the offset. */
bool os_code_takes_plain_id(const uint8_t *code, uint64_t bytes)
{
    static const uint8_t released_entry[] = {0x31, 0xed}; /* xorl %ebp, %ebp */
    const bool is_released = bytes >= sizeof released_entry && !memcmp(code, released_entry, sizeof released_entry);
    return is_released && !computes_pids(code, bytes);
}
