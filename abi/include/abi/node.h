/* Names and stored formats of the node server; see abi/idl/node.msg and docs/reference/formats.md. */
#pragma once

#include <abi/system_keys.h>

#define NODE_OFFER           "node"
#define SERVERS_OFFER_PREFIX "serve-" /* cluster.node_service gives such an endpoint only to the class serve */
#define NODE_SERVERS_OFFER   SERVERS_OFFER_PREFIX NODE_OFFER

#define ACTOR_VARIABLE "SHOAL_ACTOR" /* NAME@ADDRESS of a remote session, for the events */
#define ACTOR_CONSOLE  "console"

enum clock_source {
    CLOCK_SOURCE_HARDWARE = 0, /* not synchronized since the boot */
    CLOCK_SOURCE_OWN = 1,      /* the cluster follows this node, or an admin has set it */
    CLOCK_SOURCE_NODE = 2,
    CLOCK_SOURCE_NTP = 3
};

#define NODE_KEY_PREFIX    SYSTEM_KEY_PREFIX "node/"
#define EVENT_PAGE_PREFIX  NODE_KEY_PREFIX "events/" /* then two digits */
#define LAST_LINES_PREFIX  NODE_KEY_PREFIX "log/"    /* then the node's number */
#define NODE_RECORD_FORMAT 1u                        /* the first field of every record under NODE_KEY_PREFIX */
