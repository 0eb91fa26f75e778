/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_import.c - any file of an import gives lines with valid ids, or an error
 * with a text.  A file in ASCII gives the same lines when it is saved as on
 * Windows, with a byte order mark and CRLF.  Rows have valid
 * keys, and come only between their entity's line and their right count.
 *
 * Input: the file. */
#include <hardtack/entity.h>
#include <string.h>

#include "base/text/utf8.h"
#include "cli/data/line.h"
#include "tests/fuzz/fuzz.h"

static void note_line(struct hti_bytes *seen, const struct data_line *line)
{
    char *text = json_dumps(line->json, JSON_COMPACT);

    require(text != NULL);
    require(
        line->kind == DATA_COUNT ||
        (line->id[0] != '\0' && hti_utf8_valid(line->id, strlen(line->id))));
    hti_bytes_put(seen, text, strlen(text));
    hti_bytes_put(seen, line->data, line->len);
    free(text);
}

/* head is the last entity's line.  Its count is that of the rows since then. */
static void check_rows(struct data_line *head, const struct data_line *line)
{
    require(head->has_rows ==
            (line->kind == DATA_ROW || line->kind == DATA_ROWS_END));
    require(!head->has_rows || strcmp(head->id, line->id) == 0);
    if (line->kind == DATA_ROW) {
        size_t len = strlen(line->key);

        require(len > 0 && len <= HT_ENTITY_KEY_MAX &&
                hti_utf8_valid(line->key, len));
        require(len == json_string_length(json_object_get(line->json, "key")));
        head->count++;
    } else {
        require(line->kind != DATA_ROWS_END || line->count == head->count);
        *head = *line;
    }
}

/* Appends each line with its number to seen, and the number of a bad line. */
static void read_all(const void *data, size_t size, struct hti_bytes *seen)
{
    struct data_lines lines = {.file = fmemopen((void *)data, size, "r")};
    struct data_line head = {};

    require(lines.file != NULL);
    for (bool more = true; more;) {
        char why[DATA_WHY_MAX] = "";
        struct data_line line;
        bool good = data_line_read(&lines, &line, why);

        require(good || why[0] != '\0');
        if (good) {
            check_rows(&head, &line);
        }
        more = good && line.kind != DATA_END;
        if (more || !good) {
            hti_bytes_put(seen, &lines.number, sizeof(lines.number));
        }
        if (more) {
            note_line(seen, &line);
        }
        data_line_fini(&line);
    }
    data_lines_fini(&lines);
    (void)fclose(lines.file);
}

/* Returns false if the file is not plain ASCII with the line ends of Unix. */
static bool
as_on_windows(const uint8_t *data, size_t size, struct hti_bytes *out)
{
    hti_bytes_put(out, "\xef\xbb\xbf", 3);
    for (size_t i = 0; i < size; i++) {
        if (data[i] > '~' || (data[i] < ' ' && data[i] != '\n')) {
            return false;
        }
        hti_bytes_put(out, "\r", data[i] == '\n' ? 1 : 0);
        hti_put_u8(out, data[i]);
    }
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hti_bytes seen = {}, other = {}, seen_there = {};

    if (size == 0) {
        return 0;
    }
    read_all(data, size, &seen);
    if (as_on_windows(data, size, &other)) {
        read_all(other.data, other.len, &seen_there);
        require(hti_bytes_equal((ht_bytes){seen.data, seen.len},
                                (ht_bytes){seen_there.data, seen_there.len}));
    }
    hti_bytes_fini(&seen);
    hti_bytes_fini(&other);
    hti_bytes_fini(&seen_there);
    return 0;
}
