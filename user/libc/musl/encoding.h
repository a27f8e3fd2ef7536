/* musl's conversions know two encodings: bytes and UTF-8. uselocale, a wide stream and iconv override that of the
 * process's locale. */
#pragma once

#include <locale.h>

#define C_LOCALE    ((locale_t)1)
#define UTF8_LOCALE ((locale_t)2)

extern __thread locale_t __locale_override;
