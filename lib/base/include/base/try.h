/* Passing an error on to the caller. */
#pragma once

/* Returns the result of `call` from the enclosing function unless it is 0. Use it only where nothing is left to
 * release. The result may be an err_t or an errno value. */
#define TRY(call)                                                                                                      \
    do {                                                                                                               \
        const __auto_type tried = (call);                                                                              \
        if (tried)                                                                                                     \
            return tried;                                                                                              \
    } while (0)
