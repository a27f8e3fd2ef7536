/* Creating and removing accounts. */
#pragma once

#include <abi/roles.h>
#include <control/control.h>
#include <sys/types.h>

/* The ids that /data/home shows to be taken. Zero it; it is read once for any number of new accounts. */
struct taken_ids {
    bool is_read;
    uint8_t bits[OWNER_ACCOUNT_LAST / 8 + 1];
};

/* The user id of an account, which is created with its home if it does not exist. Blocks. */
err_t account_create(struct control *c, struct taken_ids *taken, const char *name, uint32_t *id_out);
/* The same, and an account that was removed is open again. */
err_t account_obtain(struct control *c, const char *name, uint32_t *id_out);
/* *id_out is 0 if the name has no account. E_CONFLICT: the account has another name now. Blocks. */
err_t account_find(struct control *c, const char *name, uint32_t *id_out);
/* Whether neither an account nor a group can have the name. */
bool account_name_is_reserved(const char *name);
/* The directory may exist, if it is the owner's or an admin's. Blocks. */
err_t account_make_directory(struct control *c, const char *path, mode_t mode, uid_t owner);

/* renaming.c. Both block. The first leaves a symbolic link, and can be repeated. */
err_t account_move_home(struct control *c, const char *old_name, const char *name);
err_t account_rename(struct control *c, uint32_t id, const char *old_name, const char *name);

/* removal.c. Both block. The account gets no new jobs until it has a credential again. */
err_t account_close(struct control *c, const char *name, uint32_t id);
/* The same, and it stops the account's jobs and kills its programs, with a warning for each. *found_out: it had some.
 */
err_t account_end_work(struct control *c, const char *name, uint32_t id, bool *found_out);
