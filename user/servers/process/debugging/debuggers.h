/* Between the files that serve debuggers (abi/traced.h). */
#pragma once

#include <abi/traced.h>
#include <idl/sampling.h>
#include <idl/tracing.h>

#include "process.h"

#define TRACING_HANDLER(op)                                                                                            \
    err_t serve_tracing_##op(struct request *r, const struct tracing_##op##_in *in, struct tracing_##op##_out *out)

extern const struct sampling_server sampling_handlers;
extern const struct tracing_server tracing_handlers;

/* examiners.c */
struct shown_program child_program(const struct child *c); /* its id is 0 if it shows none */
/* The calling process, or NULL if the call does not have that process's own role. */
struct child *examiner_calling(const struct request *r);
bool child_has_rights_of(const struct child *examiner, struct child *c);
bool child_may_examine(const struct child *examiner, struct child *c); /* `examiner` may be NULL */
/* The running process with this pid or thread, if the caller may examine it. */
err_t child_to_examine(const struct request *r, uint32_t id, struct child **child_out);

/* peek.c */
TRACING_HANDLER(open);
TRACING_HANDLER(read);
TRACING_HANDLER(write);
bool child_write(const struct child *c, uint64_t address, const void *from, uint64_t bytes, bool forced);

/* tracees.c */
bool child_is_traced_by(const struct child *c, const struct child *tracer);

/* breakpoints.c */
bool child_write_code(const struct child *debugger, const struct child *c, uint64_t address, const uint8_t *code,
                      uint32_t bytes);
void breakpoints_process_ended(const struct child *c);
void breakpoints_recover(void); /* at the start, before any call is served */
