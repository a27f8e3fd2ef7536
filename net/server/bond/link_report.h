/* Describes the links of the bond to people. */
#pragma once

#include "lacp.h"

struct bond_link link_report_row(const struct lacp *l, uint32_t link);
/* Counts losses, and logs each link whose state or partner has changed. Call it at least once a second. */
void link_report_changes(const struct lacp *l);
