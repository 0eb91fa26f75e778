/* SPDX-License-Identifier: Apache-2.0 */
/* pages.c - keeps web pages in memory, and loads them from a directory.  See
 * pages.h. */
#include "addons/gateway/pages/pages.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sodium.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/data/bytes.h"

#define ETAG_BYTES     16
#define PATH_BYTES_MAX 255
/* The maximum size of one file of a web app, and of all its files together. */
#define APP_FILE_BYTES_MAX  ((size_t)64 << 20)
#define APP_TOTAL_BYTES_MAX ((size_t)1 << 30)

struct gw_pages {
    pthread_mutex_t lock;
    struct gw_page *by_path;
    struct gw_page *fallback; /* see gw_pages_set_fallback(); may be NULL */
    /* The number of loads so far.  Only the thread that loads the directory
     * uses this. */
    unsigned loads;
};

/* ---- pages --------------------------------------------------------------- */

static void page_free(struct gw_page *page)
{
    free(page->path);
    free(page->content_type);
    free(page->data);
    free(page);
}

struct gw_page *gw_page_ref(struct gw_page *page)
{
    atomic_fetch_add(&page->refs, 1);
    return page;
}

void gw_page_unref(struct gw_page *page)
{
    if (page != NULL && atomic_fetch_sub(&page->refs, 1) == 1) {
        page_free(page);
    }
}

static struct gw_page *
page_new(const char *path, const char *type, const void *data, size_t len)
{
    struct gw_page *page = calloc(1, sizeof(*page));
    unsigned char hash[ETAG_BYTES];
    char hex[2 * ETAG_BYTES + 1];

    if (page == NULL) {
        return NULL;
    }
    page->path = strdup(path);
    page->content_type = strdup(type);
    page->data = malloc(len > 0 ? len : 1);
    if (page->path == NULL || page->content_type == NULL ||
        page->data == NULL) {
        page_free(page);
        return NULL;
    }
    memcpy(page->data, data, len);
    page->len = len;
    crypto_generichash(hash, sizeof(hash), data, len, NULL, 0);
    sodium_bin2hex(hex, sizeof(hex), hash, sizeof(hash));
    snprintf(page->etag, sizeof(page->etag), "\"%s\"", hex);
    atomic_init(&page->refs, 1);
    return page;
}

/* ---- the table ----------------------------------------------------------- */

struct gw_pages *gw_pages_new(void)
{
    struct gw_pages *pages = calloc(1, sizeof(*pages));

    if (pages != NULL) {
        pthread_mutex_init(&pages->lock, NULL);
    }
    return pages;
}

static void drop(struct gw_pages *pages, struct gw_page *page)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each leaves the table */
    HASH_DEL(pages->by_path, page);
    gw_page_unref(page);
}

void gw_pages_free(struct gw_pages *pages)
{
    struct gw_page *page, *next;

    if (pages == NULL) {
        return;
    }
    HASH_ITER(hh, pages->by_path, page, next)
    {
        drop(pages, page);
    }
    gw_page_unref(pages->fallback);
    pthread_mutex_destroy(&pages->lock);
    free(pages);
}

static struct gw_page *find_page(const struct gw_pages *pages, const char *path)
{
    struct gw_page *page;

    HASH_FIND_STR(pages->by_path, path, page);
    return page;
}

struct gw_page *gw_pages_get(struct gw_pages *pages, const char *path)
{
    struct gw_page *page;

    pthread_mutex_lock(&pages->lock);
    page = find_page(pages, path);
    if (page == NULL && pages->fallback != NULL &&
        strcmp(path, pages->fallback->path) == 0) {
        page = pages->fallback;
    }
    if (page != NULL) {
        (void)gw_page_ref(page);
    }
    pthread_mutex_unlock(&pages->lock);
    return page;
}

/* Returns whether `type` is usable as a content type.  It is sent in a header,
 * so in particular it must not contain a line feed. */
static bool is_type(const char *type)
{
    size_t len = strlen(type);

    for (size_t i = 0; i < len; i++) {
        if (type[i] < 0x20 || type[i] > 0x7e) {
            return false;
        }
    }
    return len > 0 && len < 128;
}

static bool is_path(const char *path)
{
    return path[0] == '/' && strlen(path) <= PATH_BYTES_MAX &&
           strpbrk(path, "?#% \r\n") == NULL;
}

/* Stores `page` under `path` and takes ownership of it, or removes the page at
 * `path` if `page` is NULL.  The caller must hold the lock, and must release
 * the page that is returned in *ret_old. */
static ht_err replace(struct gw_pages *pages,
                      const char *path,
                      struct gw_page *page,
                      struct gw_page **ret_old)
{
    struct gw_page *old = find_page(pages, path);

    if (page != NULL) {
        HASH_ADD_KEYPTR(hh, pages->by_path, page->path, strlen(path), page);
        if (!hti_in_table(&page->hh)) {
            *ret_old = page;
            return HT_ENOMEM;
        }
    }
    if (old != NULL) {
        HASH_DEL(pages->by_path, old);
    }
    *ret_old = old;
    return page != NULL || old != NULL ? HT_OK : HT_ENOENT;
}

ht_err gw_pages_put(struct gw_pages *pages,
                    const char *path,
                    const char *content_type,
                    const void *data,
                    size_t len)
{
    struct gw_page *page = NULL, *old;
    ht_err err;

    if (path == NULL || !is_path(path) ||
        (data != NULL && (content_type == NULL || !is_type(content_type)))) {
        return HT_EINVAL;
    }
    if (data != NULL) {
        page = page_new(path, content_type, data, len);
        if (page == NULL) {
            return HT_ENOMEM;
        }
    }
    pthread_mutex_lock(&pages->lock);
    err = replace(pages, path, page, &old);
    pthread_mutex_unlock(&pages->lock);
    gw_page_unref(old);
    return err;
}

ht_err gw_pages_set_fallback(struct gw_pages *pages,
                             const char *path,
                             const char *content_type,
                             const void *data,
                             size_t len)
{
    pages->fallback = page_new(path, content_type, data, len);
    return pages->fallback != NULL ? HT_OK : HT_ENOMEM;
}

/* ---- loading a directory ------------------------------------------------- */

static const struct {
    const char *suffix;
    const char *type;
} types[] = {
    {".html", "text/html; charset=utf-8"},
    {".css", "text/css; charset=utf-8"},
    {".js", "text/javascript; charset=utf-8"},
    {".mjs", "text/javascript; charset=utf-8"},
    {".json", "application/json"},
    {".map", "application/json"},
    {".xml", "application/xml"},
    {".txt", "text/plain; charset=utf-8"},
    {".md", "text/markdown; charset=utf-8"},
    {".csv", "text/csv; charset=utf-8"},
    {".vtt", "text/vtt; charset=utf-8"},
    {".pdf", "application/pdf"},
    {".svg", "image/svg+xml"},
    {".png", "image/png"},
    {".jpg", "image/jpeg"},
    {".jpeg", "image/jpeg"},
    {".gif", "image/gif"},
    {".webp", "image/webp"},
    {".avif", "image/avif"},
    {".ico", "image/x-icon"},
    {".ttf", "font/ttf"},
    {".otf", "font/otf"},
    {".eot", "application/vnd.ms-fontobject"},
    {".woff", "font/woff"},
    {".woff2", "font/woff2"},
    {".mp3", "audio/mpeg"},
    {".ogg", "audio/ogg"},
    {".wav", "audio/wav"},
    {".mp4", "video/mp4"},
    {".webm", "video/webm"},
    {".glb", "model/gltf-binary"},
    {".wasm", "application/wasm"},
    {".webmanifest", "application/manifest+json"},
};

static const char *type_of(const char *name)
{
    const char *suffix = strrchr(name, '.');

    for (size_t i = 0; suffix != NULL && i < sizeof(types) / sizeof(types[0]);
         i++) {
        if (strcasecmp(suffix, types[i].suffix) == 0) {
            return types[i].type;
        }
    }
    return NULL;
}

static ht_err from_errno(int error)
{
    return error == ENOENT || error == ENOTDIR || error == ELOOP ? HT_ENOENT
           : error == EACCES                                     ? HT_EACCES
           : error == ENOMEM                                     ? HT_ENOMEM
                                                                 : HT_EIO;
}

/* The state of one call to gw_pages_load(). */
struct load {
    bool is_app;
    size_t file_bytes_max;
    struct gw_page *pages; /* list of the pages read so far */
    size_t total_bytes;
    /* The URL path of the file or directory that is being read.  The buffer
     * holds one file name more than the longest valid path, so that an error
     * message can show the name that exceeded the limit. */
    char path[PATH_BYTES_MAX + 1 + NAME_MAX + 1];
    const char *why; /* error message, or NULL for the default */
};

static ht_err refuse(struct load *load, ht_err err, const char *why)
{
    load->why = why;
    return err;
}

static ht_err check_size(struct load *load, uint64_t size)
{
    if (size > load->file_bytes_max) {
        return refuse(load, HT_ETOOBIG,
                      load->is_app
                          ? "larger than 64 MiB"
                          : "larger than half of what may wait for a client; "
                            "see `web_app` and `queued_bytes`");
    }
    return load->is_app && size > APP_TOTAL_BYTES_MAX - load->total_bytes
               ? refuse(load, HT_ETOOBIG,
                        "with this file, all files are larger than 1 GiB")
               : HT_OK;
}

/* Reads the whole file into `content`, even if it has grown beyond `size` in
 * the meantime. */
static ht_err
read_file(struct load *load, int fd, uint64_t size, struct hti_bytes *content)
{
    ht_err err = check_size(load, size);
    ssize_t n = 1;

    while (err == HT_OK && n > 0) {
        uint8_t *data = hti_grow(content->data, &content->cap,
                                 MAX((size_t)size, content->len) + 1, 1);

        if (data == NULL) {
            return HT_ENOMEM;
        }
        content->data = data;
        n = read(fd, data + content->len, content->cap - content->len);
        content->len += n > 0 ? (size_t)n : 0;
        err = n < 0 ? HT_EIO : check_size(load, content->len);
    }
    return err;
}

static ht_err
add_page(struct load *load, const char *type, const struct hti_bytes *content)
{
    struct gw_page *page =
        page_new(load->path, type, content->data, content->len);

    if (page == NULL) {
        return HT_ENOMEM;
    }
    page->next = load->pages;
    load->pages = page;
    return HT_OK;
}

static ht_err check_path(struct load *load)
{
    if (strlen(load->path) > PATH_BYTES_MAX) {
        return refuse(load, HT_EINVAL, "its path has more than 255 bytes");
    }
    /* A web app's file names may contain spaces, which bundlers preserve and
     * browsers percent-encode. */
    return load->is_app || is_path(load->path)
               ? HT_OK
               : refuse(load, HT_EINVAL, "its name is no path of a page");
}

/* Reads an open file and adds it to load->pages.  An index.html is also added
 * under the path of its directory.  `name` points to the last component of
 * load->path. */
static ht_err add_file(struct load *load, int fd, uint64_t size, char *name)
{
    const char *type = type_of(name);
    struct hti_bytes content = {};
    ht_err err =
        type != NULL
            ? check_path(load)
            : refuse(load, HT_EUNSUPPORTED,
                     "its name ends in none of the types that are served");

    if (err == HT_OK) {
        err = read_file(load, fd, size, &content);
    }
    if (err == HT_OK) {
        load->total_bytes += content.len;
        err = add_page(load, type, &content);
    }
    if (err == HT_OK && strcmp(name, "index.html") == 0) {
        name[0] = '\0';
        err = add_page(load, type, &content);
    }
    hti_bytes_fini(&content);
    return err;
}

/* Returns whether `name` is NAME.gz or NAME.br, and NAME exists too.  Bundlers
 * write such precompressed copies for servers that can use them. */
static bool is_compressed_copy(int parent, const char *name)
{
    const char *suffix = strrchr(name, '.');
    char original[NAME_MAX + 1];
    struct stat st;

    if (suffix == NULL ||
        (strcmp(suffix, ".gz") != 0 && strcmp(suffix, ".br") != 0)) {
        return false;
    }
    snprintf(original, sizeof(original), "%.*s", (int)(suffix - name), name);
    return fstatat(parent, original, &st, 0) == 0 && S_ISREG(st.st_mode);
}

/* Opens and loads the file `name` in the directory `parent`.  Anything other
 * than a regular file is skipped. */
static ht_err load_file(struct load *load, int parent, char *name)
{
    int fd = openat(parent, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat st;
    ht_err err = HT_OK;

    if (fd < 0) {
        return from_errno(errno);
    }
    if (fstat(fd, &st) != 0) {
        err = from_errno(errno);
    } else if (S_ISREG(st.st_mode)) {
        err = add_file(load, fd, (uint64_t)st.st_size, name);
    }
    (void)close(fd);
    return err;
}

/* Opens the subdirectory `name` of `parent`.  Symbolic links are refused,
 * because one could expose a whole tree from elsewhere, or form a cycle. */
static ht_err open_subdirectory(struct load *load,
                                int parent,
                                const char *name,
                                DIR **ret_dir)
{
    int fd =
        openat(parent, name, O_RDONLY | O_CLOEXEC | O_DIRECTORY | O_NOFOLLOW);

    if (fd < 0) {
        return errno == ELOOP || errno == ENOTDIR
                   ? refuse(load, HT_EUNSUPPORTED,
                            "a link to a directory is not followed")
                   : from_errno(errno);
    }
    *ret_dir = fdopendir(fd);
    if (*ret_dir == NULL) {
        (void)close(fd);
        return HT_ENOMEM;
    }
    return HT_OK;
}

static bool is_directory(int parent, const char *name)
{
    struct stat st;

    return fstatat(parent, name, &st, 0) == 0 && S_ISDIR(st.st_mode);
}

/* Loads the entries of `dir`, whose URL path is load->path, and closes it. */
/* NOLINTNEXTLINE(misc-no-recursion): the length of a path limits the depth */
static ht_err load_directory(struct load *load, DIR *dir)
{
    char *end = load->path + strlen(load->path), *name = end + 1;
    ht_err err = end == load->path ? HT_OK : check_path(load);
    const int parent = dirfd(dir);
    const struct dirent *entry;

    assert(parent >= 0);
    while (err == HT_OK && (entry = readdir(dir)) != NULL) {
        DIR *below = NULL;

        if (entry->d_name[0] == '.') {
            continue;
        }
        snprintf(end, 1 + NAME_MAX + 1, "/%s", entry->d_name);
        if (load->is_app && is_directory(parent, name)) {
            err = open_subdirectory(load, parent, name, &below);
            err = below != NULL ? load_directory(load, below) : err;
        } else if (!is_compressed_copy(parent, name)) {
            err = load_file(load, parent, name);
        }
    }
    (void)closedir(dir);
    return err;
}

/* Moves the newly read pages into the table in one step, so that a browser
 * cannot get a new index.html before its scripts are available.  On return,
 * load->pages lists the pages that were removed from the table, including those
 * whose files have been deleted. */
static ht_err publish(struct gw_pages *pages, struct load *load)
{
    struct gw_page *page, *next, *old, *gone = NULL;
    ht_err err = HT_OK;

    pthread_mutex_lock(&pages->lock);
    pages->loads++;
    for (page = load->pages; page != NULL; page = next) {
        next = page->next;
        page->load = pages->loads;
        if (replace(pages, page->path, page, &old) != HT_OK) {
            err = HT_ENOMEM;
        }
        if (old != NULL) {
            old->next = gone;
            gone = old;
        }
    }
    HASH_ITER(hh, pages->by_path, page, next)
    {
        if (err == HT_OK && page->load != 0 && page->load != pages->loads) {
            HASH_DEL(pages->by_path, page);
            page->next = gone;
            gone = page;
        }
    }
    pthread_mutex_unlock(&pages->lock);
    load->pages = gone;
    return err;
}

ht_err gw_pages_load(struct gw_pages *pages,
                     const char *directory,
                     bool is_app,
                     size_t page_bytes_max,
                     char *why,
                     size_t why_len)
{
    DIR *dir = opendir(directory);
    struct load load = {.is_app = is_app,
                        .file_bytes_max =
                            is_app ? APP_FILE_BYTES_MAX : page_bytes_max};
    ht_err err;

    if (dir == NULL) {
        int error = errno;

        snprintf(
            why, why_len, "pages: %s: %s", directory,
            error == ENOTDIR
                ? "not a directory; name the directory that holds the pages"
                : strerror(error));
        return from_errno(error);
    }
    err = load_directory(&load, dir);
    if (err == HT_OK) {
        load.path[0] = '\0';
        err = publish(pages, &load);
    }
    if (err != HT_OK) {
        snprintf(why, why_len, "pages: %.300s%.300s: %s", directory, load.path,
                 load.why != NULL ? load.why : ht_strerror(err));
    }
    for (struct gw_page *page = load.pages, *next; page != NULL; page = next) {
        next = page->next;
        gw_page_unref(page);
    }
    return err;
}
