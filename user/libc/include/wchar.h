/* newlib's, with the wcsftime that knows the zone in struct tm (see <time.h>). */
#pragma once
#include_next <wchar.h>

size_t wcsftime(wchar_t *__restrict, size_t, const wchar_t *__restrict,
                const struct tm *__restrict) __asm__("__zoned_wcsftime");
#if __GNU_VISIBLE
size_t wcsftime_l(wchar_t *__restrict, size_t, const wchar_t *__restrict, const struct tm *__restrict,
                  locale_t) __asm__("__zoned_wcsftime_l");
#endif

/* newlib's macros bypass an assignment to stdin or stdout. */
#undef getwc
#undef putwc
#undef getwchar
#undef putwchar
#undef getwc_unlocked
#undef putwc_unlocked
#undef getwchar_unlocked
#undef putwchar_unlocked

#include <sys/_reentrant.h>
__WCHAR_R(__DECLARE_CALL_R, __DECLARE_FORMAT_R)
