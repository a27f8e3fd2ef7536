/* Kernel lock held. */
#pragma once

#include <kernel/capture.h>

/* For a new call to the cluster service or to another node. False: it is rewound, and must fail without any effect. */
bool call_may_reach(const struct call *c);
