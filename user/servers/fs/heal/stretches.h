/* Ordered lists of the parts of a store that a sweep must visit again. */
#pragma once

#include "store/store.h"

/* Only `pass` and `after` are used. */
struct stretch {
    struct sweep_state from, to;
};

bool position_precedes(struct sweep_state a, struct sweep_state b);
/* At the end. A long list gets no more entries, and its last one grows instead. */
void stretches_add(struct array *stretches, struct stretch stretch);
/* Removes all that lies before the position. Returns the first stretch that is left, or NULL. */
const struct stretch *stretches_cut(struct array *stretches, struct sweep_state position);
