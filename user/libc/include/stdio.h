/* Streams. Replaces newlib's header, whose macros look into a FILE: the streams are musl's. */
#ifndef _STDIO_H_
#define _STDIO_H_

#include <_ansi.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/cdefs.h>
#include <sys/reent.h>
#include <sys/types.h>

#ifndef __FILE_defined
#define __FILE_defined
typedef __FILE FILE;
#endif
typedef _fpos_t fpos_t;

#define _IOFBF 0
#define _IOLBF 1
#define _IONBF 2

#define SEEK_SET 0
#define SEEK_CUR 1
#define SEEK_END 2

#define EOF          (-1)
#define BUFSIZ       1024
#define FOPEN_MAX    20
#define FILENAME_MAX 1024
#define L_tmpnam     FILENAME_MAX
#define L_ctermid    16
#define L_cuserid    9
#define P_tmpdir     "/tmp"
#define TMP_MAX      10000

extern FILE *stdin, *stdout, *stderr;
#define stdin  stdin
#define stdout stdout
#define stderr stderr

FILE *fopen(const char *__restrict, const char *__restrict);
FILE *freopen(const char *__restrict, const char *__restrict, FILE *__restrict);
FILE *tmpfile(void);
char *tmpnam(char *);
int fclose(FILE *);
int fflush(FILE *);
int remove(const char *);
int rename(const char *, const char *);
void setbuf(FILE *__restrict, char *__restrict);
int setvbuf(FILE *__restrict, char *__restrict, int, size_t);

int printf(const char *__restrict, ...) __printflike(1, 2);
int fprintf(FILE *__restrict, const char *__restrict, ...) __printflike(2, 3);
int sprintf(char *__restrict, const char *__restrict, ...) __printflike(2, 3);
int snprintf(char *__restrict, size_t, const char *__restrict, ...) __printflike(3, 4);
int vprintf(const char *__restrict, va_list) __printflike(1, 0);
int vfprintf(FILE *__restrict, const char *__restrict, va_list) __printflike(2, 0);
int vsprintf(char *__restrict, const char *__restrict, va_list) __printflike(2, 0);
int vsnprintf(char *__restrict, size_t, const char *__restrict, va_list) __printflike(3, 0);
int scanf(const char *__restrict, ...) __scanflike(1, 2);
int fscanf(FILE *__restrict, const char *__restrict, ...) __scanflike(2, 3);
int sscanf(const char *__restrict, const char *__restrict, ...) __scanflike(2, 3);
int vscanf(const char *__restrict, va_list) __scanflike(1, 0);
int vfscanf(FILE *__restrict, const char *__restrict, va_list) __scanflike(2, 0);
int vsscanf(const char *__restrict, const char *__restrict, va_list) __scanflike(2, 0);

int fgetc(FILE *);
int getc(FILE *);
int getchar(void);
int ungetc(int, FILE *);
char *fgets(char *__restrict, int, FILE *__restrict);
char *gets(char *);
size_t fread(void *__restrict, size_t, size_t, FILE *__restrict);
ssize_t getline(char **__restrict, size_t *__restrict, FILE *__restrict);
ssize_t getdelim(char **__restrict, size_t *__restrict, int, FILE *__restrict);
int fputc(int, FILE *);
int putc(int, FILE *);
int putchar(int);
int fputs(const char *__restrict, FILE *__restrict);
int puts(const char *);
size_t fwrite(const void *__restrict, size_t, size_t, FILE *__restrict);

int fseek(FILE *, long, int);
long ftell(FILE *);
void rewind(FILE *);
int fgetpos(FILE *__restrict, fpos_t *__restrict);
int fsetpos(FILE *, const fpos_t *);

void clearerr(FILE *);
int feof(FILE *);
int ferror(FILE *);
void perror(const char *);

#if __POSIX_VISIBLE
FILE *fdopen(int, const char *);
int fileno(FILE *);
char *ctermid(char *);
FILE *popen(const char *, const char *);
int pclose(FILE *);
void flockfile(FILE *);
int ftrylockfile(FILE *);
void funlockfile(FILE *);
int getc_unlocked(FILE *);
int getchar_unlocked(void);
int putc_unlocked(int, FILE *);
int putchar_unlocked(int);
#endif

#if __POSIX_VISIBLE || __LARGEFILE_VISIBLE
int fseeko(FILE *, off_t, int);
off_t ftello(FILE *);
#endif

#if __POSIX_VISIBLE >= 200809 || __MISC_VISIBLE
int dprintf(int, const char *__restrict, ...) __printflike(2, 3);
int vdprintf(int, const char *__restrict, va_list) __printflike(2, 0);
FILE *fmemopen(void *__restrict, size_t, const char *__restrict);
FILE *open_memstream(char **, size_t *);
#endif

#if __ATFILE_VISIBLE || __MISC_VISIBLE
int renameat(int, const char *, int, const char *);
#endif

#if __MISC_VISIBLE || __POSIX_VISIBLE
char *tempnam(const char *, const char *);
#endif

#if __MISC_VISIBLE || __XSI_VISIBLE
int getw(FILE *);
int putw(int, FILE *);
#endif

#if __MISC_VISIBLE
void setbuffer(FILE *, char *, int);
int setlinebuf(FILE *);
int fpurge(FILE *);
void clearerr_unlocked(FILE *);
int feof_unlocked(FILE *);
int ferror_unlocked(FILE *);
int fileno_unlocked(FILE *);
int fflush_unlocked(FILE *);
int fgetc_unlocked(FILE *);
int fputc_unlocked(int, FILE *);
size_t fread_unlocked(void *__restrict, size_t, size_t, FILE *__restrict);
size_t fwrite_unlocked(const void *__restrict, size_t, size_t, FILE *__restrict);
#endif

#if __GNU_VISIBLE
int asprintf(char **__restrict, const char *__restrict, ...) __printflike(2, 3);
int vasprintf(char **, const char *, va_list) __printflike(2, 0);
char *fgets_unlocked(char *__restrict, int, FILE *__restrict);
int fputs_unlocked(const char *__restrict, FILE *__restrict);
int fcloseall(void);

typedef ssize_t cookie_read_function_t(void *, char *, size_t);
typedef ssize_t cookie_write_function_t(void *, const char *, size_t);
typedef int cookie_seek_function_t(void *, off_t *, int);
typedef int cookie_close_function_t(void *);
typedef struct {
    cookie_read_function_t *read;
    cookie_write_function_t *write;
    cookie_seek_function_t *seek;
    cookie_close_function_t *close;
} cookie_io_functions_t;
FILE *fopencookie(void *, const char *, cookie_io_functions_t);
#endif

#endif
