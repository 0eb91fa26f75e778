/* SPDX-License-Identifier: Apache-2.0 */
/* backup_file.h - writes the file of `hardtack backup`, in the format of a Raft
 * member's snapshot.  The file grows in a private directory beside its place,
 * and gets its name only when it is complete, synced and read back.
 *
 * A process has one such file, because a signal must find it to remove it.  The
 * functions print their errors, and return exit codes. */
#ifndef CLI_STORE_BACKUP_FILE_H
#define CLI_STORE_BACKUP_FILE_H

#include <stddef.h>
#include <stdint.h>

/* Borrows path, which must not exist, until backup_file_close(). */
int backup_file_open(const char *path);
int backup_file_begin(uint64_t group);
int backup_file_write(const void *data, size_t len);
int backup_file_finish(uint64_t *ret_bytes);
/* Removes everything but a finished file.  Call it after any failure too. */
void backup_file_close(void);

#endif /* CLI_STORE_BACKUP_FILE_H */
