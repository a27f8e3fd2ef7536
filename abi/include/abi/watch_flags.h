/* Optional flags among the events of file.poll and file.watch. A server that does not know one ignores it. */
#pragma once

/* file.watch: of the subscriptions with this flag, an event need reach only one for which a thread waits. */
#define WATCH_EXCLUSIVE 0x400u
/* file.poll: an empty pipe without writers has POLL_HANGUP, but not POLL_READABLE. */
#define POLL_BARE_HANGUP 0x800u
