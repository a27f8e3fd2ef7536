/* What a line of the kernel log reports, for programs that act on it. The writer of a line states its event, so the
 * wording can change freely, and no name in the text can feign one.
 *
 * 1. The kernel stores the event in place of the bracket that opens the line. Only OP_SYSTEM_LOG_READ_EVENTS shows it.
 * 2. The node server turns such lines into the cluster's events (user/servers/node/observe.c). It drops the labels that
 *    begin the text, such as "net: bond: ".
 * 3. An event never leaves its node, so readers and writers always belong to one release. */
#pragma once

#include <abi/log_severity.h>
#include <stdbool.h>
#include <stdint.h>

/* The numbers are control characters that a line cannot otherwise contain. */
enum log_event {
    LOG_EVENT_NONE = 0,
    LOG_EVENT_PANIC = 11,     /* the first line of the report that the previous boot left */
    LOG_EVENT_WATCHDOG_RESET, /* of the previous boot */
    LOG_EVENT_SERVER_CRASHED,
    LOG_EVENT_SERVER_SPINS,
    LOG_EVENT_POWER_BUTTON,
    LOG_EVENT_LOG_DISK_FAILS,
    LOG_EVENT_LOG_DISK_WORKS,
    LOG_EVENT_DISK_HEALTH,   /* a disk reports a warning of its own */
    LOG_EVENT_BOND_LINK,     /* a link of the bond has changed its state */
    LOG_EVENT_SHARE_REFUSED, /* the text has SHARE_LOG_FORMAT of base/shares.h */
    LOG_EVENT_TASKS_BLOCKED, /* the node cannot start some tasks */
    LOG_EVENT_SNAPSHOT,      /* a scheduled snapshot was skipped or removed early */
    LOG_EVENT_DATA_SPACE,    /* the disks of /data do not suffice, or do not fit together */
    LOG_EVENT_STORE_SUSPECT, /* a data partition of this node may have failed */
    LOG_EVENT_WRITES_LOST    /* the file server has dropped writes that it had accepted */
};

static inline bool log_is_event(uint64_t number)
{
    return number >= LOG_EVENT_PANIC && number < ' ';
}

_Static_assert(LOG_EVENT_PANIC > '\n' && LOG_EVENT_WRITES_LOST < ' ', "every event is an unused control character");
