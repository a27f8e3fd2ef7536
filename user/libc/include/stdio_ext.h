/* The state of a stream, for programs that would otherwise look into a FILE. */
#pragma once

#include <stdio.h>

#define FSETLOCKING_QUERY    0
#define FSETLOCKING_INTERNAL 1
#define FSETLOCKING_BYCALLER 2

size_t __fbufsize(FILE *stream);
size_t __fpending(FILE *stream);
size_t __freadahead(FILE *stream);
const char *__freadptr(FILE *stream, size_t *bytes);
void __freadptrinc(FILE *stream, size_t bytes);
int __flbf(FILE *stream);
int __freadable(FILE *stream);
int __freading(FILE *stream);
int __fwritable(FILE *stream);
int __fwriting(FILE *stream);
int __fpurge(FILE *stream);
int __fsetlocking(FILE *stream, int type);
void __fseterr(FILE *stream);
void _flushlbf(void);
