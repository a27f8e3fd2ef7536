/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* There is no user mode, so no signal has a frame. */
#pragma once

struct sigcontext {
};
