/* newlib's reentrant variants, which programs of earlier SDKs may call: _NAME_r is NAME with a struct _reent before its
 * arguments. That structure receives errno; all other state is the process's. user/libc/reentrant.c defines them.
 *
 * An entry is CALL(result, NAME, number of parameters, their types). FORMAT stands for NAME and vNAME, and lists the
 * parameters up to the format. */
#pragma once

struct _reent;

#define __DECLARE_CALL_R(result, name, count, ...) result _##name##_r(struct _reent *, ##__VA_ARGS__);
#define __DECLARE_FORMAT_R(result, name, count, ...)                                                                   \
    result _##name##_r(struct _reent *, __VA_ARGS__, ...);                                                             \
    result _v##name##_r(struct _reent *, __VA_ARGS__, __builtin_va_list);

/* clang-format off */
#define __STDIO_R(CALL, FORMAT) \
    CALL(int, fclose, 1, FILE *) \
    CALL(int, fcloseall, 0) \
    CALL(FILE *, fdopen, 2, int, const char *) \
    CALL(int, fflush, 1, FILE *) \
    CALL(int, fgetc, 1, FILE *) \
    CALL(int, fgetc_unlocked, 1, FILE *) \
    CALL(int, fgetpos, 2, FILE *, fpos_t *) \
    CALL(char *, fgets, 3, char *, int, FILE *) \
    CALL(char *, fgets_unlocked, 3, char *, int, FILE *) \
    CALL(FILE *, fmemopen, 3, void *, size_t, const char *) \
    CALL(FILE *, fopen, 2, const char *, const char *) \
    CALL(int, fpurge, 1, FILE *) \
    CALL(int, fputc, 2, int, FILE *) \
    CALL(int, fputc_unlocked, 2, int, FILE *) \
    CALL(int, fputs, 2, const char *, FILE *) \
    CALL(int, fputs_unlocked, 2, const char *, FILE *) \
    CALL(size_t, fread, 4, void *, size_t, size_t, FILE *) \
    CALL(size_t, fread_unlocked, 4, void *, size_t, size_t, FILE *) \
    CALL(FILE *, freopen, 3, const char *, const char *, FILE *) \
    CALL(int, fseek, 3, FILE *, long, int) \
    CALL(int, fseeko, 3, FILE *, _off_t, int) \
    CALL(int, fsetpos, 2, FILE *, const fpos_t *) \
    CALL(long, ftell, 1, FILE *) \
    CALL(_off_t, ftello, 1, FILE *) \
    CALL(FILE *, funopen, 5, const void *, int (*)(void *, char *, int), int (*)(void *, const char *, int), \
         fpos_t (*)(void *, fpos_t, int), int (*)(void *)) \
    CALL(size_t, fwrite, 4, const void *, size_t, size_t, FILE *) \
    CALL(size_t, fwrite_unlocked, 4, const void *, size_t, size_t, FILE *) \
    CALL(int, getc, 1, FILE *) \
    CALL(int, getc_unlocked, 1, FILE *) \
    CALL(int, getchar, 0) \
    CALL(int, getchar_unlocked, 0) \
    CALL(char *, gets, 1, char *) \
    CALL(FILE *, open_memstream, 2, char **, size_t *) \
    CALL(void, perror, 1, const char *) \
    CALL(int, putc, 2, int, FILE *) \
    CALL(int, putc_unlocked, 2, int, FILE *) \
    CALL(int, putchar, 1, int) \
    CALL(int, putchar_unlocked, 1, int) \
    CALL(int, puts, 1, const char *) \
    CALL(int, remove, 1, const char *) \
    CALL(void, rewind, 1, FILE *) \
    CALL(char *, tempnam, 2, const char *, const char *) \
    CALL(FILE *, tmpfile, 0) \
    CALL(char *, tmpnam, 1, char *) \
    CALL(int, ungetc, 2, int, FILE *) \
    FORMAT(int, asiprintf, 2, char **, const char *) \
    FORMAT(char *, asniprintf, 3, char *, size_t *, const char *) \
    FORMAT(char *, asnprintf, 3, char *, size_t *, const char *) \
    FORMAT(int, asprintf, 2, char **, const char *) \
    FORMAT(int, diprintf, 2, int, const char *) \
    FORMAT(int, dprintf, 2, int, const char *) \
    FORMAT(int, fiprintf, 2, FILE *, const char *) \
    FORMAT(int, fiscanf, 2, FILE *, const char *) \
    FORMAT(int, fprintf, 2, FILE *, const char *) \
    FORMAT(int, fscanf, 2, FILE *, const char *) \
    FORMAT(int, iprintf, 1, const char *) \
    FORMAT(int, iscanf, 1, const char *) \
    FORMAT(int, printf, 1, const char *) \
    FORMAT(int, scanf, 1, const char *) \
    FORMAT(int, siprintf, 2, char *, const char *) \
    FORMAT(int, siscanf, 2, const char *, const char *) \
    FORMAT(int, sniprintf, 3, char *, size_t, const char *) \
    FORMAT(int, snprintf, 3, char *, size_t, const char *) \
    FORMAT(int, sprintf, 2, char *, const char *) \
    FORMAT(int, sscanf, 2, const char *, const char *)

#define __GNU_STDIO_R(CALL) CALL(FILE *, fopencookie, 3, void *, const char *, cookie_io_functions_t)

#define __WCHAR_R(CALL, FORMAT) \
    CALL(wint_t, fgetwc, 1, __FILE *) \
    CALL(wint_t, fgetwc_unlocked, 1, __FILE *) \
    CALL(wchar_t *, fgetws, 3, wchar_t *, int, __FILE *) \
    CALL(wchar_t *, fgetws_unlocked, 3, wchar_t *, int, __FILE *) \
    CALL(wint_t, fputwc, 2, wchar_t, __FILE *) \
    CALL(wint_t, fputwc_unlocked, 2, wchar_t, __FILE *) \
    CALL(int, fputws, 2, const wchar_t *, __FILE *) \
    CALL(int, fputws_unlocked, 2, const wchar_t *, __FILE *) \
    CALL(int, fwide, 2, __FILE *, int) \
    CALL(wint_t, getwc, 1, __FILE *) \
    CALL(wint_t, getwc_unlocked, 1, __FILE *) \
    CALL(wint_t, getwchar, 0) \
    CALL(wint_t, getwchar_unlocked, 0) \
    CALL(__FILE *, open_wmemstream, 2, wchar_t **, size_t *) \
    CALL(wint_t, putwc, 2, wchar_t, __FILE *) \
    CALL(wint_t, putwc_unlocked, 2, wchar_t, __FILE *) \
    CALL(wint_t, putwchar, 1, wchar_t) \
    CALL(wint_t, putwchar_unlocked, 1, wchar_t) \
    CALL(wint_t, ungetwc, 2, wint_t, __FILE *) \
    FORMAT(int, fwprintf, 2, __FILE *, const wchar_t *) \
    FORMAT(int, fwscanf, 2, __FILE *, const wchar_t *) \
    FORMAT(int, swprintf, 3, wchar_t *, size_t, const wchar_t *) \
    FORMAT(int, swscanf, 2, const wchar_t *, const wchar_t *) \
    FORMAT(int, wprintf, 1, const wchar_t *) \
    FORMAT(int, wscanf, 1, const wchar_t *)

#define __STDLIB_R(CALL) \
    CALL(double, drand48, 0) \
    CALL(double, erand48, 1, unsigned short *) \
    CALL(long, jrand48, 1, unsigned short *) \
    CALL(void, lcong48, 1, unsigned short *) \
    CALL(long, lrand48, 0) \
    CALL(long, mrand48, 0) \
    CALL(long, nrand48, 1, unsigned short *) \
    CALL(unsigned short *, seed48, 1, unsigned short *) \
    CALL(void, srand48, 1, long) \
    CALL(char *, mkdtemp, 1, char *) \
    CALL(int, mkostemp, 2, char *, int) \
    CALL(int, mkostemps, 3, char *, int, int) \
    CALL(int, mkstemp, 1, char *) \
    CALL(int, mkstemps, 2, char *, int) \
    CALL(char *, mktemp, 1, char *) \
    CALL(int, putenv, 1, char *) \
    CALL(int, setenv, 3, const char *, const char *, int) \
    CALL(int, unsetenv, 1, const char *) \
    CALL(int, system, 1, const char *)

#define __SIGNAL_R(CALL) \
    CALL(int, raise, 1, int) \
    CALL(_sig_func_ptr, signal, 2, int, _sig_func_ptr)

#define __TIME_R(CALL) CALL(void, tzset, 0)
/* clang-format on */
