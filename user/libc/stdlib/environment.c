/* musl's functions that change the environment, one thread at a time. */
#include <stdlib.h>

#include "libc.h"

#define LOCKED(name, parameters, arguments)                                                                            \
    int __musl_##name parameters;                                                                                      \
    int name parameters                                                                                                \
    {                                                                                                                  \
        library_state_lock();                                                                                          \
        int result = __musl_##name arguments;                                                                          \
        library_state_unlock();                                                                                        \
        return result;                                                                                                 \
    }

LOCKED(setenv, (const char *name, const char *value, int overwrite), (name, value, overwrite))
LOCKED(unsetenv, (const char *name), (name))
LOCKED(putenv, (char *assignment), (assignment))

char *__musl_getenv(const char *name);

char *getenv(const char *name)
{
    library_state_lock();
    char *value = __musl_getenv(name);
    library_state_unlock();
    return value;
}

/* environ stays a valid vector, because programs walk it without a check. */
int clearenv(void)
{
    extern char **environ;
    static char *empty[] = {NULL};
    library_state_lock();
    environ = empty;
    library_state_unlock();
    return 0;
}
