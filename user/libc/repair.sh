#!/bin/bash
# Copies a source file of newlib and repairs the copy, for user/libc/rules.mk to compile. Usage: repair.sh SOURCE COPY
set -eu
. "$(dirname "$0")/../../tools/build/edit_source.sh"
file=$2
cp "$1" "$file"

# "0x" is a prefix only before a digit.
repair_prefix() {
    replace "$file" "(*s == 'x' || *s == 'X'))" "(*s == 'x' || *s == 'X') && isxdigit((unsigned char)s[1]))"
}

case $(basename "$1" .c) in
strerror) # today's wording
    replace "$file" 'Not owner' 'Operation not permitted'
    replace "$file" 'Bad file number' 'Bad file descriptor'
    replace "$file" 'No more processes' 'Resource temporarily unavailable'
    replace "$file" 'Not enough space' 'Cannot allocate memory'
    replace "$file" 'File descriptor value too large' 'Too many open files'
    ;;
strsignal) replace "$file" 'IOT trap' 'Aborted' ;;
tzset_r | tzvars) replace "$file" '"GMT"' '"UTC"' ;;
strtoimax) repair_prefix ;;
strtol | strtoul | strtoll | strtoull | strtoumax) # and an invalid base is an error
    repair_prefix
    replace "$file" 'neg = 0, any, cutlim;' \
        'neg = 0, any, cutlim; if (base < 0 || base == 1 || base > 36) { errno = EINVAL; return 0; }'
    ;;
setenv_r) replace "$file" "if (strchr(name, '='))" "if (!name || !*name || strchr(name, '='))" ;;
ldtoa) # newlib 4 prefers a converter that takes values beyond a double's range for infinite; newlib 3 lacks it
    [ ! -e "$(dirname "$1")/gdtoa-ldtoa.c" ] || replace "$file" '#ifndef _USE_GDTOA' '#if 1'
    ;;
vfprintf) # it takes the address of a va_list parameter, which on x86-64 is already a pointer to the list
    replace "$file" 'fmt_anchor, &ap,' 'fmt_anchor, (va_list *)ap,'
    ;;
fopen) # "a+" reads from the start, as with glibc and musl
    replace "$file" 'if (fp->_flags & __SAPP)' 'if ((fp->_flags & (__SAPP | __SRW)) == __SAPP)'
    ;;
flags) ;; # only compiled with other flags
*) echo "repair.sh: no repair is known for $1" >&2; exit 1 ;;
esac
