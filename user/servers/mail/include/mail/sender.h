/* The process that sends the mail about jobs. */
#pragma once

#define SENDER_OPTION "--mail"

/* For the listener, which calls it regularly: starts the sender if this node should have one. */
void sender_supervise(void);
