/* SPDX-License-Identifier: Apache-2.0 */
/* mail_program - serves the queue "mail" of mail.proto with hardtack.hpp, as a
 * subprocess.  Its actor "post_office" enqueues each letter that it is sent,
 * and replies with the job's result. */
#include <hardtack.hpp>
#include <unistd.h>

#include "mail.pb-ht.h"

using Reply = ht::reply<Mail__Sent>;

struct Mailer {
    void send(const Mail__Letter &in, Reply reply)
    {
        Mail__Sent out = MAIL__SENT__INIT;

        out.to = in.to;
        out.attempt = ht_job_current(ht_current())->attempt;
        out.process = static_cast<uint32_t>(getpid());
        if (std::string(in.to) == "flaky" && out.attempt == 1) {
            throw std::runtime_error("the line is busy");
        }
        if (std::string(in.to) == "sleepy" && out.attempt < 3) {
            ht_job_snooze(reply.release(), 10);
            return;
        }
        reply(out);
    }
};

struct PostOffice {
    void send(const Mail__Letter &in, Reply reply)
    {
        ht_node *node = ht_actor_node(ht_current());
        Mail__Sent *result = nullptr;
        ht_job job = {};

        job.queue = "mail";
        job.key = in.to;
        job.lane = "letters";
        job.ordered = true;
        ht::check(mail__mailer__send__enqueue_wait(node, &job, &in));
        ht::check(mail__mailer__send__result_wait(node, &job, 60000, &result));
        reply(*ht::message<Mail__Sent>(result));
    }
};

int main()
{
    ht::node node({&ht_entity_part});
    const Mail__Mailer_Service mailer = {MAIL__MAILER__BASE_INIT,
                                         ht::method<&Mailer::send>};
    const Mail__Mailer_Service office = {MAIL__MAILER__BASE_INIT,
                                         ht::method<&PostOffice::send>};
    ht_actor_spec worker = {}, front = {};

    worker.behavior = ht::behavior<Mailer>(mailer);
    ht::check(ht_jobs_serve(node, "mail", &worker, 4));
    front.name = "post_office";
    front.waits = true;
    ht::spawn<PostOffice>(node, front, office);
    node.run();
}
