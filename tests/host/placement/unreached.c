#include <test/unreached.h>

UNREACHED(arch_rest)
UNREACHED(call_cancel_error)
UNREACHED(clock_to_node)
UNREACHED(signal_deliver)
UNREACHED(system_log_tell)
UNREACHED(thread_exit)
UNREACHED(thread_finish_rewind)
