// One player's connection.
#pragma once

#include <linkstead/match.hpp>
#include <linkstead/subscription.hpp>
#include <linkstead/zone.hpp>

namespace linkstead {

/// A linkstead_options with its size set. Its texts must live only until the Client is constructed.
struct Options : linkstead_options {
    explicit Options(const char* gateways, const char* login_file = nullptr) : linkstead_options{} {
        size = sizeof(linkstead_options);
        url = gateways;
        storage_path = login_file;
    }
};

/// A request with its number, from Client::number. It runs at most once, however often it is sent.
template <class Reply>
class Numbered {
public:
    /// The number that the handler sees in the request's id field.
    std::uint64_t number() const { return number_; }

private:
    friend class Client;
    Numbered(detail::Operation operation, const char* name, std::uint64_t issued)
        : operation_(std::move(operation)), name_(name), number_(issued) {}

    detail::Operation operation_;
    const char* name_;
    std::uint64_t number_;
};

/// Use a client and its subscriptions and matches from one thread at a time. Handlers run only inside `poll`.
/// They may start operations and destroy any of these objects. The handler of a request runs once, unless the
/// request is cancelled or the client is destroyed first. A moved-from object may only be assigned to or
/// destroyed.
class Client {
public:
    /// The handler of an operation. The nested name keeps it out of template argument deduction.
    template <class T>
    using Done = std::common_type_t<std::function<void(Result<T>)>>;

    /// Starts to connect and log in.
    explicit Client(const linkstead_options& options) {
        dispatcher_->on_client_event = [handlers = handlers_](const linkstead_event& event) {
            handlers->receive(event);
        };
        const linkstead_status status = linkstead_connect(&options, &dispatcher_->client);
        if (status == LINKSTEAD_STATUS_OK) return;
        dispatcher_->defer(
            [handlers = handlers_, status] { detail::call(handlers->on_closed, Error(status)); });
    }
    Client(Client&&) noexcept = default;
    Client& operator=(Client&& other) noexcept {
        Client previous(std::move(other));
        std::swap(dispatcher_, previous.dispatcher_);
        std::swap(handlers_, previous.handlers_);
        return *this;
    }
    /// Blocks like linkstead_free.
    ~Client() {
        if (dispatcher_) dispatcher_->is_abandoned = true;
    }

    /// Runs the handlers of the waiting events. Returns OK until the client has ended. If a handler throws,
    /// the other events are still delivered, and the first exception then leaves this function.
    linkstead_status poll() { return std::shared_ptr<detail::Dispatcher>(dispatcher_)->poll(); }

    linkstead_status close() { return linkstead_close(dispatcher_->client); }
    linkstead_status probe() { return linkstead_probe(dispatcher_->client); }
    linkstead_status reconnect() { return linkstead_reconnect(dispatcher_->client); }
    linkstead_status provide_token(const char* token) {
        return linkstead_provide_token(dispatcher_->client, token);
    }

    /// The account of the latest login; empty before the first.
    const std::string& account() const { return handlers_->account; }
    /// Returns whether a login of this client created its account.
    bool is_new_account() const { return handlers_->is_new_account; }

    /// The handler runs after each login and resume. The texts of its argument are valid until it returns.
    void on_connected(std::function<void(const linkstead_login&)> handler) {
        handlers_->on_connected = std::move(handler);
    }
    void on_queued(std::function<void(const linkstead_queued&)> handler) {
        handlers_->on_queued = std::move(handler);
    }
    /// With the option `fresh_tokens`, each login waits for `provide_token`, which may be called later.
    void on_token_needed(std::function<void()> handler) { handlers_->on_token_needed = std::move(handler); }
    /// The handler gets the secret text for the option `saved_login`.
    void on_save_login(std::function<void(std::string_view)> handler) {
        handlers_->on_save_login = std::move(handler);
    }
    /// The handler gets the server's errors outside requests, and pushes that cannot be decoded.
    void on_report(std::function<void(const Error&)> handler) { handlers_->on_report = std::move(handler); }
    /// The handler runs when the client starts to reconnect.
    void on_lost(std::function<void(const Error&)> handler) { handlers_->on_lost = std::move(handler); }
    /// The handler runs if reliable pushes were dropped, so that the game must reload its state.
    void on_resync(std::function<void()> handler) { handlers_->on_resync = std::move(handler); }
    void on_closed(std::function<void(const Error&)> handler) { handlers_->on_closed = std::move(handler); }

    /// Sets the handler of one push, or removes it with nullptr.
    template <class M>
    void on(const Push<M>& push, std::common_type_t<std::function<void(const M&)>> handler) {
        auto& handlers = *handlers_;
        handlers.pushes[{push.module_id, push.protocol_id}] = [&handlers, handler,
                                                               push](const linkstead_event& event) {
            const Result<M> message = detail::decode_body<M>(event, push.name);
            message ? detail::call(handler, *message) : detail::call(handlers.on_report, message.error());
        };
    }

    /// Sends a message that has no reply.
    template <class M>
    linkstead_status notify(const Notify<M>& protocol, const typename Notify<M>::Message& message) {
        const std::string body = encode(message);
        return linkstead_notify(dispatcher_->client, protocol.module_id, protocol.protocol_id,
                                detail::borrow(body));
    }

    /// Sends a request. Returns an id for `cancel`. A `timeout_ms` of 0 selects the option
    /// `request_timeout_ms`. A request of a `once` handler whose id is 0 is a `request_once`, with that
    /// timeout for each attempt.
    template <class Q, class A>
    std::uint64_t request(const Rpc<Q, A>& rpc, const typename Rpc<Q, A>::Request& message,
                          Done<A> done = nullptr, std::uint32_t timeout_ms = 0) {
        return dispatcher_->start(detail::reply<A>(std::move(done), rpc.name), [&](auto* client, auto* id) {
            return linkstead_request_tagged(client, rpc.module_id, rpc.protocol_id, rpc.once_tag,
                                            detail::borrow(encode(message)), timeout_ms, id);
        });
    }

    /// Sends a request of a `once` handler, and resends it after a lost reply; leave the message's id field
    /// 0.
    template <class Q, class A>
    std::uint64_t request_once(const Rpc<Q, A>& rpc, const typename Rpc<Q, A>::Request& message,
                               Done<A> done = nullptr) {
        return dispatcher_->start(detail::reply<A>(std::move(done), rpc.name), [&](auto* client, auto* id) {
            return linkstead_request_once(client, rpc.module_id, rpc.protocol_id,
                                          detail::borrow(encode(message)), id);
        });
    }

    /// Numbers a request of a `once` handler, for a game that decides about each resend itself.
    template <class Q, class A>
    std::uint64_t number(const Rpc<Q, A>& rpc, const typename Rpc<Q, A>::Request& message,
                         Done<Numbered<A>> done) {
        const auto convert = [weak = std::weak_ptr(dispatcher_),
                              name = rpc.name](const linkstead_event& event) {
            return Result<Numbered<A>>(Numbered<A>({weak, event.id}, name, event.number));
        };
        return dispatcher_->start(detail::completion<Numbered<A>>(std::move(done), convert),
                                  [&](auto* client, auto* id) {
                                      return linkstead_number(client, rpc.module_id, rpc.protocol_id,
                                                              detail::borrow(encode(message)), id);
                                  });
    }

    /// Sends a request that this client has numbered.
    template <class A>
    std::uint64_t request(const Numbered<A>& numbered, Done<A> done = nullptr) {
        const std::uint64_t held =
            numbered.operation_.dispatcher() == dispatcher_ ? numbered.operation_.id() : 0;
        return dispatcher_->start(
            detail::reply<A>(std::move(done), numbered.name_),
            [&](auto* client, auto* id) { return linkstead_request_numbered(client, held, id); });
    }

    /// Drops the handler of a request, which the server may still execute.
    void cancel(std::uint64_t id) { dispatcher_->cancel(id); }

    template <class Q, class A>
    Subscription<A> subscribe(const View<Q, A>& view, const typename View<Q, A>::Request& arguments = {}) {
        return {dispatcher_, view, arguments};
    }

    /// Joins a match, by default the account's current one, for which it waits while the account is in a
    /// queue.
    template <class Type>
    Match<const Type> join(const Type& type, const Ticket& ticket = {}) {
        return {dispatcher_, type, ticket};
    }

    /// Enters a zone. A player who is still in a zone continues there instead, and its earlier client ends.
    template <class Type>
    ZoneClient<const Type> enter(const Type& type, const std::string& name) {
        return {dispatcher_, type, name, false};
    }

    /// Like `enter`, but first tries the zone in which the player logged out.
    template <class Type>
    ZoneClient<const Type> resume(const Type& type, const std::string& fallback) {
        return {dispatcher_, type, fallback, true};
    }

    /// Requests a ticket without joining.
    template <class Type>
    std::uint64_t ticket(const Type& type, std::uint64_t match_id, Done<Ticket> done) {
        const auto convert = [](const linkstead_event& event) {
            return Ticket{event.number, std::string(detail::view(event.body))};
        };
        return dispatcher_->start(detail::completion<Ticket>(std::move(done), convert),
                                  [&](auto* client, auto* id) {
                                      return linkstead_match_ticket(client, type.module_id, match_id, id);
                                  });
    }

    /// Requests the result of a match that has ended.
    template <class Type, class Summary = typename Type::Summary>
    std::uint64_t result(const Type& type, std::uint64_t match_id, Done<Outcome<Summary>> done) {
        const auto convert = [name = type.name](const linkstead_event& event) {
            return detail::decode_outcome<Summary>(event, name);
        };
        return dispatcher_->start(detail::completion<Outcome<Summary>>(std::move(done), convert),
                                  [&](auto* client, auto* id) {
                                      return linkstead_match_result(client, type.module_id, match_id, id);
                                  });
    }

private:
    struct Handlers {
        std::string account;
        bool is_new_account = false;
        std::function<void(const linkstead_login&)> on_connected;
        std::function<void(const linkstead_queued&)> on_queued;
        std::function<void()> on_token_needed;
        std::function<void(std::string_view)> on_save_login;
        std::function<void(const Error&)> on_report;
        std::function<void(const Error&)> on_lost;
        std::function<void()> on_resync;
        std::function<void(const Error&)> on_closed;
        std::map<std::pair<std::int32_t, std::int32_t>, std::function<void(const linkstead_event&)>> pushes;

        void receive(const linkstead_event& event) {
            switch (event.kind) {
                case LINKSTEAD_EVENT_KIND_CONNECTED:
                    account = event.login->account;
                    is_new_account = event.login->is_new_account;
                    return detail::call(on_connected, *event.login);
                case LINKSTEAD_EVENT_KIND_QUEUED: return detail::call(on_queued, *event.queued);
                case LINKSTEAD_EVENT_KIND_TOKEN_NEEDED: return detail::call(on_token_needed);
                case LINKSTEAD_EVENT_KIND_SAVE_LOGIN:
                    return detail::call(on_save_login, detail::view(event.body));
                case LINKSTEAD_EVENT_KIND_PUSH: return push(event);
                case LINKSTEAD_EVENT_KIND_REPORT: return detail::call(on_report, Error(*event.error));
                case LINKSTEAD_EVENT_KIND_LOST: return detail::call(on_lost, Error(*event.error));
                case LINKSTEAD_EVENT_KIND_RESYNC: return detail::call(on_resync);
                case LINKSTEAD_EVENT_KIND_CLOSED: return detail::call(on_closed, Error(*event.error));
                default: return;
            }
        }

        void push(const linkstead_event& event) {
            const auto found = pushes.find({event.module_id, event.protocol_id});
            if (found != pushes.end()) detail::call(found->second, event);
        }
    };

    std::shared_ptr<Handlers> handlers_ = std::make_shared<Handlers>();
    std::shared_ptr<detail::Dispatcher> dispatcher_ = std::make_shared<detail::Dispatcher>();
};

}  // namespace linkstead
