/* Serves `tools/cluster exec` on standard input and output. Returns only if it cannot start. */
#pragma once

int agent_run(void);
