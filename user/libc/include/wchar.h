/* newlib's, without some of its macros. */
#pragma once
#include_next <wchar.h>

/* newlib's macros bypass an assignment to stdin or stdout. */
#undef getwc
#undef putwc
#undef getwchar
#undef putwchar
#undef getwc_unlocked
#undef putwc_unlocked
#undef getwchar_unlocked
#undef putwchar_unlocked
