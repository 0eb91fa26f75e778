// SPDX-License-Identifier: Apache-2.0
// server.cc - the calculator's method Add on gRPC's own C++ library, for
// bench/run-grpc.  It uses the asynchronous API with a completion queue for
// each processor, which is that library's fastest way.  It prints its port.
#include <grpcpp/grpcpp.h>

#include <iostream>
#include <thread>
#include <vector>

#include "calculator.grpc.pb.h"

namespace
{

// How many calls each queue is ready to accept.
constexpr int kWaiting = 128;

class Call
{
  public:
    Call(calc::Calculator::AsyncService *service,
         grpc::ServerCompletionQueue *queue)
        : service_(service), queue_(queue), writer_(&context_)
    {
        service->RequestAdd(&context_, &request_, &writer_, queue, queue, this);
    }

    void Proceed(bool ok)
    {
        if (!ok || answered_) {
            delete this;
            return;
        }
        new Call(service_, queue_);
        result_.set_value(request_.a() + request_.b());
        answered_ = true;
        writer_.Finish(result_, grpc::Status::OK, this);
    }

  private:
    calc::Calculator::AsyncService *service_;
    grpc::ServerCompletionQueue *queue_;
    grpc::ServerContext context_;
    calc::Operands request_;
    calc::Result result_;
    grpc::ServerAsyncResponseWriter<calc::Result> writer_;
    bool answered_ = false;
};

void Serve(calc::Calculator::AsyncService *service,
           grpc::ServerCompletionQueue *queue)
{
    void *tag;
    bool ok;

    for (int i = 0; i < kWaiting; i++) {
        new Call(service, queue);
    }
    while (queue->Next(&tag, &ok)) {
        static_cast<Call *>(tag)->Proceed(ok);
    }
}

} // namespace

int main()
{
    std::vector<std::unique_ptr<grpc::ServerCompletionQueue>> queues;
    std::vector<std::thread> threads;
    calc::Calculator::AsyncService service;
    grpc::ServerBuilder builder;
    int port = 0;

    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(),
                             &port);
    builder.RegisterService(&service);
    for (unsigned i = 0; i < std::thread::hardware_concurrency(); i++) {
        queues.push_back(builder.AddCompletionQueue());
    }
    const auto server = builder.BuildAndStart();
    std::cout << port << std::endl;
    for (auto &queue : queues) {
        threads.emplace_back(Serve, &service, queue.get());
    }
    for (auto &thread : threads) {
        thread.join();
    }
}
