/* A view: a page in which the network server shows one busy socket or epoll set, so that a program need not ask.
 *
 * - The server keeps all state, and a view is a copy. Whatever a view does not show is asked by message.
 * - Before anything changes, and so before any caller can learn of that, the server *withdraws* the view: it exchanges
 *   the state for one without SOCKET_VIEW_VALID. When it has served its callers, it shows a new sequence number.
 * - The server never reads a view, and puts no input there: bytes travel in rings (abi/pipe_ring.h). A server of
 *   release 0.5 also showed `count` bytes of input. Its programs ask by message for any input that is not shown.
 * - Each socket_view.open makes a new page, so no process sees or changes what an unrelated one reads.
 * - The server closes a view at any time, and always before a checkpoint. A closed view never opens again.
 * - A server that ends leaves its views as they were. So a program trusts one only shortly after an answer. */
#pragma once

#include <abi/types.h>

#define SOCKET_VIEW_BYTES   3072u
#define SOCKET_VIEW_WATCHES 16u

enum socket_view_flags {
    SOCKET_VIEW_VALID = 1,
    SOCKET_VIEW_WHOLE = 2, /* the view has all input: after that, a receive would wait */
    SOCKET_VIEW_CLOSED = 4
};

union socket_view_state {
    uint64_t word;
    struct {
        uint32_t sequence;
        uint16_t count; /* of the bytes at the end of `input`, or of `queue` */
        uint8_t ready;  /* POLL_* that hold apart from `input` */
        uint8_t flags;
    };
};

/* A level-triggered subscription that may be ready. The view of its socket tells. */
struct socket_view_watch {
    uint64_t badge, data;
    uint32_t key, events;
};

struct socket_view {
    uint64_t state; /* union socket_view_state */
    uint64_t badge;
    union {
        uint8_t input[SOCKET_VIEW_BYTES];
        struct socket_view_watch queue[SOCKET_VIEW_WATCHES]; /* no other subscription of the set has an event */
    };
};
