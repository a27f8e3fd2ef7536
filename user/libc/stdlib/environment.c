/* The environment: musl's functions, one thread at a time, and a setenv whose values stay valid. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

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

/* Programs keep a result of getenv, change the variable, and restore it. So, as with glibc, each distinct assignment
 * is stored once and never freed. */
struct assignment {
    struct assignment *next;
    char text[];
};

static char *stored_assignment(const char *name, const char *value)
{
    static struct assignment *buckets[256];
    uint8_t hash = 0;
    struct assignment *made = libc_malloc(sizeof *made + strlen(name) + strlen(value) + 2);
    if (!made)
        return NULL;
    stpcpy(stpcpy(stpcpy(made->text, name), "="), value);
    for (const char *at = made->text; *at; at++)
        hash = (uint8_t)(hash * 31 + *at);
    for (struct assignment *known = buckets[hash]; known; known = known->next) {
        if (strcmp(known->text, made->text) == 0) {
            libc_free(made);
            return known->text;
        }
    }
    made->next = buckets[hash];
    buckets[hash] = made;
    return made->text;
}

int setenv(const char *name, const char *value, int overwrite)
{
    int result = 0;
    if (!name || !*name || strchr(name, '=')) {
        errno = EINVAL;
        return -1;
    }
    library_state_lock();
    if (overwrite || !__musl_getenv(name)) {
        char *assignment = stored_assignment(name, value);
        result = assignment ? __musl_putenv(assignment) : -1;
    }
    library_state_unlock();
    return result;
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
