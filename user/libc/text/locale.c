/* newlib accepts any well-formed locale name but has data only for C. This setlocale rejects the others. */
#include <locale.h>
#include <reent.h>
#include <stdbool.h>
#include <string.h>

char *setlocale(int category, const char *name)
{
    bool known = !name || !name[0] || strcmp(name, "POSIX") == 0 || (name[0] == 'C' && strchr(".-/", name[1]));
    return known ? _setlocale_r(_REENT, category, name) : NULL;
}
