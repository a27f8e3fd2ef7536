/* Messages to and from the BMC, over IPMI's keyboard controller style interface. */
#pragma once

#include <abi/types.h>

/* Looks in SMBIOS, then in ACPI's SPMI table. */
bool kcs_find(void);

/* False if the BMC does not take the request. */
bool kcs_send(const uint8_t *request, uint32_t bytes);
/* The response's length, or 0 after an error. Unlike the other transfers, it cannot be recorded. */
uint32_t kcs_receive(uint8_t *response, uint32_t capacity);
/* Drops a response of a known length. */
void kcs_skip(uint32_t bytes);
/* Ends a transfer that an error, an earlier driver or a panic has interrupted. */
void kcs_abort(void);
