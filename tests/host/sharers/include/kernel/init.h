/* The test calls the hooks that it needs by name. */
#pragma once

#define INIT_HOOK(level, function) void (*const hook_##function)(void) = function
