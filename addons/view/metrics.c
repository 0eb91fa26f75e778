/* SPDX-License-Identifier: Apache-2.0 */
/* metrics.c - exports a node's metrics in the Prometheus text format.
 *
 * Applications may give their metrics any names, labels and help texts, but
 * Prometheus rejects the whole output if a single line is invalid.  We
 * therefore sanitize invalid names, labels and help texts.  Valid ones are left
 * unchanged. */
#include "addons/view/metrics.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/data/bytes.h"
#include "base/text/utf8.h"

#define NAME_CHARACTERS                                                        \
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* One sample or histogram, with its name and labels already sanitized. */
struct line {
    char *name;         /* this allocation also holds `labels` */
    const char *labels; /* each label is preceded by a comma */
    const char *help;
    bool counter;
    double value;
    ht_histogram_sample *histogram; /* owned; NULL if not a histogram */
};

struct lines {
    struct line *all;
    size_t count, cap;
    bool failed;
};

/* ---- names and labels --------------------------------------------------- */

/* Appends a metric or label name, replacing invalid characters with
 * underscores.  Colons are valid only in metric names. */
static void
put_name(struct hti_bytes *out, const char *name, size_t len, bool of_metric)
{
    if (len == 0 || (name[0] >= '0' && name[0] <= '9')) {
        hti_bytes_put(out, "_", 1);
    }
    for (size_t i = 0; i < len; i++) {
        bool is_valid = strchr(NAME_CHARACTERS, name[i]) != NULL ||
                        (of_metric && name[i] == ':');

        hti_bytes_put(out, is_valid ? name + i : "_", 1);
    }
}

/* Appends the label value at `at`, quoted and escaped, and returns a pointer to
 * the input after it.  An unquoted input value ends at the next comma. */
static const char *put_value(struct hti_bytes *out, const char *at)
{
    const char *escaped = "\\\"\n";
    char end = *at == '"' ? *at++ : ',';

    hti_bytes_put(out, "\"", 1);
    for (; *at != '\0' && *at != end; at++) {
        if (at[0] == '\\' && at[1] != '\0' && strchr("\\\"n", at[1]) != NULL) {
            hti_bytes_put(out, at++, 2);
        } else if (strchr(escaped, *at) != NULL) {
            hti_bytes_put(out, (char[]){'\\', *at == '\n' ? 'n' : *at}, 2);
        } else {
            hti_bytes_put(out, at, 1);
        }
    }
    hti_bytes_put(out, "\"", 1);
    return *at != '\0' ? at + 1 : at;
}

/* Returns whether the label name just appended to `out` duplicates an earlier
 * label, or is "__name__", which Prometheus reserves.  The new name starts at
 * offset `name`, and the earlier labels start at offset `first`. */
static bool
is_label_name_used(const struct hti_bytes *out, size_t first, size_t name)
{
    const char *bytes = (const char *)out->data;
    size_t len = out->len - name;
    bool in_value = false;

    if (len == 8 && memcmp(bytes + name, "__name__", 8) == 0) {
        return true;
    }
    for (size_t at = first; at + 1 < name; at++) {
        if (!in_value && bytes[at] == ',' && at + 1 + len < name &&
            memcmp(bytes + at + 1, bytes + name, len) == 0 &&
            bytes[at + 1 + len] == '=') {
            return true;
        }
        in_value ^= bytes[at] == '"';
        at += bytes[at] == '\\';
    }
    return false;
}

/* Appends a sanitized copy of a list of labels, each preceded by a comma.  If a
 * name is already in use, underscores are added until it is unique.  In a
 * histogram, "le" counts as in use, because the buckets have that label. */
static void put_labels(struct hti_bytes *out, const char *at, bool of_histogram)
{
    size_t first = out->len;

    while (*(at += strspn(at, ", ")) != '\0') {
        size_t len = strcspn(at, "="), name = out->len + 1;
        const char *value = at + len + (at[len] == '=');

        while (len > 0 && at[len - 1] == ' ') {
            len--;
        }
        hti_bytes_put(out, ",", 1);
        put_name(out, at, len, false);
        if (of_histogram && len == 2 && memcmp(at, "le", 2) == 0) {
            hti_bytes_put(out, "_", 1);
        }
        while (!out->failed && is_label_name_used(out, first, name)) {
            hti_bytes_put(out, "_", 1);
        }
        hti_bytes_put(out, "=", 1);
        at = put_value(out, value + strspn(value, " "));
    }
}

/* Sanitizes a sample and adds it to `lines`.  Takes ownership of `histogram`,
 * which may be NULL. */
static void add_line(struct lines *lines,
                     const ht_sample *sample,
                     ht_histogram_sample *histogram)
{
    struct line *all =
        hti_grow(lines->all, &lines->cap, lines->count + 1, sizeof(*all));
    struct hti_bytes text = {};
    char *name;

    put_name(&text, sample->name, strlen(sample->name), true);
    hti_bytes_put(&text, "", 1);
    put_labels(&text, sample->labels, histogram != NULL);
    hti_bytes_put(&text, "", 1);
    name = all != NULL && !text.failed ? malloc(text.len) : NULL;
    lines->all = all != NULL ? all : lines->all;
    lines->failed = lines->failed || name == NULL;
    if (name != NULL) {
        memcpy(name, text.data, text.len);
        all[lines->count++] = (struct line){.name = name,
                                            .labels = name + strlen(name) + 1,
                                            .help = sample->help,
                                            .counter = sample->counter,
                                            .value = sample->value,
                                            .histogram = histogram};
    } else {
        free(histogram);
    }
    hti_bytes_fini(&text);
}

static void add_sample(const ht_sample *sample, void *arg)
{
    add_line(arg, sample, NULL);
}

static void add_histogram(const ht_histogram_sample *sample, void *arg)
{
    struct lines *lines = arg;
    ht_histogram_sample *copy = malloc(sizeof(*copy));

    if (copy == NULL) {
        lines->failed = true;
        return;
    }
    *copy = *sample;
    add_line(lines,
             &(ht_sample){.name = sample->name,
                          .labels = sample->labels,
                          .help = sample->help},
             copy);
}

/* ---- output -------------------------------------------------------------- */

/* Prints a number with up to six decimal places.  We cannot use "%f", because
 * it prints the locale's decimal point, which could make Prometheus reject the
 * whole output. */
static void print_number(FILE *out, double value)
{
    double size = fabs(value);
    uint64_t whole = (uint64_t)size;
    uint64_t millionths = (uint64_t)((size - (double)whole) * 1e6 + 0.5);

    whole += millionths / 1000000;
    fprintf(out, "%s%" PRIu64, value < 0 ? "-" : "", whole);
    if (millionths % 1000000 != 0) {
        fprintf(out, ".%06" PRIu64, millionths % 1000000);
    }
}

/* Prints the HELP and TYPE lines that introduce a metric family. */
static void print_family(FILE *out, const struct line *line)
{
    fprintf(out, "# HELP %s ", line->name);
    for (const char *at = line->help; at != NULL && *at != '\0'; at++) {
        if (*at == '\\' || *at == '\n') {
            fputc('\\', out);
        }
        fputc(*at == '\n' ? 'n' : *at, out);
    }
    fprintf(out, "\n# TYPE %s %s\n", line->name,
            line->histogram != NULL ? "histogram"
            : line->counter         ? "counter"
                                    : "gauge");
}

static void print_value(FILE *out,
                        const struct line *line,
                        const char *suffix,
                        double value)
{
    if (line->labels[0] != '\0') {
        fprintf(out, "%s%s{%s} ", line->name, suffix, line->labels + 1);
    } else {
        fprintf(out, "%s%s ", line->name, suffix);
    }
    print_number(out, value);
    fputc('\n', out);
}

/* Prints the sum of `count` histograms that have the same name and labels. */
static void print_histogram(FILE *out, const struct line *lines, size_t count)
{
    double divisor = (double)lines->histogram->divisor, sum = 0;
    bool labelled = lines->labels[0] != '\0';
    uint64_t below = 0;

    for (unsigned bucket = 0; bucket < HT_HISTOGRAM_BUCKETS; bucket++) {
        for (size_t i = 0; i < count; i++) {
            below += lines[i].histogram->histogram.buckets[bucket];
        }
        fprintf(out, "%s_bucket{%s%sle=\"", lines->name,
                lines->labels + labelled, labelled ? "," : "");
        if (bucket < HT_HISTOGRAM_BUCKETS - 1) {
            print_number(out, (double)(1u << bucket) / divisor);
        } else {
            fputs("+Inf", out);
        }
        fprintf(out, "\"} %" PRIu64 "\n", below);
    }
    for (size_t i = 0; i < count; i++) {
        sum += (double)lines[i].histogram->histogram.sum;
    }
    print_value(out, lines, "_sum", sum / divisor);
    print_value(out, lines, "_count", (double)below);
}

static int compare(const void *a, const void *b)
{
    const struct line *left = a, *right = b;
    int order = strcmp(left->name, right->name);

    if (order == 0) {
        order = (left->histogram != NULL) - (right->histogram != NULL);
    }
    return order != 0 ? order : strcmp(left->labels, right->labels);
}

/* Prints the sorted lines.  Lines whose names and labels became identical when
 * they were sanitized are summed.  A name can have only one type, so a
 * histogram is omitted if a counter or gauge has the same name. */
static void print_lines(FILE *out, const struct line *all, size_t count)
{
    const struct line *family = NULL;

    for (size_t i = 0; i < count;) {
        const struct line *line = &all[i];
        double value = 0;

        if (family == NULL || strcmp(family->name, line->name) != 0) {
            family = line;
            print_family(out, line);
        }
        for (; i < count && compare(&all[i], line) == 0; i++) {
            value += all[i].value;
        }
        if (line->histogram == NULL) {
            print_value(out, line, "", value);
        } else if (family->histogram != NULL) {
            print_histogram(out, line, (size_t)(&all[i] - line));
        }
    }
}

char *htv_metrics_text(ht_node *node, size_t *ret_len)
{
    char *bytes = NULL;
    FILE *out = open_memstream(&bytes, ret_len);
    struct lines lines = {};
    bool failed;

    if (out == NULL) {
        return NULL;
    }
    failed = ht_metric_each(node, add_sample, &lines) != HT_OK ||
             ht_histogram_each(node, add_histogram, &lines) != HT_OK ||
             lines.failed;
    if (!failed && lines.count > 0) {
        qsort(lines.all, lines.count, sizeof(*lines.all), compare);
        print_lines(out, lines.all, lines.count);
    }
    for (size_t i = 0; i < lines.count; i++) {
        free(lines.all[i].name);
        free(lines.all[i].histogram);
    }
    free(lines.all);
    failed = failed || ferror(out) != 0;
    if (fclose(out) != 0 || failed) {
        free(bytes);
        return NULL;
    }
    hti_utf8_repair(bytes, *ret_len);
    return bytes;
}
