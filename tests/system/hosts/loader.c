/* SPDX-License-Identifier: Apache-2.0 */
/* loader.c - a host that knows nothing of Hardtack, and has functions with two
 * of its names.  A thread runs a module, unloads it, and ends. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>

void ht_find(void);
void ht_spawn(void);

void ht_find(void)
{
    exit(3);
}

void ht_spawn(void)
{
    exit(4);
}

static void *use(void *path)
{
    void *module = dlopen(path, RTLD_NOW);
    int (*run)(void) = NULL;

    if (module != NULL) {
        *(void **)&run = dlsym(module, "run");
    }
    if (run == NULL || run() != 0 || dlclose(module) != 0) {
        exit(2);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    pthread_t thread;

    return argc != 2 || pthread_create(&thread, NULL, use, argv[1]) != 0 ||
           pthread_join(thread, NULL) != 0;
}
