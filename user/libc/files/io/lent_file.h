/* A *lent file* is open for reading in /data or /net, and its server gives timed grants for it (direct_read.lend).
 * While a grant lasts, reads and fstat need no message. All these functions block. */
#pragma once

#include <abi/file.h>

struct open_file;

#define LOAN_REFUSAL_PAUSE 64

/* The attributes hold as long as the ticket does. Both change together, under libc_lock. */
struct file_loan {
    bool is_offered; /* by its server, in general */
    int32_t pause;   /* uses until the next request, after a refusal */
    uint64_t ticket;
    struct file_attributes attributes;
};

/* These two are false if the server must be asked. */
bool lent_file_read(struct open_file *file, uint64_t offset, char *to, size_t bytes, uint32_t *count_out);
bool lent_file_attributes(struct open_file *file, struct file_attributes *attributes_out);
/* Asks for a grant, unless the server has refused one lately. */
bool lent_file_ask(struct open_file *file, uint64_t *position_out);
