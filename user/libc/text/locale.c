/* Choosing a locale, for the process or for a thread. Locales differ only in their encoding. */
#include <langinfo.h>
#include <locale.h>
#include <reent.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "musl/encoding.h"

extern struct __locale_t __global_locale;

__thread locale_t __locale_override;
static __thread locale_t chosen;

/* newlib accepts any well-formed locale name but has data only for C. This setlocale rejects the others. */
char *setlocale(int category, const char *name)
{
    bool known = !name || !name[0] || strcmp(name, "POSIX") == 0 || (name[0] == 'C' && strchr(".-/", name[1]));
    return known ? _setlocale_r(_REENT, category, name) : NULL;
}

__attribute__((weak)) char *nl_langinfo(nl_item item)
{
    return nl_langinfo_l(item, chosen ? chosen : &__global_locale);
}

__attribute__((weak)) locale_t uselocale(locale_t locale)
{
    locale_t before = chosen ? chosen : LC_GLOBAL_LOCALE;
    if (locale) {
        chosen = locale == LC_GLOBAL_LOCALE ? NULL : locale;
        if (!chosen)
            __locale_override = NULL;
        else
            __locale_override = strcmp(nl_langinfo(CODESET), "UTF-8") == 0 ? UTF8_LOCALE : C_LOCALE;
    }
    return before;
}

int __thread_mb_cur_max(void)
{
    if (!__locale_override)
        return __locale_mb_cur_max();
    return __locale_override == UTF8_LOCALE ? 4 : 1;
}
