/* SPDX-License-Identifier: Apache-2.0 */
/* Whatever texts a program gives to its metrics, Prometheus can read them. */
#include <hardtack.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "addons/view/metrics.h"
#include "tests/lib/check.h"

static _Atomic uint64_t one = 1;

static const ht_metric table[] = {
    {"shop_orders_total", "In C:\\shop,\nby M\xfcller.", HT_COUNTER, 0, NULL},
    {"shop.carts", "Carts.", HT_GAUGE, 0, "kind=big, note=\"a\\b\""},
    {"shop-carts", "Carts.", HT_GAUGE, 0, "kind=\"big\",note=\"a\\\\b\""},
    {"3d_prints", "Prints.", HT_GAUGE, 0, "my_user=\"again\",__name__=\"x"},
};

static ht_histogram sizes = {.buckets = {[2] = 3, [31] = 1}, .sum = 77};

/* The last has the name of a gauge. */
static const ht_metric histograms[] = {
    {"shop.order_bytes", "Sizes.", HT_HISTOGRAM, 0, "le=\"mine\""},
    {"shop-order_bytes", "Sizes.", HT_HISTOGRAM, 0, "le=\"mine\""},
    {"shop_wait_seconds", "Waits.", HT_HISTOGRAM_SECONDS, 0, NULL},
    {"shop_carts", "Carts.", HT_HISTOGRAM, 0, NULL},
};

static void read_rows(ht_metric_rows *rows, void *arg)
{
    ht_metrics_row(rows, arg,
                   (const char *[]){"my-user", "J\xf6rg \"J\"\n\\", NULL});
}

static char *text_of_a_node(void)
{
    const ht_config config = {.name = "a", .single_threaded = true};
    ht_node *node;
    size_t len;
    char *text;

    CHECK_OK(ht_node_start(&config, &node));
    CHECK_OK(ht_metrics_add(node, table, 4, read_rows, (void *)&one));
    CHECK_OK(ht_metrics_add(node, histograms, 4, NULL, &sizes));
    text = htv_metrics_text(node, &len);
    CHECK(text != NULL && len == strlen(text));
    ht_node_free(node);
    return text;
}

#define USER "my_user=\"J?rg \\\"J\\\"\\n\\\\\""

TEST(test_texts_are_repaired)
{
    static const char *const lines[] = {
        "\n# HELP shop_orders_total In C:\\\\shop,\\nby M?ller.\n",
        "\nshop_orders_total{" USER "} 1\n",
        "\nshop_carts{" USER ",kind=\"big\",note=\"a\\\\b\"} 2\n",
        "\n_3d_prints{" USER ",my_user_=\"again\",__name___=\"x\"} 1\n",
        "\n# TYPE shop_order_bytes histogram\n",
        "\nshop_order_bytes_bucket{le_=\"mine\",le=\"2\"} 0\n",
        "\nshop_order_bytes_bucket{le_=\"mine\",le=\"4\"} 6\n",
        "\nshop_order_bytes_bucket{le_=\"mine\",le=\"+Inf\"} 8\n",
        "\nshop_order_bytes_count{le_=\"mine\"} 8\n",
        "\nshop_wait_seconds_bucket{le=\"0.000004\"} 3\n",
        "\nshop_wait_seconds_sum 0.000077\n",
    };
    char *text = text_of_a_node();

    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (strstr(text, lines[i]) == NULL) {
            fail_msg("there is no line%s", lines[i]);
        }
    }
    free(text);
}

TEST(test_promtool_accepts_the_metrics)
{
    char *argv[] = {(char *)"promtool", (char *)"check", (char *)"metrics",
                    NULL};
    char *text = text_of_a_node();
    posix_spawn_file_actions_t actions;
    FILE *input = tmpfile();
    int rc, status;
    pid_t pid;

    CHECK(input != NULL && fputs(text, input) >= 0 &&
          fseek(input, 0, SEEK_SET) == 0);
    free(text);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, fileno(input), STDIN_FILENO);
    rc = posix_spawnp(&pid, argv[0], &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    fclose(input);
    if (rc != 0) {
        print_message("there is no promtool (Debian: prometheus)\n");
        skip();
        return;
    }
    CHECK(waitpid(pid, &status, 0) == pid);
    assert_int_equal(status, 0);
}

CHECK_MAIN(NULL, NULL)
