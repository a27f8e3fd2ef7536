#include <base/try.h>
#include <jobs/transfer.h>
#include <os/service.h>
#include <stdlib.h>
#include <string.h>

static uint64_t call_deadline(struct spec_link link)
{
    const uint64_t deadline = os_deadline_ms(link.patience_ms);
    return deadline < link.deadline ? deadline : link.deadline;
}

err_t spec_send(struct spec_link link, const struct sched_spec *spec, uint8_t message[JOB_SPEC_MAX],
                uint32_t *bytes_out)
{
    *bytes_out = sched_spec_encode(spec, message);
    if (*bytes_out)
        return E_OK;
    const struct sched_staged staged = {.token = spec->token};
    const uint32_t fields = sched_spec_encode_fields(spec, message), total = fields + spec->items_bytes;
    err_t err = scheduler_stage(link.scheduler, call_deadline(link), staged.token, total, 0, message, fields);
    for (uint32_t at = fields, bytes; !err && at < total; at += bytes) {
        bytes = total - at < SCHEDULER_STAGE_PART_MAX ? total - at : SCHEDULER_STAGE_PART_MAX;
        err = scheduler_stage(link.scheduler, call_deadline(link), staged.token, total, at, spec->items + (at - fields),
                              bytes);
    }
    memcpy(message, &staged, sizeof staged);
    *bytes_out = sizeof staged;
    return err;
}

static err_t fetch_parts(struct spec_link link, uint64_t job, uint32_t version, uint8_t **encoded, uint32_t *used)
{
    uint8_t part[SCHEDULER_SPEC_PART_PART_MAX];
    uint64_t first_serial = 0, serial;
    uint32_t at = 0, capacity = 0, total, bytes;
    do {
        TRY(scheduler_spec_part(link.scheduler, call_deadline(link), job, version, at, &serial, &total, &at, part,
                                sizeof part, &bytes));
        if (!*encoded) {
            first_serial = serial;
            capacity = total;
            *encoded = malloc(capacity);
            if (!*encoded)
                return E_NO_MEMORY;
        }
        if (serial != first_serial)
            return E_AGAIN;
        if (bytes > capacity - *used)
            return E_BAD_MESSAGE;
        memcpy(*encoded + *used, part, bytes);
        *used += bytes;
    } while (at < total);
    return E_OK;
}

err_t spec_fetch(struct spec_link link, uint64_t job, uint32_t version, uint8_t **encoded_out, uint32_t *bytes_out)
{
    *encoded_out = NULL;
    *bytes_out = 0;
    const err_t err = fetch_parts(link, job, version, encoded_out, bytes_out);
    if (err) {
        free(*encoded_out);
        *encoded_out = NULL;
    }
    return err;
}
