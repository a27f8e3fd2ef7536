/* Mappings that a library makes for itself. The runtime for Linux programs keeps them apart from its guest's. */
#pragma once

#include <abi/address_space.h>
#include <os/startup.h>
#include <os/syscall.h>

/* A program whose link defines this symbol gets these mappings from OWN_MAPS_VA on, and others from HIGH_MAPS_VA on. */
extern const char os_maps_high[] __attribute__((weak));

/* As os_vm_map, in this process and at any address. */
static inline err_t os_map_own(handle_t memory, uint64_t offset, uint64_t bytes, uint32_t flags, uint64_t *at_out)
{
    return os_vm_map(os_process(), memory, offset, bytes, os_maps_high ? OWN_MAPS_VA : 0, flags, at_out);
}
