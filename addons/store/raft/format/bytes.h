/* SPDX-License-Identifier: Apache-2.0 */
/* bytes.h - the limits and the checksum that all files and messages of a Raft
 * member share.  Their numbers are little-endian; see base/data/bytes.h. */
#ifndef HTI_RAFT_FORMAT_BYTES_H
#define HTI_RAFT_FORMAT_BYTES_H

#include "base/data/bytes.h"

/* The most that a term, an index or a similar counter can be; anything above
 * comes from damaged data. */
#define HTI_NUMBER_MAX (UINT64_MAX / 4)

/* The size of a group's secret, on disk and in messages. */
#define HTI_SECRET_BYTES 32

/* zlib's CRC-32, because the gateway needs zlib already. */
uint32_t hts_crc(const void *data, size_t len);

#endif /* HTI_RAFT_FORMAT_BYTES_H */
