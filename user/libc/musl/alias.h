/* Included before musl's mathematical functions, which need nothing else of its internal headers. */
#pragma once

#define hidden
#define weak_alias(name, alias) extern __typeof(name) alias __attribute__((__weak__, __alias__(#name)))
