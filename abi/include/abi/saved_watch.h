/* The records of abi/idl/capture.msg for readiness subscriptions, which libos keeps for every server. */
#pragma once

#include <stdint.h>

/* Numbered below enum saved_kind. */
enum saved_watch_kind {
    SAVED_SET = 1,      /* on a set. load: on any handle of the server, and makes the set */
    SAVED_WATCHES = 2,  /* on a set: as many struct saved_watch as fit. load: one, after file.watch has added it */
    SAVED_LISTENER = 3, /* load, on any handle: signals and forgets the Notification whose serial is the subject */
};

struct saved_set {
    uint64_t token, server;
};

struct saved_watch {
    uint64_t badge; /* of the open file */
    uint64_t data;
    uint32_t key, events;
    uint32_t spent, queued; /* `queued`: it has an event that was not reported yet */
};
