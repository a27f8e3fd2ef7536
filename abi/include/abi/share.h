/* Shares of a node's CPUs and memory; docs/internals/kernel.md has the rules. */
#pragma once

#define NICE_MAX 19

/* The code of EXIT_MEMORY if the node ran out of memory, and not a limit of the process. */
#define EXIT_MEMORY_NODE 16u

/* In the result of REPLY_SHARE, whose other bits identify the share. */
#define SHARE_IS_BATCH  1u
#define SHARE_IS_REMOTE 2u /* all callers on one other node count as one share */
#define SHARE_ID_SHIFT  2
