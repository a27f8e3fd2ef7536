/* strtod for short decimal numbers, which are the common ones. Their digits and their power of ten are exact as
 * doubles, so one multiplication or division rounds correctly in every mode. musl's converts all others. */
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

#define DIGITS_MAX 19 /* that fit 64 bits */
#define EXACT_MAX  (1ull << 53)
#define POWER_MAX  22

double __musl_strtod(const char *text, char **end);

static const double powers[POWER_MAX + 1] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
                                             1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};

/* Appends them to *value, which may overflow. Returns how many there were. */
static long take_digits(const char **at, uint64_t *value)
{
    const char *first = *at;
    for (; **at >= '0' && **at <= '9'; ++*at)
        *value = *value * 10 + (uint64_t)(**at - '0');
    return *at - first;
}

static bool take_minus(const char **at)
{
    const bool minus = **at == '-';
    if (minus || **at == '+')
        (*at)++;
    return minus;
}

__attribute__((weak)) double strtod(const char *restrict text, char **restrict end)
{
    const char *at = text;
    uint64_t digits = 0, exponent = 0;
    const bool negative = take_minus(&at);
    long count = take_digits(&at, &digits), power = 0;
    if (*at == '.') {
        at++;
        power = -take_digits(&at, &digits);
        count -= power;
    }
    if (*at == 'e' || *at == 'E') {
        at++;
        const bool divides = take_minus(&at);
        const long length = take_digits(&at, &exponent);
        if (length < 1 || length > 3)
            return __musl_strtod(text, end);
        power += divides ? -(long)exponent : (long)exponent;
    }
    if (!count || count > DIGITS_MAX || digits > EXACT_MAX || labs(power) > POWER_MAX || *at == 'x' || *at == 'X')
        return __musl_strtod(text, end);
    if (end)
        *end = (char *)at;
    const volatile double exact =
        negative ? -(double)(int64_t)digits : (double)(int64_t)digits; /* signed before it is rounded */
    return power < 0 ? exact / powers[-power] : exact * powers[power];
}
