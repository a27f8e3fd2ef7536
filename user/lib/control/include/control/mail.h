/* Mail about jobs. */
#pragma once

#include <control/control.h>
#include <sched/mail.h>

/* Reads this node's copy of the tables. In doubt there is one. */
bool control_has_mail_relay(handle_t cluster);
