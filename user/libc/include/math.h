/* newlib's, with the exact long double functions. */
#pragma once
#include_next <math.h>
long double fabsl(long double);
long double ceill(long double);
long double floorl(long double);
long double truncl(long double);
long double roundl(long double);
long double copysignl(long double, long double);
long double fmodl(long double, long double);
long double modfl(long double, long double *);
long double frexpl(long double, int *);
long double ldexpl(long double, int);
long double scalbnl(long double, int);
long long llroundl(long double);
