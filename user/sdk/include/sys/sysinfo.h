/* sysinfo. */
#pragma once

#include <shoal/process_calls.h>
