/* SPDX-License-Identifier: Apache-2.0 */
/* bytes.c - computes the checksum that the files of a Raft member use. */
#include "addons/store/raft/format/bytes.h"

#include <zlib.h>

uint32_t hts_crc(const void *data, size_t len)
{
    return (uint32_t)crc32_z(0, data, len);
}
