/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Linux's build system requires this file. No assembly here needs an offset. */
