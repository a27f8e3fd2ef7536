/* Writes tar archives through libarchive. A member has a ustar header, and a pax header only for what that cannot hold.
 *
 * Nothing is buffered: the sink has all bytes of a call when it returns. All functions end the program on an error, and
 * so must the sink. */
#pragma once

#include <archive.h>
#include <archive_entry.h>

struct tar_writer {
    void (*sink)(const void *at, size_t bytes);
    struct archive *ustar, *pax;
    struct archive *archive; /* the one of them that writes the present member */
    struct archive_entry *entry;
    uint64_t offset; /* in the present file */
};

void tar_writer_open(struct tar_writer *w, void (*sink)(const void *at, size_t bytes));
/* Begins a member. The caller completes the entry, and then calls the next three functions in their order. */
struct archive_entry *tar_writer_entry(struct tar_writer *w, const char *name);
/* Writes all that precedes the data, which includes the map of a sparse file. */
void tar_writer_header(struct tar_writer *w);
/* The offsets ascend, and skip only the entry's holes. */
void tar_writer_data(struct tar_writer *w, uint64_t offset, const void *at, size_t bytes);
/* Writes zeros for missing data, and pads the last block. */
void tar_writer_end_member(struct tar_writer *w);
/* Writes the end mark. */
void tar_writer_close(struct tar_writer *w);
