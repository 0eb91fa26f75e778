/* SPDX-License-Identifier: Apache-2.0 */
/* mix.c - generates a random load from a seed.  The load has one or two sorts
 * of actors, each with up to three classes of callers.  The first class usually
 * overloads the first sort.  Any change here invalidates released.inc. */
#include <math.h>
#include <sys/param.h>

#include "tests/lib/splitmix.h"
#include "tests/overload/model.h"

enum sort { COMPUTES, SLEEPS, USES_BACKEND, CALLS_ON, POOL };

static uint64_t dice;

static bool chance(double probability)
{
    return model_random(&dice) < probability;
}

static double between(double least, double most)
{
    return least * pow(most / least, model_random(&dice));
}

static double maybe(double probability, double least, double most)
{
    return chance(probability) ? between(least, most) : 0;
}

static void choose_manners(struct traffic *k, enum sort sort, double cost)
{
    k->cpu = sort == COMPUTES ? cost : 0;
    k->sleep = sort == SLEEPS || sort == POOL ? cost : 0;
    k->backend = sort == USES_BACKEND ? cost : 0;
    k->next_cpu = sort == CALLS_ON ? cost : 0;
    k->timeout = chance(0.7) ? 1000 : (int)between(200, 5000);
    k->spread = maybe(0.5, 0.2, 1.5);
    k->trip = maybe(0.4, 1, 100);
    k->patience = k->timeout * maybe(0.15, 0.15, 0.8);
    k->callers = (int)maybe(0.5, 1, 5);
    k->hops = sort != POOL ? (int)maybe(0.15, 1, 4) : 0;
    k->gives_up = chance(0.3);
    k->from = between(1, 2000);
}

/* Chooses how a class's calls arrive.  The actors can handle `capacity` such
 * calls per second, and the class offers `share` times that.  A minor class may
 * send casts or long polls instead. */
static void choose_arrivals(struct traffic *k,
                            enum sort sort,
                            double capacity,
                            double share,
                            bool is_minor)
{
    double fitting = capacity * k->timeout / 1000;

    k->rate = share * capacity;
    k->to = share > 1 ? maybe(0.3, 5000, 15000) : 0;
    if (chance(share > 1 ? 0.1 : 0.4)) {
        k->burst = 1 + (int)(between(0.3, 1) * fitting);
        k->rate /= k->burst;
        k->is_even = chance(0.7);
    } else if (share < 1 && chance(0.15)) {
        k->loop = 1 + (int)(share * fitting);
    } else if (is_minor && sort != CALLS_ON && chance(0.2)) {
        k->timeout = k->hops = 0;
        k->patience = 0;
    } else if (is_minor && sort != POOL && chance(0.2)) {
        *k = (struct traffic){.group = k->group,
                              .timeout = 1000,
                              .rate = between(2, 40),
                              .sleep = 1500,
                              .spread = 1,
                              .is_async = true};
    }
}

/* Adds a group, and its classes of callers starting at `k`.  Returns the next
 * free class. */
static struct traffic *add_group(
    struct load *load, struct traffic *k, int group, enum sort sort, int actors)
{
    const int widths[] = {[COMPUTES] = MIN(actors, THREADS),
                          [SLEEPS] = actors,
                          [USES_BACKEND] = 1,
                          [CALLS_ON] = 1,
                          [POOL] = 4};
    int width = widths[sort], classes = 1 + (int)(3 * model_random(&dice));
    double usual = between(MAX(8, 4 * width), 250);

    load->groups[group] = sort == POOL
                              ? (struct group){1, 0, width}
                              : (struct group){actors, 1 + chance(0.15), 1};
    load->groups[group + 1] = (struct group){1, 3, 1};
    for (int i = 0; i < classes; i++, k++) {
        double cost = chance(0.7) ? usual : between(MAX(5, 3 * width), 900);
        double share = i > 0                            ? between(0.03, 0.4)
                       : chance(group == 0 ? 0.7 : 0.2) ? between(1.1, 4)
                                                        : between(0.3, 0.9);

        k->group = group;
        choose_manners(k, sort, cost);
        choose_arrivals(k, sort, width * 1000 / cost, share, i > 0);
    }
    return k;
}

static struct traffic *
add_any_group(struct load *load, struct traffic *k, int group)
{
    static const enum sort sorts[12] = {
        SLEEPS,       SLEEPS,   SLEEPS,
        USES_BACKEND, CALLS_ON, POOL}; /* The other half computes. */
    enum sort sort = sorts[(int)(12 * model_random(&dice))];
    int actors =
        chance(0.45) ? 1 : (int)between(4, sort == COMPUTES ? 1000 : 40);

    return add_group(load, k, group, sort, actors);
}

/* Adds two groups of actors that wait, perhaps beside a batch job that keeps
 * both threads busy. */
static void add_devices(struct load *load)
{
    enum sort sort = chance(0.3) ? USES_BACKEND : SLEEPS;
    struct traffic *k =
        add_group(load, load->classes, 0, sort, (int)between(4, 40));

    k = add_group(load, k, 2, SLEEPS, chance(0.45) ? 1 : (int)between(4, 40));
    if (chance(0.5)) {
        load->groups[3].actors = 4;
        *k = (struct traffic){
            .group = 3, .rate = 500, .is_even = true, .cpu = 4.1};
    }
}

struct load model_mix(uint64_t seed)
{
    struct load load = {};

    dice = splitmix(~seed);
    if (seed % 4 == 0) {
        add_devices(&load);
    } else {
        struct traffic *k = add_any_group(&load, load.classes, 0);

        if (chance(0.5)) {
            (void)add_any_group(&load, k, 2);
        }
    }
    return load;
}
