// SPDX-License-Identifier: Apache-2.0
/* hardtack.hpp - Hardtack for C++17: classes as actors, owners for the
 * library's objects, and exceptions.  It is a thin layer on the C API, and the
 * two can be mixed freely.  docs/cpp.md is its manual.
 *
 * An exception must never unwind the frames of the library, which is written in
 * C.  So pass a method of a service as ht::method<&Class::name>, and every
 * other callback as ht::guard<function>.
 *
 * The rules for threads are those of the C functions behind each class.  A
 * function of this header reports a failure by throwing ht::error. */
#ifndef HARDTACK_HPP
#define HARDTACK_HPP

#include <hardtack.h>
#include <hardtack/carry.h>
#include <hardtack/entity.h>
#include <hardtack/hardtack.pb-c.h>
#include <hardtack/layer.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <forward_list>
#include <memory>
#include <mutex>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

namespace ht
{

/* ---- errors ------------------------------------------------------------- */

/** An error of the library.  A method of a service throws it to answer its call
 * with that error, and the actor lives on. */
class error : public std::runtime_error
{
  public:
    explicit error(ht_err code, const std::string &reason = "")
        : std::runtime_error(reason.empty() ? ht_strerror(code) : reason),
          code_(code != HT_OK ? code : HT_EFAILED)
    {
    }
    ht_err code() const noexcept
    {
        return code_;
    }

  private:
    ht_err code_;
};

/** Throws ht::error unless err is HT_OK. */
inline void check(ht_err err, const char *reason = "")
{
    if (err != HT_OK) {
        throw error(err, reason != nullptr ? reason : "");
    }
}

/* ---- answers ------------------------------------------------------------ */

/**
 * Owns the answer to one call.  A method may answer at once, or move the reply
 * into its object and answer in a later callback.  Only the actor that has
 * received the call may use it.  If that actor destroys it without an answer,
 * the caller gets HT_EFAILED instead of waiting for its timeout.  After the
 * answer, the functions that answer do nothing.  For a cast, only fail() has an
 * effect, which is that of ht_fail().
 */
template <class Out> class reply
{
  public:
    using closure = void (*)(const Out *, void *);

    reply() = default;
    reply(closure answer, void *call) noexcept
        : answer_(answer), call_(call), owner_(ht_current())
    {
    }
    reply(reply &&other) noexcept
        : answer_(other.answer_), call_(other.release()), owner_(other.owner_)
    {
    }
    reply &operator=(reply other) noexcept
    {
        std::swap(answer_, other.answer_);
        std::swap(call_, other.call_);
        std::swap(owner_, other.owner_);
        return *this;
    }
    /* If an exception or the actor's end destroys the reply, that is the better
     * answer, and the caller gets it. */
    ~reply()
    {
        if (*this && std::uncaught_exceptions() == 0 &&
            owner_ == ht_current() && ht_state(owner_) != nullptr) {
            ht_fail(call_, HT_EFAILED, "the method has dropped its reply");
        }
    }

    /** Answers the call, or ends a stream with a last message. */
    void operator()(const Out &out)
    {
        if (void *call = take()) {
            answer_(&out, call);
        }
    }
    /** Answers the call with an error. */
    void fail(ht_err code, const std::string &reason = "")
    {
        /* An empty reply must not fail a cast that happens to be running. */
        if (call_ != nullptr || std::is_same_v<Out, Hardtack__None>) {
            ht_fail(take(), code, reason.c_str());
        }
    }
    /** Sends one message of a stream, and returns what ht_service_more()
     * returns. */
    [[nodiscard]] ht_err more(const Out &out) const
    {
        return owner_ == ht_current() ? ht_service_more(call(), &out.base)
                                      : HT_EINVAL;
    }
    /** Ends a stream without a further message. */
    void end()
    {
        if (void *call = take()) {
            ht_reply_ok(owner_, ht_service_call(call), nullptr, 0);
        }
    }
    /** Returns the call for the C API, such as ht_call_watch(). */
    ht_call call() const noexcept
    {
        return ht_service_call(call_);
    }
    /** Gives up the duty to answer, and returns the call's closure_data. */
    void *release() noexcept
    {
        return std::exchange(call_, nullptr);
    }
    /** Returns whether a call still has to be answered. */
    explicit operator bool() const noexcept
    {
        return call().id != 0;
    }

  private:
    void *take()
    {
        if (*this && owner_ != ht_current()) {
            throw error(HT_EINVAL, "only the actor that was called can answer");
        }
        return release();
    }

    closure answer_ = nullptr;
    void *call_ = nullptr;
    ht_actor *owner_ = nullptr;
};

/* ---- the object of an actor --------------------------------------------- */

namespace detail
{

/* The address of this variable identifies a type without RTTI. */
template <class T> inline char type_id;

/* This is the ht_state() of an actor that has an object. */
struct holder {
    virtual ~holder() = default;
    /* Throws a pointer to the object.  Catching it is the only way to convert
     * it to a base class when its own class is not known. */
    [[noreturn]] virtual void throw_object() = 0;

    const char *type = nullptr; /* of the latest conversion */
    void *converted = nullptr;
};

template <class T> struct holder_of final : holder {
    template <class... Args>
    explicit holder_of(Args &&...args) : object(std::forward<Args>(args)...)
    {
        type = &type_id<T>;
        converted = std::addressof(object);
    }
    void throw_object() override
    {
        throw std::addressof(object);
    }

    T object;
};

} // namespace detail

/**
 * Returns the object of the running actor, which must have been started by
 * ht::spawn() or with ht::behavior().  T is its class or a base class.  Throws
 * std::logic_error for any other class, outside an actor, and while the object
 * is being constructed or destroyed.
 */
template <class T> T &self()
{
    ht_actor *actor = ht_current();
    auto *holder = static_cast<detail::holder *>(
        actor != nullptr ? ht_state(actor) : nullptr);

    if (holder == nullptr) {
        throw std::logic_error("no actor with an object is running");
    }
    if (holder->type != &detail::type_id<T>) {
        try {
            holder->throw_object();
        } catch (T *object) {
            holder->type = &detail::type_id<T>;
            holder->converted = object;
        } catch (...) {
            throw std::logic_error("the actor's object has another class");
        }
    }
    return *static_cast<T *>(holder->converted);
}

/* ---- callbacks ---------------------------------------------------------- */

namespace detail
{

/* Describes the exception that is being handled, and is valid as long. */
struct caught {
    caught() noexcept
    {
        try {
            throw;
        } catch (const error &e) {
            code = e.code();
            text = e.what();
            expected = true;
        } catch (const std::exception &e) {
            text = e.what();
        } catch (...) {
        }
    }

    ht_err code = HT_EFAILED;
    const char *text = "an exception that is no std::exception";
    bool expected = false;
};

/* Makes the current exception the answer to a call, or to a cast. */
inline void answer(ht_actor *actor, ht_call call) noexcept
{
    const caught e;

    if (call.id != 0) {
        ht_reply_error(actor, call, e.code, e.text);
    } else if (e.expected) {
        ht_cast_fail(actor, e.code, e.text, "CXX-EXCEPTION");
    }
    if (!e.expected) {
        ht_actor_fail(actor, e.text);
    }
}

/* Reports the current exception where no call can be answered with it. */
inline ht_err report(ht_actor *actor) noexcept
{
    const caught e;

    if (actor != nullptr) {
        ht_actor_fail(actor, e.text);
    } else {
        std::fprintf(stderr, "hardtack: a callback has thrown: %s\n", e.text);
    }
    return e.code;
}

template <class T, class = void> inline constexpr bool is_message = false;
template <class T>
inline constexpr bool is_message<T, std::void_t<decltype(T::base.descriptor)>> =
    true;

/* These overloads deal with the current exception as the parameters of the
 * callback allow, and return the callback's error. */
template <class... Args> ht_err on_exception(Args...) noexcept
{
    return report(nullptr);
}
template <class... Args> ht_err on_exception(ht_actor *actor, Args...) noexcept
{
    return report(actor);
}
inline ht_err
on_exception(ht_actor *actor, const ht_msg *, ht_call call) noexcept
{
    answer(actor, call);
    return HT_OK;
}
template <class Service, class In, class Out>
ht_err on_exception(Service *,
                    const In *,
                    void (*)(const Out *, void *),
                    void *call) noexcept
{
    answer(ht_current(), ht_service_call(call));
    return HT_OK;
}
template <class Out, std::enable_if_t<is_message<Out>, int> = 0>
ht_err on_exception(const Out *, void *) noexcept
{
    return report(ht_current());
}

template <class T, class Member> T &object_for(Member T::*)
{
    return self<T>();
}

template <auto F, class... Args> auto call_member(ht_actor *, Args... args)
{
    return (object_for(F).*F)(args...);
}

template <auto F, class Result, class... Args>
Result guarded(Args... args) noexcept
{
    try {
        if constexpr (std::is_member_function_pointer_v<decltype(F)>) {
            return call_member<F>(args...);
        } else {
            return F(args...);
        }
    } catch (...) {
        [[maybe_unused]] const ht_err err = on_exception(args...);

        if constexpr (std::is_same_v<Result, ht_err>) {
            return err;
        } else if constexpr (std::is_same_v<Result, const char *>) {
            return "";
        } else {
            return Result();
        }
    }
}

template <auto F, class Result, class... Args>
constexpr auto guard_of(Result (*)(Args...))
{
    return guarded<F, Result, Args...>;
}
template <auto F, class T, class Result, class... Args>
constexpr auto guard_of(Result (T::*)(Args...))
{
    return guarded<F, Result, ht_actor *, Args...>;
}
template <auto F, class T, class Result, class... Args>
constexpr auto guard_of(Result (T::*)(Args...) const)
{
    return guarded<F, Result, ht_actor *, Args...>;
}

template <auto F, class Service, class In, class Out>
void serve(Service *,
           const In *in,
           void (*closure)(const Out *, void *),
           void *call) noexcept
{
    try {
        auto &object = object_for(F);

        if constexpr (std::is_invocable_v<decltype(F), decltype(object),
                                          const In &>) {
            static_assert(std::is_same_v<Out, Hardtack__None>,
                          "only the method of a cast may lack its ht::reply");
            (object.*F)(*in);
        } else {
            (object.*F)(*in, reply<Out>(closure, call));
        }
    } catch (...) {
        answer(ht_current(), ht_service_call(call));
    }
}

template <auto F> struct method_of {
    template <class Service, class In, class Out>
    using slot =
        void (*)(Service *, const In *, void (*)(const Out *, void *), void *);

    template <class Service, class In, class Out>
    constexpr operator slot<Service, In, Out>() const noexcept
    {
        return serve<F, Service, In, Out>;
    }
};

} // namespace detail

/**
 * The entry of a generated service struct that calls the member function F of
 * the actor's object.  F takes (const In &, ht::reply<Out>), or only the
 * request if it is a cast.
 *
 * An ht::error from F is the call's answer.  Any other exception answers with
 * HT_EFAILED and its what(), and ends the actor as ht_actor_fail() does.
 */
template <auto F> inline constexpr detail::method_of<F> method{};

/**
 * A pointer to a function that calls F and lets no exception out.  F is a
 * callback of the C API.  It may also be a member function of the actor's
 * object, which then lacks the callback's first parameter, `ht_actor *self`.
 *
 * In a `handle` or a function of a service, an exception has the same effect as
 * in ht::method.  In any other callback of an actor, it ends that actor.  In
 * the remaining callbacks it is written to stderr.  If F returns ht_err, the
 * result is then the code of the ht::error, or HT_EFAILED; otherwise it is
 * zero, false or "".
 */
template <auto F> inline constexpr auto guard = detail::guard_of<F>(F);

/* ---- starting actors ---------------------------------------------------- */

/**
 * A class with the member `static constexpr ht::carried carried{"door", 1}`
 * keeps its state in an upgrade, as carry.h describes.  The old process calls
 * its member `void save(ht_args &) const`.  The new process uses its
 * constructor (const ht_saved &, ht_reader &), whose exception fails the
 * upgrade.
 */
struct carried {
    const char *kind;
    uint32_t version;
};

namespace detail
{

/* A launch owns itself until its actor starts, because an upgrade can postpone
 * that until after ht_spawn() has returned. */
struct launch_base {
    std::shared_ptr<launch_base> itself;
};

/* Carries the constructor's arguments to init, and its exception back.  It is
 * shared, because ht_spawn() returns early if the constructor waits. */
template <class... Args> struct launch : launch_base {
    std::tuple<Args...> args;
    std::exception_ptr failure;
};

template <class T, class... Args>
ht_err init_launched(ht_actor *actor, void *arg)
{
    const auto mine = std::static_pointer_cast<launch<Args...>>(
        std::exchange(static_cast<launch_base *>(arg)->itself, nullptr));
    const auto make = [](Args &&...args) -> holder * {
        return new holder_of<T>(std::forward<Args>(args)...);
    };

    ht_set_state(actor, nullptr);
    try {
        ht_set_state(actor, std::apply(make, std::move(mine->args)));
    } catch (...) {
        mine->failure = std::current_exception();
        throw;
    }
    return HT_OK;
}

template <class T> ht_err init(ht_actor *actor, [[maybe_unused]] void *arg)
{
    ht_set_state(actor, nullptr);
    if constexpr (std::is_default_constructible_v<T>) {
        ht_set_state(actor, static_cast<holder *>(new holder_of<T>()));
    } else {
        ht_set_state(actor, static_cast<holder *>(new holder_of<T>(arg)));
    }
    return HT_OK;
}

inline void terminate(ht_actor *actor, const ht_exit *) noexcept
{
    auto *object = static_cast<holder *>(ht_state(actor));

    ht_set_state(actor, nullptr);
    delete object;
}

template <class T> ht_err on_event(ht_actor *, const ht_event *event)
{
    self<T>().on_event(*event);
    return HT_OK;
}

template <class T, class = void> inline constexpr bool has_on_event = false;
template <class T>
inline constexpr bool has_on_event<T, std::void_t<decltype(&T::on_event)>> =
    true;

template <class T, class = void> inline constexpr bool has_show = false;
template <class T>
inline constexpr bool
    has_show<T,
             std::void_t<decltype(std::declval<const T &>().show(
                 std::declval<std::ostream &>()))>> = true;

/* Looking at an actor must not end it.  It has no object while its constructor
 * waits. */
template <class T> void show(ht_actor *actor, FILE *out) noexcept
{
    try {
        std::ostringstream text;

        if (ht_state(actor) != nullptr) {
            std::as_const(self<T>()).show(text);
        }
        std::fputs(text.str().c_str(), out);
    } catch (...) {
        std::fprintf(out, "show() has thrown: %s", caught().text);
    }
}

template <class T, class = void> inline constexpr bool is_carried = false;
template <class T>
inline constexpr bool is_carried<
    T,
    std::enable_if_t<std::is_same_v<decltype(T::carried), const carried>>> =
    true;

/* An actor that cannot be saved goes on. */
template <class T> ht_err save(ht_actor *actor, ht_args *out) noexcept
{
    try {
        std::as_const(self<T>()).save(*out);
        return out->err;
    } catch (...) {
        const caught e;

        ht_node_log(ht_actor_node(actor), HT_LOG_WARN, "CXX-EXCEPTION",
                    "err=%s text=%s", ht_errname(e.code), e.text);
        return e.code;
    }
}

template <class T, bool Launched>
ht_err restore(ht_actor *actor, const ht_saved *saved, ht_reader *in)
{
    if constexpr (Launched) {
        const auto unused =
            std::move(static_cast<launch_base *>(ht_state(actor))->itself);
    }
    ht_set_state(actor, nullptr);
    std::unique_ptr<holder> made = std::make_unique<holder_of<T>>(*saved, *in);

    if (in->err == HT_OK) {
        ht_set_state(actor, made.release());
    }
    return in->err;
}

template <class T, bool Launched> const ht_behavior_more *with_carry()
{
    static const ht_carry carry = {T::carried.kind,
                                   T::carried.version,
                                   save<T>,
                                   guard<restore<T, Launched>>,
                                   {}};
    static const ht_behavior_more more = [] {
        ht_behavior_more made = {};

        made.carry = &carry;
        return made;
    }();

    return &more;
}

/* A behavior must outlive its actors, and nothing tells when the last of them
 * has ended.  So each different service is copied once, and is never freed. */
template <class T, auto Init, bool Launched, class Service>
const ht_behavior *behavior_with(const Service &service)
{
    struct entry {
        Service service;
        ht_behavior behavior;
    };
    static auto *const entries = new std::forward_list<entry>;
    static std::mutex lock;
    const std::lock_guard<std::mutex> locked(lock);

    for (const entry &known : *entries) {
        if (std::memcmp(&known.service, &service, sizeof(service)) == 0) {
            return &known.behavior;
        }
    }
    entry &made = entries->emplace_front(entry{service, {}});

    made.behavior.init = guard<Init>;
    made.behavior.handle = ht_serve;
    made.behavior.terminate = terminate;
    made.behavior.service = &made.service.base;
    if constexpr (has_on_event<T>) {
        made.behavior.on_event = [](ht_actor *actor, const ht_event *event) {
            /* An error would replace the exception's text as the reason. */
            (void)guard<on_event<T>>(actor, event);
            return HT_OK;
        };
    }
    if constexpr (has_show<T>) {
        made.behavior.show = show<T>;
    }
    if constexpr (is_carried<T>) {
        made.behavior.more = with_carry<T, Launched>();
    }
    return &made.behavior;
}

} // namespace detail

/**
 * Returns the behavior of an actor whose state is an object of the class T, for
 * a supervisor, a pool, a kind or an entity.  The service is copied, and the
 * result is valid for ever.
 *
 * Each start of the actor constructs a new T: by its default constructor, or
 * else from the `void *` ht_actor_spec.arg.  The actor's end destroys it.  If T
 * has a public member on_event(const ht_event &), that gets the actor's events.
 * A member show(std::ostream &) const describes it for `hardtack inspect`.
 */
template <class T, class Service>
const ht_behavior *behavior(const Service &service)
{
    return detail::behavior_with<T, detail::init<T>, false>(service);
}

/**
 * Starts an actor as ht_spawn() does, with an object T(args...) that lives as
 * long as the actor.  The fields behavior and arg of spec are ignored.  The
 * arguments are copied or moved as by std::thread; use std::ref() for a
 * reference.  The constructor runs as the actor's init, and its exception is
 * thrown again here, unless it has waited before.
 */
template <class T, class Service, class... Args>
ht_ref
spawn(ht_node *node, ht_actor_spec spec, const Service &service, Args &&...args)
{
    using launch = detail::launch<std::decay_t<Args>...>;
    auto shared = std::make_shared<launch>(
        launch{{},
               std::tuple<std::decay_t<Args>...>(std::forward<Args>(args)...),
               nullptr});
    ht_ref ref;

    spec.behavior = detail::behavior_with<
        T, detail::init_launched<T, std::decay_t<Args>...>, true>(service);
    spec.arg = static_cast<detail::launch_base *>(shared.get());
    shared->itself = shared;
    if (const ht_err err = ht_spawn(node, &spec, &ref)) {
        shared->itself = nullptr;
        if (shared->failure) {
            std::rethrow_exception(shared->failure);
        }
        throw error(err, std::string("cannot start the actor \"") +
                             (spec.name != nullptr ? spec.name : "") +
                             "\": " + ht_strerror(err));
    }
    return ref;
}

/** The same for an actor that needs only a name, which may be nullptr. */
template <class T, class Service, class... Args>
ht_ref
spawn(ht_node *node, const char *name, const Service &service, Args &&...args)
{
    ht_actor_spec spec = {};

    spec.name = name;
    return ht::spawn<T>(node, spec, service, std::forward<Args>(args)...);
}

/**
 * Offers a kind as ht_kind_add() does.  Each of its actors has an object of the
 * class T, as with ht::behavior(), whose constructor can read ht::spawn_args().
 * An exception of the constructor is the error of the spawn.  `spec` may set
 * the further options.
 */
template <class T, class Service>
void offer(ht_node *node,
           const char *name,
           const Service &service,
           ht_kind_spec spec = {})
{
    spec.name = name;
    spec.actor.behavior = behavior<T>(service);
    check(ht_kind_add(node, &spec));
}

/* ---- the node ----------------------------------------------------------- */

/** Owns a running node, and converts to `ht_node *` for the C API.  Its
 * destructor stops the node, and must not run in an actor. */
class node
{
  public:
    /** Starts the node that a configuration file describes, together with parts
     * such as &ht_gateway_part.  It drains before it stops. */
    explicit node(const std::string &path,
                  std::vector<const ht_part *> parts = {})
        : state_(std::make_unique<state>())
    {
        start(path.c_str(), std::move(parts));
    }
    /** Starts a node without a file, for a program that runs only as a
     * subprocess, and so gets its settings from its parent. */
    explicit node(std::vector<const ht_part *> parts = {})
        : state_(std::make_unique<state>())
    {
        start(nullptr, std::move(parts));
    }
    /** Starts a node as ht_node_start() does. */
    explicit node(const ht_config &config) : state_(std::make_unique<state>())
    {
        started(ht_node_start(&config, &state_->plain));
    }

    /** Returns the node, or nullptr once it has stopped or was moved. */
    ht_node *get() const noexcept
    {
        return !state_                      ? nullptr
               : state_->program != nullptr ? ht_program_node(state_->program)
                                            : state_->plain;
    }
    operator ht_node *() const noexcept
    {
        return get();
    }

    /** Works as ht::spawn(), and takes its arguments after the node. */
    template <class T, class... Args> ht_ref spawn(Args &&...args)
    {
        return ht::spawn<T>(running(), std::forward<Args>(args)...);
    }
    /** Works as ht::offer(), and takes its arguments after the node. */
    template <class T, class Service>
    void offer(const char *name, const Service &service, ht_kind_spec spec = {})
    {
        ht::offer<T>(running(), name, service, spec);
    }
    /** Runs the entities of a type with objects of the class T, as
     * ht_entity_host() does.  `type` may set the further options. */
    template <class T, class Service>
    void host(const char *name,
              const Service &service,
              const ProtobufCMessageDescriptor &stored,
              ht_entity_type type = {})
    {
        type.actor.name = name;
        type.actor.behavior = behavior<T>(service);
        type.state = &stored;
        const ht_err err = ht_entity_host(running(), &type);

        check(err, err == HT_ENOENT ? "the node lacks ht_entity_part" : "");
    }
    /** Connects to a peer as ht_connect_wait() does. */
    void connect(const std::string &address)
    {
        started(ht_connect_wait(running(), address.c_str(), nullptr));
    }
    /**
     * Runs the node to its end; afterwards it has stopped, and its actors'
     * objects are destroyed.  A node from a file runs as under ht_run(), until
     * SIGTERM or SIGINT.  Any other node runs until ht_node_stop().
     */
    void run()
    {
        ht_node *const mine = running();

        if (state_->program != nullptr) {
            started(ht_program_run(std::exchange(state_->program, nullptr)));
        } else {
            check(ht_node_run(mine));
        }
        state_.reset();
    }

  private:
    struct state {
        std::vector<const ht_part *> parts;
        ht_config_file *file = nullptr;
        ht_program *program = nullptr;
        ht_node *plain = nullptr;

        ~state()
        {
            ht_program_stop(program);
            ht_node_free(plain);
            ht_config_free(file);
        }
    };

    void start(const char *path, std::vector<const ht_part *> parts)
    {
        parts.push_back(nullptr);
        state_->parts = std::move(parts);
        started(ht_config_load(path, state_->parts.data(), &state_->file));
        started(ht_program_start(state_->file, &state_->program));
    }
    static void started(ht_err err)
    {
        check(err, ht_start_error());
    }
    ht_node *running() const
    {
        check(get() != nullptr ? HT_OK : HT_ECLOSED, "the node has stopped");
        return get();
    }

    std::unique_ptr<state> state_;
};

/* ---- calling ------------------------------------------------------------ */

namespace detail
{

struct free_message {
    void operator()(void *message) const noexcept
    {
        protobuf_c_message_free_unpacked(
            static_cast<ProtobufCMessage *>(message), nullptr);
    }
};

/* The type of the client functions that protoc generates. */
template <class In, class Out>
using client_function = void (*)(ProtobufCService *,
                                 const In *,
                                 void (*)(const Out *, void *),
                                 void *);

/* Owns the encoded arguments of a message. */
struct arguments : ht_args {
    arguments() : ht_args()
    {
    }
    template <class In> explicit arguments(const In &in) : arguments()
    {
        if (!std::is_same_v<In, Hardtack__None>) {
            ht_args_message(this, &in.base);
        }
        check(err);
    }
    arguments(const arguments &) = delete;
    arguments &operator=(const arguments &) = delete;
    ~arguments()
    {
        ht_args_fini(this);
    }
};

inline void note_method(ProtobufCService *service,
                        unsigned index,
                        const ProtobufCMessage *,
                        ProtobufCClosure,
                        void *found) noexcept
{
    *static_cast<const ProtobufCMethodDescriptor **>(found) =
        &service->descriptor->methods[index];
}

/* The generated function tells a service which method it stands for. */
template <class In, class Out>
const ProtobufCMethodDescriptor &
method_in(const ProtobufCServiceDescriptor &service,
          client_function<In, Out> method,
          const In &in)
{
    ProtobufCService probe = {&service, note_method, nullptr};
    const ProtobufCMethodDescriptor *found = nullptr;

    method(&probe, &in, nullptr, &found);
    return *found;
}

} // namespace detail

/** Owns a protobuf-c message and all its fields. */
template <class T> using message = std::unique_ptr<T, detail::free_message>;

/** Returns a deep copy of a message, such as a request that is needed after
 * its method has returned. */
template <class T> message<T> copy(const T &from)
{
    message<T> made(static_cast<T *>(std::calloc(1, sizeof(T))));

    check(made ? HT_OK : HT_ENOMEM);
    protobuf_c_message_init(from.base.descriptor, made.get());
    check(ht_message_merge(made.get(), &from));
    return made;
}

/** The destination of calls.  It converts from the name of an actor on any
 * node or of an entity, from a ref, and from an ht_dest. */
struct dest : ht_dest {
    dest(const ht_dest &to) : ht_dest(to)
    {
    }
    dest(const char *actor) : ht_dest()
    {
        name = actor;
    }
    dest(const std::string &actor) : dest(actor.c_str())
    {
    }
    dest(ht_ref actor) : ht_dest()
    {
        ref = actor;
    }
};

/**
 * Owns an ht_stub.  It converts to the first argument of the client functions
 * that protoc generates, which is how an actor calls without waiting.  The
 * destination is copied.  A stub may be destroyed after its node.
 */
class stub
{
  public:
    stub(ht_node *node,
         const dest &to,
         const ProtobufCServiceDescriptor &service)
        : node_(node), many_(to.all)
    {
        ht_stub *made = nullptr;

        check(ht_stub_new_dest(node, &to, &service, &made));
        stub_.reset(made);
    }

    ht_stub *get() const noexcept
    {
        return stub_.get();
    }
    operator ProtobufCService *() const noexcept
    {
        return ht_stub_service(get());
    }

    /**
     * Calls a method, given as its generated client function, and waits for the
     * answer.  It may be used outside actors, and in an actor that has
     * ht_actor_spec.waits.  Elsewhere it throws HT_EINVAL, and sends nothing.
     */
    template <class In, class Out>
    message<Out> call(detail::client_function<In, Out> method, const In &in)
    {
        struct result {
            message<Out> out;
            std::exception_ptr failure;
        } got;
        const auto keep = [](const Out *out, void *arg) noexcept {
            auto *to = static_cast<result *>(arg);
            const char *reason = "";

            try {
                const ht_err err = ht_stub_error(&reason);

                check(err, reason);
                to->out = ht::copy(*out);
            } catch (...) {
                to->failure = std::current_exception();
            }
        };

        if (!std::is_same_v<Out, Hardtack__None>) {
            check(many_ ? HT_EINVAL : HT_OK, "call() takes only one answer");
            check(ht_may_wait(node_) ? HT_OK : HT_EINVAL,
                  "this actor or thread cannot wait for an answer");
        }
        method(*this, &in, keep, &got);
        if (got.failure) {
            std::rethrow_exception(got.failure);
        }
        return std::move(got.out);
    }
    /** Sends a cast.  It does not wait, so any actor may use it. */
    template <class In>
    void cast(detail::client_function<In, Hardtack__None> method, const In &in)
    {
        call(method, in);
    }

  private:
    struct free_stub {
        void operator()(ht_stub *stub) const noexcept
        {
            ht_stub_free(stub);
        }
    };

    ht_node *node_;
    bool many_;
    std::unique_ptr<ht_stub, free_stub> stub_;
};

/** Owns a call that is answered by many messages, and cancels it when it is
 * destroyed.  That must happen before its node stops. */
template <class Out> class stream
{
  public:
    /** Calls a method, given as its generated client function, as
     * ht_stream_open() does. */
    template <class In>
    stream(ht_node *node,
           dest to,
           const ProtobufCServiceDescriptor &service,
           detail::client_function<In, Out> method,
           const In &in)
        : node_(node)
    {
        const auto &found = detail::method_in(service, method, in);
        const detail::arguments args(in);

        type_ = found.output;
        to.input = found.input;
        check(ht_stream_open(node, &to, found.name, args.data, args.len,
                             &stream_));
    }
    stream(stream &&other) noexcept
        : node_(other.node_), type_(other.type_),
          stream_(std::exchange(other.stream_, {}))
    {
    }
    stream &operator=(stream other) noexcept
    {
        std::swap(node_, other.node_);
        std::swap(type_, other.type_);
        std::swap(stream_, other.stream_);
        return *this;
    }
    ~stream()
    {
        if (stream_.id != 0) {
            ht_stream_close(node_, stream_);
        }
    }

    /** Returns the handle, for ht_stream_next_async(). */
    ht_stream get() const noexcept
    {
        return stream_;
    }
    /** Waits for the next message as ht_stream_next_wait() does.  Returns an
     * empty pointer at the end of the stream. */
    message<Out> next(uint32_t timeout_ms = 0)
    {
        ht_reply got = {};
        const std::unique_ptr<ht_reply, void (*)(ht_reply *)> owner(
            &got, ht_reply_fini);
        const ht_err err =
            stream_.id != 0
                ? ht_stream_next_wait(node_, stream_, timeout_ms, &got)
                : HT_ECLOSED;

        if (err == HT_ECLOSED) {
            stream_ = {};
            return nullptr;
        }
        check(err, got.reason);
        ht_reader reader = ht_reader_reply(&got);
        message<Out> out(
            reinterpret_cast<Out *>(ht_read_message(&reader, type_)));

        check(ht_read_end(&reader));
        return out;
    }

  private:
    ht_node *node_;
    const ProtobufCMessageDescriptor *type_ = nullptr;
    ht_stream stream_ = {};
};

/* ---- sequential code ---------------------------------------------------- */

/** Sends a cast, given as its generated client function, and waits for room as
 * ht_cast_wait() does. */
template <class In>
void cast_wait(ht_node *node,
               dest to,
               const ProtobufCServiceDescriptor &service,
               detail::client_function<In, Hardtack__None> method,
               const In &in)
{
    const auto &found = detail::method_in(service, method, in);
    const detail::arguments args(in);

    to.input = found.input;
    check(ht_cast_wait(node, &to, found.name, args.data, args.len));
}

namespace detail
{
inline std::optional<ht_received> receive(ht_actor *actor, uint32_t timeout_ms)
{
    ht_received got = {};
    const ht_err err = ht_receive_any(actor, timeout_ms, &got);

    if (err == HT_ETIMEDOUT) {
        return std::nullopt;
    }
    check(err);
    return got;
}
} // namespace detail

/** Takes the next message or event of the running actor, as ht_receive_any()
 * does.  Returns nothing after the timeout. */
inline std::optional<ht_received> receive(uint32_t timeout_ms = HT_INFINITE)
{
    return detail::receive(ht_current(), timeout_ms);
}

/** Owns the mailbox of the thread that has made it, as ht_attach() gives it. It
 * converts to `ht_actor *` for the C API, and must stay on that thread. */
class mailbox
{
  public:
    explicit mailbox(ht_node *node, const ht_actor_spec &spec = {})
    {
        check(ht_attach(node, &spec, &self_));
    }
    mailbox(const mailbox &) = delete;
    mailbox &operator=(const mailbox &) = delete;
    ~mailbox()
    {
        ht_detach(self_);
    }

    operator ht_actor *() const noexcept
    {
        return self_;
    }
    /** Returns the descriptor of ht_attach_fd(). */
    int fd() const noexcept
    {
        return ht_attach_fd(self_);
    }
    /** Works as ht::receive(). */
    std::optional<ht_received> receive(uint32_t timeout_ms = HT_INFINITE)
    {
        return detail::receive(self_, timeout_ms);
    }

  private:
    ht_actor *self_ = nullptr;
};

/** Runs body(ht_actor *self) as a new actor that may wait, and blocks until it
 * has ended, as ht_act_wait() does.  The body's exception ends that actor
 * abnormally, and is thrown again here. */
template <class Body> void act(ht_node *node, Body body)
{
    struct job {
        Body &body;
        std::exception_ptr failure;
    } mine = {body, nullptr};
    const auto run = [](ht_actor *actor, void *arg) noexcept {
        try {
            static_cast<job *>(arg)->body(actor);
            return HT_OK;
        } catch (...) {
            static_cast<job *>(arg)->failure = std::current_exception();
            return detail::caught().code;
        }
    };
    const ht_err err = ht_act_wait(node, run, &mine);

    if (mine.failure) {
        std::rethrow_exception(mine.failure);
    }
    check(err);
}

/* ---- actors on other nodes ---------------------------------------------- */

/** An ht_remote_spec that owns its arguments, which are one protobuf message.
 * Set its other members, and pass it to ht::spawn_on() or to a supervisor. */
class remote : public ht_remote_spec
{
  public:
    remote(const char *of_kind) : ht_remote_spec()
    {
        kind = of_kind;
    }
    template <class In>
    remote(const char *of_kind, const In &in) : remote(of_kind)
    {
        owned_ = std::make_shared<const detail::arguments>(in);
        args = owned_->data;
        args_len = owned_->len;
    }

  private:
    std::shared_ptr<const detail::arguments> owned_;
};

/** Starts an actor on a node that offers its kind, as ht_spawn_on_wait()
 * does. */
inline ht_ref spawn_on(ht_node *node, const remote &spec)
{
    ht_ref ref = {};

    if (const ht_err err = ht_spawn_on_wait(node, &spec, &ref)) {
        throw error(err, ht_spawn_error());
    }
    return ref;
}

/** Returns the message with which the running actor was spawned as a kind.
 * Throws HT_EARGS if its arguments are no message of this type.  `hardtack
 * spawn` can give the message as a JSON object; see ht_spawn_expect(). */
template <class In>
message<In> spawn_args(const ProtobufCMessageDescriptor &type)
{
    check(ht_current() != nullptr && type.sizeof_message == sizeof(In)
              ? HT_OK
              : HT_EINVAL);
    const ht_bytes args = ht_spawn_args(ht_current());
    ht_reader reader = ht_reader_block(args.data, args.len);
    message<In> in(reinterpret_cast<In *>(ht_read_message(&reader, &type)));

    if (ht_read_end(&reader) != HT_OK) {
        ht_spawn_expect(ht_current(), &type);
        throw error(HT_EARGS,
                    std::string("the arguments must be a ") + type.name);
    }
    return in;
}

/* ---- looking inside ----------------------------------------------------- */

/** Gives the running actor a label, as ht_set_label() does. */
inline void set_label(const std::string &label)
{
    check(ht_set_label(ht_current(), label.c_str()));
}

/** Describes an actor of any node, as ht_inspect_wait() does. */
inline std::string inspect(ht_node *node, const dest &actor)
{
    ht_reply got = {};
    const std::unique_ptr<ht_reply, void (*)(ht_reply *)> owner(&got,
                                                                ht_reply_fini);
    const ht_err err = ht_inspect_wait(node, &actor, &got);

    check(err, got.reason);
    return std::string(static_cast<const char *>(got.data), got.len);
}

} // namespace ht

#endif // HARDTACK_HPP
