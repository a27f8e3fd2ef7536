/* What tests and simulators ask about the tables. The kernel is built without this file. */
#include "state.h"

void tables_counts(const struct tables *t, struct tables_counts *counts)
{
    *counts = (struct tables_counts){.sessions = t->sessions.count,
                                     .keys = t->keys.count,
                                     .names = t->names.count,
                                     .locks = t->locks.count,
                                     .requests = t->requests.count,
                                     .jobs = t->jobs.count,
                                     .memory_bytes = t->arena.taken};
    counts->nodes = t->nodes.by_id.count;
}
