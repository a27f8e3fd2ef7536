# Changes to the newlib sources that user/libc/rules.mk compiles again.

# strerror, strsignal and the default time zone: today's wording.
s/Not owner/Operation not permitted/
s/Bad file number/Bad file descriptor/
s/No more processes/Resource temporarily unavailable/
s/Not enough space/Cannot allocate memory/
s/File descriptor value too large/Too many open files/
s/IOT trap/Aborted/
s/"GMT"/"UTC"/g

# strtol and its relatives: "0x" is a prefix only before a digit, and an invalid base is an error.
s/(\*s == 'x' || \*s == 'X'))/(*s == 'x' || *s == 'X') \&\& isxdigit((unsigned char)s[1]))/
s/neg = 0, any, cutlim;/& if (base < 0 || base == 1 || base > 36) { errno = EINVAL; return 0; }/

# setenv: an empty name is an error.
s/if (strchr(name, '='))/if (!name || !*name || strchr(name, '='))/

# The digits of a long double: the converter that newlib 4 prefers takes values beyond a double's range for infinite.
s/^#ifndef _USE_GDTOA/#if 1/
