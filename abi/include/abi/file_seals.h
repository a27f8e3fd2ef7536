/* A seal forbids one kind of change to a file, through every handle and permanently. The numbers are Linux's. */
#pragma once

enum file_seal {
    SEAL_SEALS = 1,
    SEAL_SHRINK = 2,
    SEAL_GROW = 4,
    SEAL_WRITE = 8,         /* cannot be added while the file has shared mappings */
    SEAL_FUTURE_WRITE = 16, /* as SEAL_WRITE, but existing mappings can still store */
    SEALS_ALL = 31,
    SEALS_ALLOWED = 128 /* stored with the seals of a file that takes them */
};

/* From LEVEL_LINUX_STATE on, saved_node.reference of a regular file has the stored seals in its second byte. */
#define SAVED_SEALS_SHIFT 8
#define SAVED_SEALS_MASK  0xff00ull
