#include <test/unreached.h>

UNREACHED(call_cancel_error)
UNREACHED(copy_to_user)
UNREACHED(isolation_copy_kernel_half)
UNREACHED(process_kill)
UNREACHED(process_threads_gone)
UNREACHED(reaper_thread)
UNREACHED(signal_deliver)
UNREACHED(signal_review)
UNREACHED(system_log_tell)
