/* The digits of a floating-point number, for printf. newlib's converter for long double is slow and stops after 42
 * digits, so it gets only the values that are not also a double. */
#include <stdlib.h>

char *_ldtoa_r(struct _reent *thread, long double value, int mode, int digits, int *point, int *sign, char **end);
char *libc_decimal_digits(struct _reent *thread, long double value, int mode, int digits, int *point, int *sign,
                          char **end);

char *libc_decimal_digits(struct _reent *thread, long double value, int mode, int digits, int *point, int *sign,
                          char **end)
{
    if (value == (double)value)
        return _dtoa_r(thread, (double)value, mode, digits, point, sign, end);
    return _ldtoa_r(thread, value, mode, digits, point, sign, end);
}
