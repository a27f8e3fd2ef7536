/* Which of the machine's NICs to use: one with link; among equals the one that `nic` names, then the one in use, then
 * the first. */
#pragma once

#include <abi/types.h>

struct surveyed_nic {
    char driver[32];
    uint64_t mac;
    uint32_t rank; /* 0: its driver does not answer */
};

/* Visits each NIC whose driver answers. True: the node is starting, and another driver may still answer. */
bool nic_survey(void (*visit)(const struct surveyed_nic *nic, void *context), void *context);
void nic_end_start(void);         /* the node has its MAC address */
uint64_t nic_preferred_mac(void); /* first byte lowest; 0 if none is configured */

/* The chosen driver's endpoint. E_NOT_FOUND: there is no supported NIC. E_TIMED_OUT: ask again later. */
err_t nic_choose(handle_t *driver_out);

/* True if nic_choose would now choose another NIC. `link_up` is the state of the one in use. */
bool nic_should_change(bool link_up);
