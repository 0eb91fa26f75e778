/* SPDX-License-Identifier: Apache-2.0 */
/* record.c - encodes and decodes the records of record.h. */
#include "subprocess/wire/record.h"

#define FIXED_BYTES offsetof(struct hti_record, text)
#define ABSENT      UINT32_MAX
#define DATA        2 /* index of the part that `pieces` are appended to */

#define PARTS_OF(r)                                                            \
    {&(r)->text, &(r)->name, &(r)->data, &(r)->metadata, &(r)->trace}

static size_t length_of(const ht_bytes *pieces, size_t count)
{
    size_t len = 0;

    for (size_t i = 0; i < count && len <= HTI_PART_BYTES_MAX; i++) {
        len = pieces[i].len > HTI_PART_BYTES_MAX ? pieces[i].len
                                                 : len + pieces[i].len;
    }
    return len;
}

size_t hti_record_size(const struct hti_record *record,
                       const ht_bytes *pieces,
                       size_t count)
{
    const ht_bytes *const parts[] = PARTS_OF(record);
    size_t size = HTI_RECORD_HEAD_BYTES + HTI_RECORD_PARTS;

    for (unsigned i = 0; i < HTI_RECORD_PARTS; i++) {
        size_t len = parts[i]->data != NULL ? parts[i]->len : 0;
        size_t more = i == DATA ? length_of(pieces, count) : 0;

        if (len > HTI_PART_BYTES_MAX || more > HTI_PART_BYTES_MAX - len) {
            return 0;
        }
        size += len + more;
    }
    return size;
}

static uint8_t *put(uint8_t *at, ht_bytes bytes)
{
    return bytes.data != NULL && bytes.len > 0
               ? mempcpy(at, bytes.data, bytes.len)
               : at;
}

void hti_record_write(uint8_t *to,
                      const struct hti_record *record,
                      const ht_bytes *pieces,
                      size_t count)
{
    const ht_bytes *const parts[] = PARTS_OF(record);
    uint8_t *at = to + HTI_RECORD_HEAD_BYTES;
    uint32_t lens[HTI_RECORD_PARTS];

    for (unsigned i = 0; i < HTI_RECORD_PARTS; i++) {
        const uint8_t *begin = at;

        at = put(at, *parts[i]);
        for (size_t n = 0; i == DATA && n < count; n++) {
            at = put(at, pieces[n]);
        }
        lens[i] = parts[i]->data == NULL && at == begin
                      ? ABSENT
                      : (uint32_t)(at - begin);
        *at++ = '\0';
    }
    memcpy(to, record, FIXED_BYTES);
    memcpy(to + FIXED_BYTES, lens, sizeof(lens));
}

size_t hti_record_measure(const uint8_t *head)
{
    size_t size = HTI_RECORD_HEAD_BYTES + HTI_RECORD_PARTS;
    uint32_t lens[HTI_RECORD_PARTS];
    uint16_t kind;

    memcpy(&kind, head, sizeof(kind));
    memcpy(lens, head + FIXED_BYTES, sizeof(lens));
    for (unsigned i = 0; i < HTI_RECORD_PARTS; i++) {
        if (lens[i] != ABSENT && lens[i] > HTI_PART_BYTES_MAX) {
            return 0;
        }
        size += lens[i] != ABSENT ? lens[i] : 0;
    }
    return kind != 0 && kind < HTI_RECORD_KINDS ? size : 0;
}

bool hti_record_read(const uint8_t *bytes, struct hti_record *ret_record)
{
    ht_bytes *const parts[] = PARTS_OF(ret_record);
    const uint8_t *at = bytes + HTI_RECORD_HEAD_BYTES;
    uint32_t lens[HTI_RECORD_PARTS];
    uint8_t ends = 0;

    memcpy(ret_record, bytes, FIXED_BYTES);
    ret_record->epoch = 0;
    memcpy(lens, bytes + FIXED_BYTES, sizeof(lens));
    for (unsigned i = 0; i < HTI_RECORD_PARTS; i++) {
        *parts[i] = lens[i] != ABSENT ? (ht_bytes){at, lens[i]} : (ht_bytes){};
        at += parts[i]->len;
        ends |= *at++;
    }
    return ends == 0;
}
