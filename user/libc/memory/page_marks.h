/* What madvise and mlock have said about pages. A mark moves with its mapping, and ends with it. */
#pragma once

#include <abi/core.h>

enum page_mark { MARK_LOCKED, MARK_NOT_FORKED, MARK_WIPED_AT_FORK, PAGE_MARKS };

/* ---- page_marks.c ---- */

/* Adds a range to a sorted list of at most CORE_EXCLUSIONS_MAX, or removes it. False: the list is full. */
bool ranges_change(struct core_range *all, uint32_t *count, struct core_range range, bool adds);
/* After mremap: the new range is in the list if the old one was. */
void ranges_move(struct core_range *all, uint32_t *count, struct core_range from, struct core_range to);

/* Fails with EAGAIN if there are too many separate ranges. */
int marks_set(enum page_mark mark, uint64_t at, uint64_t bytes, bool on);
uint64_t marked_bytes(enum page_mark mark, uint64_t at, uint64_t bytes);
void marks_unmapped(uint64_t at, uint64_t bytes);
void marks_remapped(uint64_t from, uint64_t bytes, uint64_t to, uint64_t new_bytes);

/* ---- mlock.c ---- */

extern int future_locks; /* the flags of mlockall, if they include MCL_FUTURE */
/* For locking that many more bytes: 0, EPERM, or `beyond_limit`. */
int lock_error(uint64_t bytes, int beyond_limit);

/* ---- mman.c ---- */

int pages_apply(const void *at, size_t bytes, unsigned action); /* enum pages_action */
