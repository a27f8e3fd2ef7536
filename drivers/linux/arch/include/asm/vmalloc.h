/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Linux requires this header. The architecture has nothing to add. */
