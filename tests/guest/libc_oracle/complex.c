/* The complex functions. Each part of a result is compared in units in its own last place. */
#include "oracle.h"

#include <complex.h>
#include <float.h>
#include <math.h>

#define ULPS 8 /* for the errors of both libraries */

static const struct function {
    const char *name;
    long double complex (*precise)(long double complex);
    double complex (*plain)(double complex); /* NULL: only the first is compared */
    float complex (*rough)(float complex);
} functions[] = {
    {"cacos", cacosl, cacos, cacosf},     {"cacosh", cacoshl, cacosh, cacoshf}, {"casin", casinl, casin, casinf},
    {"casinh", casinhl, casinh, casinhf}, {"catan", catanl, catan, catanf},     {"catanh", catanhl, catanh, catanhf},
    {"clog", clogl, clog, clogf},         {"csqrt", csqrtl, NULL, NULL},        {"cexp", cexpl, NULL, NULL},
    {"ccosh", ccoshl, NULL, NULL},        {"csinh", csinhl, NULL, NULL},        {"ctanh", ctanhl, NULL, NULL}};

/* The value as a multiple of its last place. `digits` and `least` are its type's MANT_DIG and MIN_EXP. */
static void compare(const char *call, long double value, int digits, int least, int ulps)
{
    const int64_t modulus = INT64_C(1) << 60;
    char text[160];
    int exponent;
    if (!isfinite(value) || value == 0) {
        result("%s %s %Lg", call, isnan(value) || !signbit(value) ? "+" : "-", fabsl(value));
        return;
    }
    (void)frexpl(value * 1.1L, &exponent); /* so that the neighbours of a power of 2 have one exponent */
    if (exponent < least)
        exponent = least;
    snprintf(text, sizeof text, "%s %s 2^%d", call, value < 0 ? "-" : "+", exponent);
    const long double units = ldexpl(fabsl(value), digits - exponent), first = floorl(units / modulus + 0.3L);
    snprintf(text + strlen(text), sizeof text - strlen(text), " %.0Lf", first);
    result_near(text, (int64_t)(units - first * modulus), ulps);
}

static void compare_parts(const char *call, long double complex value, int digits, int least, int ulps)
{
    compare(call, creall(value), digits, least, ulps);
    compare(call, cimagl(value), digits, least, ulps);
}

static double draw_part(void)
{
    const double value = draw_double();
    return below(8) ? value : ldexp(value, -(int)below(80));
}

void case_complex(void)
{
    char call[100];
    const struct function *f = &PICK(functions);
    double x = draw_part(), y = draw_part();
    if (!f->plain && f->precise != csqrtl) { /* within the range of exp, and finite */
        x = isinf(x) ? 1 : fmod(x, 5000);
        if (isinf(y))
            y = 1;
    }
    snprintf(call, sizeof call, "%s(%.17g, %.17g)", f->name, x, y);
    compare_parts(call, f->precise(CMPLXL(x, y)), LDBL_MANT_DIG, LDBL_MIN_EXP, ULPS);
    if (!f->plain)
        return;
    compare_parts(call, f->plain(CMPLX(x, y)), DBL_MANT_DIG, DBL_MIN_EXP, ULPS);
    compare_parts(call, f->rough(CMPLXF(x, y)), FLT_MANT_DIG, FLT_MIN_EXP, ULPS);
}
