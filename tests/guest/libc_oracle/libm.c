/* The mathematical functions. Results are compared in units in the last place, and errno unless the result is tiny. */
#include "oracle.h"

#include <fenv.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>

#define ONE(name, ulps) {#name, ulps, .one = name, .one_float = name##f, .one_long = name##l}
#define TWO(name, ulps) {#name, ulps, .two = name, .two_float = name##f, .two_long = name##l}

/* 0: the result is exact, or rounded once. */
static const struct function {
    const char *name;
    int ulps;
    double (*one)(double), (*two)(double, double);
    float (*one_float)(float), (*two_float)(float, float);
    long double (*one_long)(long double), (*two_long)(long double, long double);
} functions[] = {ONE(acos, 1), ONE(acosh, 2),   ONE(asin, 1),  ONE(asinh, 2),    ONE(atan, 1),     ONE(atanh, 2),
                 ONE(cbrt, 3), ONE(ceil, 0),    ONE(cos, 1),   ONE(cosh, 2),     ONE(erf, 1),      ONE(erfc, 4),
                 ONE(exp, 1),  ONE(exp2, 1),    ONE(exp10, 2), ONE(expm1, 1),    ONE(floor, 0),    ONE(lgamma, 4),
                 ONE(log, 1),  ONE(log10, 2),   ONE(log1p, 1), ONE(log2, 1),     ONE(logb, 0),     ONE(nearbyint, 0),
                 ONE(rint, 0), ONE(round, 0),   ONE(sin, 1),   ONE(sinh, 2),     ONE(sqrt, 0),     ONE(tan, 1),
                 ONE(tanh, 2), ONE(tgamma, 10), ONE(trunc, 0), TWO(atan2, 1),    TWO(copysign, 0), TWO(fdim, 0),
                 TWO(fmod, 0), TWO(hypot, 1),   TWO(pow, 1),   TWO(remainder, 0)};

/* Neighbouring numbers get neighbouring integers. */
static int64_t rank(double value)
{
    int64_t bits;
    memcpy(&bits, &value, sizeof bits);
    if (isnan(value))
        return INT64_MAX;
    return bits < 0 ? -1 - (bits & INT64_MAX) : bits;
}

static int64_t rank_float(float value)
{
    int32_t bits;
    memcpy(&bits, &value, sizeof bits);
    if (isnan(value))
        return INT64_MAX;
    return bits < 0 ? -1 - (bits & INT32_MAX) : bits;
}

static void exact_functions(double x, double y, double z)
{
    static const int directions[] = {FE_TONEAREST, FE_UPWARD, FE_DOWNWARD, FE_TOWARDZERO};
    static double (*volatile fused)(double, double, double) = fma, (*volatile to_integer)(double) = rint;
    int exponent = (int)below(2200) - 1100;
    const double scaled = ldexp(x, exponent), fraction = frexp(x, &exponent);
    fesetround(PICK(directions));
    const double sum = fused(x, y, z), integer = to_integer(x);
    fesetenv(FE_DFL_ENV);
    result("exact %" PRId64 " %" PRId64 " %" PRId64 ": %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64,
           rank(x), rank(y), rank(z), rank(sum), rank(integer), rank(scaled), rank(fraction), rank(nextafter(x, y)));
}

void case_libm(void)
{
    char call[100];
    const struct function *f = &PICK(functions);
    double x = draw_double();
    const double y = draw_double(), z = draw_double();
    if (f->one == lgamma)
        x = fabs(x); /* near its negative zeros musl's has only absolute accuracy */
    errno = 0;
    const double value = f->one ? f->one(x) : f->two(x, y);
    const char *error;
    if (fabs(value) > 0 && fabs(value) <= DBL_MIN)
        error = "-";
    else
        error = error_name();
    snprintf(call, sizeof call, "%s(%.17g, %.17g) %s", f->name, x, f->one ? 0 : y, error);
    result_near(call, rank(value), f->ulps);
    *strrchr(call, ' ') = 0;
    result_near(strcat(call, " float"), rank_float(f->one ? f->one_float((float)x) : f->two_float((float)x, (float)y)),
                f->ulps ? f->ulps + 1 : 0);
    result_near(strcat(call, ", long"), rank((double)(f->one ? f->one_long(x) : f->two_long(x, y))), f->ulps != 0);
    exact_functions(x, y, z);
}
