/* newlib's, with the headers that it needs. */
#pragma once
#include <sys/cdefs.h>
#include <sys/types.h>

#include_next <ndbm.h>
