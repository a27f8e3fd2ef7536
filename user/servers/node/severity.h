#pragma once

#include <abi/log_severity.h>

enum log_severity severity_of_event(const char *kind);
