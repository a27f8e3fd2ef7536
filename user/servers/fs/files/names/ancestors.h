/* Whether one directory lies below another, at any depth. */
#pragma once

#include "files/names/view.h"

/* Blocks. For an uncached attempt that has read RENAME_REGISTER first. A directory counts as its own ancestor.
 * `known` begins empty, and passes the ids that were met from one attempt to the next. */
err_t ancestors_include(struct view *view, struct array *known, uint64_t directory, uint64_t sought, bool *includes);
