/* Compares the records that have changed since all replicas last had everything; catch_up.c has the rules. */
#pragma once

#include "heal/sweep.h"

struct catch_up {
    uint64_t store; /* 0: the next run knows only the saved stamp */
    uint32_t doubts_raised;
    uint64_t settled; /* outside the gaps, records up to this stamp are on all their replicas */
    struct array gaps;
    /* The lap that is under way: */
    bool is_under_way;
    uint64_t until;
    struct sweep_state position; /* pass 0 has the registers, and pass 1 the chunks */
    struct array old_gaps;
    struct sweep counted;
};

/* For the records with a stamp after `clean`, up to `until`. Blocks, and adds to the sweep's counts. */
err_t catch_up_run(struct catch_up *c, struct sweep *s, uint64_t clean, uint64_t until);
