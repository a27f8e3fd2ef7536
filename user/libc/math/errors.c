/* The mathematical functions that can fail. musl's only raise floating-point exceptions; these also set errno, as
 * glibc's do. They are weak, so that a program can have its own y1 or exp10. */
#define _GNU_SOURCE
#include <errno.h>
#include <math.h>
#include <stdbool.h>

/* `underflows` is the condition under which a zero result is not exact. */
#define CHECKED(type, name, parameters, arguments, some_nan, all_finite, underflows)                                   \
    type __musl_##name parameters;                                                                                     \
    __attribute__((weak)) type name parameters                                                                         \
    {                                                                                                                  \
        const type result = __musl_##name arguments;                                                                   \
        if (isnan(result) ? !(some_nan) : (isinf(result) || ((underflows) && result == 0)) && (all_finite))            \
            errno = isnan(result) ? EDOM : ERANGE;                                                                     \
        return result;                                                                                                 \
    }

#define ONE(type, name, underflows) CHECKED(type, name, (type x), (x), isnan(x), isfinite(x), underflows)
#define TWO(type, name, underflows)                                                                                    \
    CHECKED(type, name, (type x, type y), (x, y), isnan(x) || isnan(y), isfinite(x) && isfinite(y), underflows)
#define SCALE(type, name, underflows)                                                                                  \
    CHECKED(type, name, (type x, int exponent), (x, exponent), isnan(x), isfinite(x), underflows)
#define SCALE_LONG(type, name, underflows)                                                                             \
    CHECKED(type, name, (type x, long exponent), (x, exponent), isnan(x), isfinite(x), underflows)
#define ALL_TYPES(shape, name, underflows)                                                                             \
    shape(double, name, underflows) shape(float, name##f, underflows) shape(long double, name##l, underflows)

ALL_TYPES(ONE, acos, false)
ALL_TYPES(ONE, acosh, false)
ALL_TYPES(ONE, asin, false)
ALL_TYPES(ONE, atanh, false)
ALL_TYPES(ONE, cos, false)
ALL_TYPES(ONE, cosh, false)
ALL_TYPES(ONE, erfc, true)
ALL_TYPES(ONE, exp, true)
ALL_TYPES(ONE, exp10, true)
ALL_TYPES(ONE, exp2, true)
ALL_TYPES(ONE, expm1, false)
ALL_TYPES(ONE, lgamma, false)
ALL_TYPES(ONE, log, false)
ALL_TYPES(ONE, log10, false)
ALL_TYPES(ONE, log1p, false)
ALL_TYPES(ONE, log2, false)
ALL_TYPES(ONE, sin, false)
ALL_TYPES(ONE, sinh, false)
ALL_TYPES(ONE, sqrt, false)
ALL_TYPES(ONE, tan, false)
ALL_TYPES(ONE, tgamma, true)
ALL_TYPES(TWO, atan2, x != 0)
ALL_TYPES(TWO, fdim, false)
ALL_TYPES(TWO, fmod, false)
ALL_TYPES(TWO, hypot, false)
ALL_TYPES(TWO, pow, x != 0)
ALL_TYPES(TWO, remainder, false)
ALL_TYPES(SCALE, ldexp, x != 0)
ALL_TYPES(SCALE, scalbn, x != 0)
ALL_TYPES(SCALE_LONG, scalbln, x != 0)
ONE(double, y0, false)
ONE(double, y1, false)
ONE(float, y0f, false)
ONE(float, y1f, false)
