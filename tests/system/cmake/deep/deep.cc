// SPDX-License-Identifier: Apache-2.0
// Sends ever deeper messages to an actor with `waits`, whose stack is small,
// and prints the greatest depth that has come back before the first refusal.
#include <hardtack.hpp>
#include <iostream>
#include <vector>

#include "forum.pb-c.h"

struct Echo {
    void echo(const Post &in, ht::reply<Post> reply)
    {
        reply(in);
    }
};

static size_t depth_of(const Post &post)
{
    return 1 + (post.n_replies > 0 ? depth_of(*post.replies[0]) : 0);
}

static size_t echo(ht::stub &forum, size_t depth)
{
    std::vector<Post> posts(depth, POST__INIT);
    std::vector<Post *> next(depth);

    for (size_t i = 0; i + 1 < depth; i++) {
        next[i] = &posts[i + 1];
        posts[i].replies = &next[i];
        posts[i].n_replies = 1;
    }
    return depth_of(*forum.call(forum__echo, posts[0]));
}

int main()
{
    Forum_Service service = {FORUM__BASE_INIT};
    service.echo = ht::method<&Echo::echo>;
    ht_config config = {};
    config.cookie_file = "cookie";
    config.hidden = true;
    ht::node node(config);
    ht_actor_spec spec = {};
    spec.name = "forum";
    spec.behavior = ht::behavior<Echo>(service);
    spec.waits = true;
    ht::check(ht_spawn(node, &spec, nullptr));

    ht::stub forum(node, "forum", forum__descriptor);
    size_t deepest = 0;
    try {
        for (size_t depth = 1; depth < 200; depth++)
            deepest = echo(forum, depth);
    } catch (const ht::error &e) {
        std::cerr << e.what() << '\n';
    }
    std::cout << deepest << '\n';
}
