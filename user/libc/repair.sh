#!/bin/bash
# Copies a source file of newlib and repairs the copy, for user/libc/rules.mk to compile. Usage: repair.sh LIBC_SOURCE COPY
set -eu
. "$(dirname "$0")/../../tools/build/edit_source.sh"
file=$2

case $(basename "$file" .c) in
strerror) # today's wording
    cp "$1/string/strerror.c" "$file"
    replace "$file" 'Not owner' 'Operation not permitted'
    replace "$file" 'Bad file number' 'Bad file descriptor'
    replace "$file" 'No more processes' 'Resource temporarily unavailable'
    replace "$file" 'Not enough space' 'Cannot allocate memory'
    replace "$file" 'File descriptor value too large' 'Too many open files'
    replace "$file" 'error = "";' 'error = errnum == EDQUOT ? "Disk quota exceeded" : errnum == ESTALE ? "Stale file handle" :
        "Unknown error";'
    ;;
strsignal)
    cp "$1/string/strsignal.c" "$file"
    replace "$file" 'IOT trap' 'Aborted'
    ;;
mallocr) # blocks of 2 GiB and more; newlib 4 has the code in _mallocr.c
    cp "$1/stdlib/_mallocr.c" "$file" 2>/dev/null || cp "$1/stdlib/mallocr.c" "$file"
    replace "$file" 'nb > INT_MAX' 'nb > (1ul << 46)'
    ;;
*) echo "repair.sh: no repair is known for $file" >&2; exit 1 ;;
esac
