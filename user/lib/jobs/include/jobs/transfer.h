/* Carries specifications between a client and the scheduler. Both functions block; `patience_ms` is for one call, and
 * `deadline` for all. After E_AGAIN they can be called again. */
#pragma once

#include <idl/scheduler.h>
#include <sched/large.h>

#define SPEC_CURRENT UINT32_MAX

struct spec_link {
    handle_t scheduler;
    uint64_t patience_ms, deadline;
};

/* Produces the `spec` of scheduler.submit, update or explain. A large specification is staged for that. */
err_t spec_send(struct spec_link link, const struct sched_spec *spec, uint8_t message_out[JOB_SPEC_MAX],
                uint32_t *bytes_out);
/* Reads an encoded specification of any size, which the caller frees. */
err_t spec_fetch(struct spec_link link, uint64_t job, uint32_t version, uint8_t **encoded_out, uint32_t *bytes_out);
