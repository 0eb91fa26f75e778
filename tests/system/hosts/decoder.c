/* SPDX-License-Identifier: Apache-2.0 */
/* decoder.c - a module for loader.c that reads a message, and starts no node.
 */
#include <hardtack.h>
#include <hardtack/hardtack.pb-c.h>

int run(void);

int run(void)
{
    ht_reader reader = ht_reader_block("\0\0\0\0\0\0\0\1\0", 9);
    ProtobufCMessage *message =
        ht_read_message(&reader, &hardtack__empty__descriptor);

    protobuf_c_message_free_unpacked(message, NULL);
    return message == NULL;
}
