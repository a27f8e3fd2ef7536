/* Included before musl's sources, in place of its internal headers. They are compiled with Shoal's public headers,
 * so that types and constants are those that programs see. */
#pragma once

#include "stream.h"

#include <errno.h>
#include <limits.h>
#include <locale.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alias.h"
#include "encoding.h"

static const struct {
    char threaded, secure;
} libc = {.threaded = 1};

void library_state_lock(void);
void library_state_unlock(void);
#define LOCK(word)   library_state_lock()
#define UNLOCK(word) library_state_unlock()

void *libc_malloc(size_t bytes);
void libc_free(void *block);
static inline void *__libc_calloc(size_t count, size_t size)
{
    void *block = libc_malloc(count * size);
    return block ? memset(block, 0, count * size) : NULL;
}
#define __libc_malloc libc_malloc

#define CURRENT_LOCALE __locale_override
#define CURRENT_UTF8   (__locale_override ? __locale_override == UTF8_LOCALE : __locale_mb_cur_max() >= 4)
#undef MB_CUR_MAX
#define MB_CUR_MAX (CURRENT_UTF8 ? 4 : 1)

#define __nl_langinfo_l(item, locale) nl_langinfo(item)
#define LCTRANS_CUR(text)             (text)
#define __lctrans_cur(text)           (text)
#define CHARCLASS_NAME_MAX            14

#define __environ   environ
#define __optreset  optreset
#define __strchrnul strchrnul
#define __timezone  _timezone
#define __daylight  _daylight
#define __tzname    _tzname
#define __tm_gmtoff tm_gmtoff
#define __tm_zone   tm_zone

/* Their declarations in musl's own public headers. */
struct tm;
struct tm *__gmtime_r(const time_t *restrict, struct tm *restrict);
struct tm *__localtime_r(const time_t *restrict, struct tm *restrict);
char *__asctime_r(const struct tm *, char *);
size_t __strftime_l(char *restrict, size_t, const char *restrict, const struct tm *restrict, locale_t);
const unsigned char *__map_file(const char *path, size_t *bytes_out);
#define __munmap(at, bytes) libc_free(at)
