/* The policy that the supervisor gives the kernel before it starts any other process. */
#pragma once

#include <abi/setup.h>

extern const struct name_rule policy_name_rules[];
extern const uint32_t policy_name_rule_count;
extern const struct share_policy policy_shares;
