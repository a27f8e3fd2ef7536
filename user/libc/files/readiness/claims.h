/* The subscriptions of an epoll instance that its process has claimed from their servers, and reports from their rings
 * (abi/pipe_ring.h). All functions need the instance's lock. */
#pragma once

#include <abi/file.h>

/* Each group has one bit of the instance's Notification. */
#define CLAIM_FIRST_BIT 33u
#define CLAIM_GROUPS    29u
#define CLAIM_BITS      (((1ull << CLAIM_GROUPS) - 1) << CLAIM_FIRST_BIT)

struct open_file;
struct epoll_event;

struct claims {
    struct claim *groups[CLAIM_GROUPS];
    struct claim *first, *last; /* the queue */
    uint32_t count;
    uint64_t made; /* how many there have been */
    uint64_t swept_ns;
};

struct claim_request {
    uint64_t token;
    handle_t notification;
    uint32_t fd;
    uint32_t events;   /* as in file.watch */
    uint32_t names[2]; /* the events of epoll to report for each direction */
};

/* Does nothing unless the file has the rings, and its server agrees. */
void claims_try(struct claims *all, struct open_file *file, const struct claim_request *request);
/* Takes note of the Notification's bits. */
void claims_signalled(struct claims *all, uint64_t bits);
/* Whether a queued claim has an event. */
bool claims_are_ready(struct claims *all);
/* Leaves out those after the first `made`, whose servers may have reported them in the same call. */
int claims_collect(struct claims *all, uint64_t made, struct epoll_event *events, int most);
/* Every few seconds, closes the rings that have been idle since the last time. */
void claims_sweep(struct claims *all, uint64_t now_ns);
void claims_end(struct claims *all);
