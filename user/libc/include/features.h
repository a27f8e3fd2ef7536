/* The name that GNU sources use for the feature macros. */
#pragma once
#include <sys/features.h>
