/* A program may say which files it has open and mapped: with a struct shown_files at SHOWN_FILES_VA. The process server
 * reads it when a monitor asks, so the program need not run. Whoever may signal the program gets its descriptors. */
#pragma once

#include <abi/monitor.h>

#define SHOWN_FILES_VA   (PROCESS_PARTS_VA + 2048)
#define SHOWN_NAME_BYTES 1024u

/* All fields are addresses. */
struct shown_files {
    uint64_t descriptors;    /* struct shown_descriptor, by number */
    uint64_t descriptor_end; /* a uint32_t: none from this one on is open */
    uint64_t mappings;       /* struct shown_mappings */
};

struct shown_descriptor {
    uint64_t file; /* the address of a struct shown_file, or 0 */
    uint8_t close_on_exec, reserved[7];
};

struct shown_file {
    uint32_t reserved;
    handle_t handle;
    uint32_t kind, flags; /* the C library's O_* */
};

/* Without a handle, the file is one of the program's image (abi/known_paths.h). */
struct shown_known_file {
    struct shown_file file;
    uint64_t path; /* the address of KNOWN_PATH_BYTES + 1 bytes */
};

struct shown_mappings {
    uint64_t address, count; /* struct shown_mapping, sorted and disjoint */
};

struct shown_mapping {
    uint64_t start, end, offset;
    uint64_t name; /* the address of a struct shown_name, which may end with its path */
};

/* As file.name gives it. */
struct shown_name {
    uint64_t inode;
    uint32_t device, path_bytes;
    char path[SHOWN_NAME_BYTES];
};
