/* Numbers and text: printf, scanf, strtod, strtol, fnmatch and wide characters. */
#include "oracle.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <locale.h>
#include <math.h>
#include <wchar.h>
#include <wctype.h>

#pragma GCC diagnostic ignored "-Wformat-nonliteral"

/* "%", some of the flags, a width and a precision. */
static void draw_format(char *format, const char *flags)
{
    *format++ = '%';
    for (; *flags; flags++)
        if (below(4) == 0)
            *format++ = *flags;
    *format = 0;
    if (below(2))
        format += sprintf(format, "%u", 1 + below(30));
    if (below(2))
        sprintf(format, ".%u", below(below(8) ? 20 : 90));
}

static int print_integer(char *to, size_t room, char *format)
{
    static const char *const narrow[] = {"", "h", "hh"}, *const wide[] = {"l", "ll", "j", "z", "t", "q"};
    static const char *const letters[] = {"d", "i", "u", "o", "x", "X"};
    const bool is_wide = below(2);
    const unsigned shift = below(64);
    const int64_t value = (int64_t)draw() >> shift;
    draw_format(format, "-+ #0");
    strcat(format, is_wide ? PICK(wide) : PICK(narrow));
    strcat(format, PICK(letters));
    if (is_wide)
        return snprintf(to, room, format, value);
    return snprintf(to, room, format, (int)value);
}

/* %a of a long double or a subnormal number starts with another digit, and glibc drops the zeros of %#g when rounding
 * carries into a new digit. */
static int print_real(char *to, size_t room, char *format)
{
    static const char *const letters[] = {"f", "F", "e", "E", "g", "G", "a", "A"};
    const char *letter = PICK(letters);
    const bool is_hexadecimal = strchr("aA", *letter), is_long = below(4) == 0 && !is_hexadecimal;
    double value = below(50) ? draw_double() : NAN;
    if (is_hexadecimal && fpclassify(value) == FP_SUBNORMAL)
        value = 0;
    draw_format(format, strchr("gG", *letter) ? "-+ 0" : "-+ #0");
    strcat(strcat(format, is_long ? "L" : ""), letter);
    if (is_long)
        return snprintf(to, room, format, value / 3.0L);
    return snprintf(to, room, format, value);
}

static int print_other(char *to, size_t room, char *format)
{
    static const char *const words[] = {"", "a", "some words", "more than thirty characters of plain text"};
    const char *word = PICK(words);
    const int number = (int)below(40) - 20;
    draw_format(format, "-");
    switch (below(6)) {
    case 0:
        return snprintf(to, room, strcat(format, "ls"), L"wide");
    case 1:
        return snprintf(to, room, strcpy(format, "%*.*s|%%|%-3c"), number, number / 2, word, 'x');
    case 2:
        return snprintf(to, room, strcpy(format, "%p %20p"), (void *)(intptr_t)(number & 3), (void *)0xabc);
    case 3:
        return snprintf(to, room, strcpy(format, "%11$s %10$*1$d %9$d%8$d%7$d%6$d%5$d%4$d%3$d%2$d"), number, 2, 3, 4, 5,
                        6, 7, 8, 9, 10, word);
    default:
        return snprintf(to, room, strcat(format, "s"), word);
    }
}

void case_printf(void)
{
    char format[80], text[600] = "";
    const size_t room = below(5) ? sizeof text : below(12);
    const unsigned kind = below(5);
    int length;
    if (kind < 2)
        length = print_real(text, room, format);
    else if (kind < 4)
        length = print_integer(text, room, format);
    else
        length = print_other(text, room, format);
    result("printf %s [%s] %d", format, text, length);
}

static uint64_t bits_of(double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    return isnan(value) ? 1 : bits;
}

/* Fields are whole numbers or words: glibc also accepts the "1e" of "1ex", which C forbids. */
void case_scanf(void)
{
    static const char *const fields[] = {"12 ",   "-7 ", "017 ", "3.25 ", "1e3 ",  "word ",
                                         "zz,y ", "  ",  "\n",   "+5, ",  "99999 "};
    static const char *const formats[] = {"%d %lf %15s%n", "%i%lg %15[a-z]%n", "%x %le %15[^,]%n",
                                          "%2d%lf%3c%n",   "%*s %o %lf %2s%n", "%u,%lf %15s%n"};
    char input[100] = "", word[16] = "";
    int number = -1, used = -1;
    double real = -1;
    draw_text(input, fields, COUNT(fields), 5);
    strcat(input, "the end");
    const char *format = PICK(formats);
    const int count = sscanf(input, format, &number, &real, word, &used);
    result("scanf %s [%s] %d: %d %" PRIx64 " [%s] %d", format, input, count, number, bits_of(real), word, used);
}

static void draw_real_text(char *text)
{
    static const char *const pieces[] = {"0",    "1", "5",   "9",  "17",  "000",      "4999999999999999999",
                                         ".",    ".", "e",   "e-", "E+",  "0x",       "p",
                                         "p-",   "f", "-",   " ",  "inf", "INFINITY", "nan",
                                         "nan(", ")", "308", "324"};
    double value = draw_double();
    const int digits = (int)below(25);
    switch (below(6)) {
    case 0:
        sprintf(text, "%.*e", digits, value);
        break;
    case 3: /* short ones, up to and beyond the limits of strtod's fast path */
    case 4:
        text += sprintf(text, "%d.", (int)below(2000) - 1000);
        for (unsigned left = below(18); left; left--)
            *text++ = (char)('0' + below(10));
        if (below(2))
            sprintf(text, "e%d", (int)below(60) - 25);
        break;
    case 1: /* halfway between two doubles; musl rounds down next to half of the smallest one */
        if (fabs(value) == 0x1p-1074)
            value = 1;
        sprintf(text, "%.*Le", 20 + 4 * digits, ((long double)value + nextafter(value, 0)) / 2);
        break;
    case 2: /* next to halfway between two floats */
        sprintf(text, "%.*Le", 15 + digits, ((long double)(float)value + nextafterf((float)value, 0)) / 2);
        break;
    default:
        draw_text(text, pieces, COUNT(pieces), 6);
    }
}

/* C leaves open whether a subnormal result sets ERANGE. */
void case_strtod(void)
{
    char text[200] = "", *end;
    uint64_t mantissa;
    draw_real_text(text);
    errno = 0;
    const double value = strtod(text, &end);
    const char *error;
    if (fabs(value) > 0 && fabs(value) <= 0x1p-1022)
        error = "-";
    else
        error = error_name();
    const long double wide = strtold(text, NULL);
    memcpy(&mantissa, &wide, sizeof mantissa);
    result("strtod [%s] %" PRIx64 " %td %s, float %" PRIx64 ", long %" PRIx64, text, bits_of(value), end - text, error,
           bits_of(strtof(text, NULL)), isnan(wide) ? 0 : mantissa);
}

void case_strtol(void)
{
    static const char *const pieces[] = {"0",
                                         "1",
                                         "7",
                                         "9",
                                         "z",
                                         "F",
                                         "0x",
                                         "0X",
                                         "-",
                                         "+",
                                         " ",
                                         "\t",
                                         "922337203685477580",
                                         "1844674407370955161",
                                         "8",
                                         "6",
                                         "ffffffff"};
    static const int bases[] = {0, 0, 10, 10, 16, 8, 2, 36};
    char text[120] = "", *end;
    wchar_t wide[120], *wide_end;
    draw_text(text, pieces, COUNT(pieces), 4);
    const int base = PICK(bases);
    errno = 0;
    const long value = strtol(text, &end, base);
    result("strtol [%s] %d: %ld %td %s", text, base, value, end - text, error_name());
    mbstowcs(wide, text, COUNT(wide));
    errno = 0;
    const unsigned long long magnitude = wcstoull(wide, &wide_end, base);
    result("wcstoull: %llu %td %s", magnitude, wide_end - wide, error_name());
}

void case_fnmatch(void)
{
    static const char *const patterns[] = {
        "*",    "*",    "?",     "a",     "b",    "A",    ".",           "/",
        "[ab]", "[!a]", "[^.]",  "[a-c]", "[]a]", "[a-]", "[[:upper:]]", "[[:punct:]b]",
        "\\*",  "\\a",  "[\\]]", "-"};
    static const char *const names[] = {"a", "a", "b", "A", ".", "/", "*", "]", "-", "\\"};
    static const int flags[] = {FNM_PATHNAME, FNM_PERIOD, FNM_NOESCAPE, FNM_CASEFOLD, FNM_LEADING_DIR};
    char pattern[80] = "", name[8] = "";
    int chosen = 0;
    const unsigned which = below(32);
    draw_text(pattern, patterns, COUNT(patterns), 3);
    draw_text(name, names, COUNT(names), 3);
    for (size_t i = 0; i < COUNT(flags); i++)
        chosen |= which >> i & 1 ? flags[i] : 0;
    if (strstr(pattern, "upper")) /* glibc folds no case for a class */
        chosen &= ~FNM_CASEFOLD;
    result("fnmatch %s %s %u: %d", pattern, name, which, fnmatch(pattern, name, chosen) == 0);
}

/* The systems have different versions of Unicode, so the characters are old ones. */
void case_wide(void)
{
    static const char *const pieces[] = {"a",
                                         "Z",
                                         "7",
                                         " ",
                                         "\xc3\xa9",
                                         "\xc3\x84",
                                         "\xd0\x96",
                                         "\xce\xb1",
                                         "\xe4\xb8\x80",
                                         "\xe2\x82\xac",
                                         "\xf0\x9f\x98\x80",
                                         "\x80",
                                         "\xc0\x80",
                                         "\xed\xa0\x80",
                                         "\xe2\x82.",
                                         "\xff"};
    char text[40] = "", back[100] = "";
    wchar_t wide[40] = {0}, printed[60] = {0};
    draw_text(text, pieces, below(3) ? 11 : COUNT(pieces), 4);
    setlocale(LC_CTYPE, "C.UTF-8");
    const long count = (long)mbstowcs(wide, text, COUNT(wide));
    if (count < 0)
        wcscpy(wide, L"?");
    const int length =
        swprintf(printed, COUNT(printed), L"%-6ls|%lc%lc|%5.1f", wide, towupper(wide[0]), towlower(wide[0]), 2.25);
    wcstombs(back, printed, sizeof back);
    result("wide [%s] %ld: [%s] %d, width %d, classes %d%d%d%d", text, count, back, length, wcswidth(wide, COUNT(wide)),
           !!iswalpha(wide[0]), !!iswupper(wide[0]), !!iswspace(wide[0]), !!iswblank(wide[0]));
    setlocale(LC_CTYPE, "C");
}
