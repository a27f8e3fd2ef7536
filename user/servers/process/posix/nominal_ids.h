/* What the ids that processes have chosen (abi/chosen_ids.h) take from the rights of their roles. */
#pragma once

#include <abi/chosen_ids.h>

#include "process.h"

/* False: it has those that it was given, which `ids_out` then holds. */
bool child_ids(const struct child *c, struct chosen_ids *ids_out);
/* The user id by which setpriority selects it. */
uint32_t child_real_user(const struct child *c);
bool ids_allow_signal(const struct request *r, const struct child *c);
bool ids_allow_scheduling(const struct request *r, const struct child *c);
bool child_has_dropped_ids(const struct child *c);
bool ids_allow_examining(const struct child *examiner, const struct child *c);

/* monitor.c */
bool child_find_part(const struct child *c, enum process_part part, struct process_span *span_out);
