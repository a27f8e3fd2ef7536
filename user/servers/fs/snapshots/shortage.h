/* Chooses the scheduled snapshots that expire early; shortage.c has the rules. */
#pragma once

#include "fs.h"

enum shortage { SHORT_FOR_WRITES, SHORT_FOR_REPAIR, SHORTAGES };

struct shortages {
    uint64_t since[SHORTAGES]; /* 0: there is none */
};

/* Called regularly, with a new survey. Adds a struct fs_snapshot to `expiring` for each one that must go. Blocks. */
void shortages_review(struct fs *fs, struct shortages *known, struct array *survey, struct array *expiring);
