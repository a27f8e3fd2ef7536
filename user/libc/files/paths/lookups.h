/* The program's side of abi/lookups.h. */
#pragma once

#include <abi/lookups.h>

#include "route.h"

/* A thread's grant for a table. All zero is none. */
struct table_grant {
    uint64_t ticket, buckets;
};

/* Signals are held. E_BAD_HANDLE: the grant has ended. E_NOT_FOUND: the table lacks the path. */
err_t libc_table_find(struct table_grant table, const char *path, size_t length, struct lookup_entry *entry_out);

/* Blocks. names.attributes for an absolute path in /data or /net. E_NOT_SUPPORTED: that message must be sent. */
err_t libc_shared_attributes(handle_t server, const struct start *s, struct file_attributes *attributes_out);
/* The process has another role now, and so other tables. */
void libc_tables_forget(void);
