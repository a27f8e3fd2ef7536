/* NUMA memory policies, as the kernel's page policies (abi/page_policy.h). */
#include <abi/page_policy.h>
#include <abi/paging.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>
#include <unistd.h>

#include "../proc/topology.h"

enum mode { MODE_DEFAULT, MODE_PREFERRED, MODE_BIND, MODE_INTERLEAVE, MODE_LOCAL, MODE_PREFERRED_MANY, MODES };
enum { MODE_BALANCING = 1 << 13, MODE_RELATIVE = 1 << 14, MODE_STATIC = 1 << 15 };
enum { MODE_FLAGS = MODE_BALANCING | MODE_RELATIVE | MODE_STATIC };
enum { GET_NODE = 1, GET_ADDRESS = 2, GET_ALLOWED = 4 };
enum { BIND_STRICT = 1, BIND_MOVE = 2, BIND_MOVE_ALL = 4 };
#define MODE_SHIFT    48 /* of Linux's mode and its flags within a page policy */
#define MASK_BITS_MAX (8 * PAGE_BYTES)

/* Linux uses one bit fewer than the caller states. */
static uint32_t read_nodes(const uint64_t *mask, unsigned long bits, bool *has_others_out)
{
    uint32_t nodes = 0;
    *has_others_out = false;
    if (!mask || bits == 1)
        return 0;
    if (--bits > MASK_BITS_MAX)
        call_fail(EINVAL);
    mask = readable(mask, (bits + 63) / 64 * sizeof *mask);
    for (unsigned long bit = 0; bit < bits; bit++) {
        if (!(mask[bit / 64] >> bit % 64 & 1))
            continue;
        if (bit < NUMA_NODES_MAX)
            nodes |= 1u << bit;
        else
            *has_others_out = true;
    }
    return nodes;
}

/* The set that has the nth of the usable nodes for each bit n, counting on from the first after the last. */
static uint32_t relative_nodes(uint32_t given, uint32_t usable)
{
    uint32_t nodes = 0;
    for (uint32_t rest = usable; given; given >>= 1) {
        nodes |= given & 1 ? rest & -rest : 0;
        rest &= rest - 1;
        if (!rest)
            rest = usable;
    }
    return nodes;
}

/* Ends the call if the arguments are invalid. */
static uint64_t policy_from(int mode_and_flags, const uint64_t *mask, unsigned long bits)
{
    const unsigned flags = (unsigned)mode_and_flags & MODE_FLAGS;
    unsigned mode = (unsigned)mode_and_flags & ~(unsigned)MODE_FLAGS;
    bool has_others;
    if (mode >= MODES || ((flags & MODE_STATIC) && (flags & MODE_RELATIVE)) ||
        ((flags & MODE_BALANCING) && mode != MODE_BIND))
        call_fail(EINVAL);
    const uint32_t given = read_nodes(mask, bits, &has_others), usable = nodes_with_memory();
    const bool is_empty = !given && !has_others;
    if (mode == MODE_PREFERRED && is_empty)
        mode = MODE_LOCAL;
    if (mode == MODE_DEFAULT || mode == MODE_LOCAL) {
        if (!is_empty || (mode == MODE_LOCAL && flags))
            call_fail(EINVAL);
        return (uint64_t)mode << MODE_SHIFT;
    }
    uint32_t nodes = flags & MODE_RELATIVE ? relative_nodes(given, usable) : given & usable;
    if (!nodes)
        call_fail(EINVAL);
    if (mode == MODE_PREFERRED)
        nodes &= -nodes;
    return (uint64_t)(mode | flags) << MODE_SHIFT | (mode == MODE_INTERLEAVE ? POLICY_INTERLEAVES : 0) | nodes;
}

static long failure(err_t err)
{
    if (err == E_NOT_FOUND)
        return -EFAULT;
    return -shoal_errno(err);
}

/* Returns 0, or a negated errno value. */
static long find_place(uint64_t address, struct page_place *place_out)
{
    const err_t err = os_control(os_process(), OP_PROCESS_PLACE, page_down(address), (uint64_t)place_out, 0, 0).err;
    return err ? failure(err) : 0;
}

LINUX_CALL(set_mempolicy, int mode, const uint64_t *mask, unsigned long bits)
{
    *page_policy_of(task.ipc) = policy_from(mode, mask, bits);
    return 0;
}

/* Returns -EIO if one of the pages that exist is on none of these nodes. */
static long check_placed(uint64_t start, uint64_t end, uint32_t nodes)
{
    struct page_place place;
    for (uint64_t page = start; page < end; page += PAGE_BYTES) {
        const long error = find_place(page, &place);
        if (error)
            return error;
        if (place.node < NUMA_NODES_MAX && !(nodes >> place.node & 1))
            return -EIO;
    }
    return 0;
}

/* No page can be moved. Linux reports that only with BIND_STRICT. */
LINUX_CALL(mbind, void *at, size_t bytes, int mode, const uint64_t *mask, unsigned long bits, unsigned flags)
{
    const uint64_t policy = policy_from(mode, mask, bits), start = (uint64_t)at, end = start + page_up(bytes);
    if ((flags & ~(unsigned)(BIND_STRICT | BIND_MOVE | BIND_MOVE_ALL)) || start % PAGE_BYTES || end < start)
        return -EINVAL;
    if (flags & BIND_MOVE_ALL)
        return -EPERM;
    if (end == start)
        return 0;
    if (meets_runtime_area(start, end - start) ||
        os_control(os_process(), OP_PROCESS_PAGES, start, end - start, PAGES_CHECK, 0).err)
        return -EFAULT;
    const long misplaced = (flags & BIND_STRICT) && (uint32_t)policy ? check_placed(start, end, (uint32_t)policy) : 0;
    if (misplaced && !(flags & BIND_MOVE))
        return misplaced;
    const err_t err = os_control(os_process(), OP_PROCESS_PAGES, start, end - start, PAGES_POLICY, policy).err;
    return err ? failure(err) : misplaced;
}

static void write_nodes(uint64_t *mask, unsigned long bits, uint32_t nodes)
{
    const size_t bytes = (bits - 1 + 63) / 64 * sizeof *mask;
    if (!mask || !bytes)
        return;
    if (bytes > PAGE_BYTES)
        call_fail(EINVAL);
    memset(writable(mask, bytes), 0, bytes);
    *mask = nodes;
}

LINUX_CALL(get_mempolicy, int *mode_out, uint64_t *mask, unsigned long bits, void *address, unsigned long flags)
{
    struct page_place place = {.policy = *page_policy_of(task.ipc)};
    if ((mask && bits < topology_now().numa_nodes) || flags > GET_ALLOWED)
        return -EINVAL;
    if (flags == GET_ALLOWED) {
        place.policy = nodes_with_memory();
    } else if (flags & GET_ADDRESS) {
        if (flags & GET_NODE)
            (void)readable(address, 1); /* This brings the page in. */
        const long error = find_place((uint64_t)address, &place);
        if (error)
            return error;
    } else if (address || ((flags & GET_NODE) && !(place.policy & POLICY_INTERLEAVES))) {
        return -EINVAL;
    } else if (flags & GET_NODE) {
        place.node = (uint64_t)__builtin_ctzll(place.policy);
    }
    if (mode_out)
        *OUT(mode_out) = (int)(flags & GET_NODE ? place.node : place.policy >> MODE_SHIFT);
    write_nodes(mask, bits, (uint32_t)place.policy);
    return 0;
}

/* It only reports where the caller's pages are. A page that would have to move gets the status of a busy one. */
LINUX_CALL(move_pages, pid_t pid, unsigned long count, const uint64_t *pages, const int *nodes, int *states, int flags)
{
    struct page_place place;
    if (flags & ~(BIND_MOVE | BIND_MOVE_ALL))
        return -EINVAL;
    if ((flags & BIND_MOVE_ALL) || process_of_thread(pid))
        return unsupported(EPERM, "flags or another process", (unsigned)flags);
    const uint32_t usable = nodes_with_memory();
    for (unsigned long i = 0; i < count; i++) {
        const int wanted = nodes ? *IN(nodes + i) : 0;
        if (nodes && (wanted < 0 || wanted >= (int)NUMA_NODES_MAX || !(usable >> wanted & 1)))
            return -ENODEV;
        long state = find_place(*IN(pages + i), &place);
        if (!state && place.node == NUMA_NODES_MAX)
            state = -ENOENT;
        if (!state)
            state = nodes && place.node != (uint64_t)wanted ? -EBUSY : (long)place.node;
        *OUT(states + i) = state < 0 ? -linux_errno((int)-state) : (int)state;
    }
    return 0;
}
