/* setfsuid and setfsgid. */
#pragma once

#include <shoal/process_calls.h>
