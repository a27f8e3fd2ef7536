/* A line of a node's log that begins like this becomes an event. */
#pragma once

#define SPINNING_LOG_PREFIX "supervisor: busy: "
#define BOND_LOG_PREFIX     "net: bond: "
