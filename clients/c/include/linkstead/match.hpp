// A joined match, real-time or turn-based.
#pragma once

#include <algorithm>
#include <linkstead/dispatcher.hpp>
#include <linkstead/packet.hpp>

namespace linkstead {

/// The permission to join one match.
struct Ticket {
    /// 0 is the account's current match.
    std::uint64_t match_id = 0;
    /// If it is empty, a join requests one.
    std::string token{};
};

/// A decoded linkstead_state, whose fields it has.
template <class Entity>
struct State {
    std::uint64_t epoch = 0;
    std::uint64_t tick = 0;
    std::uint64_t processed = 0;
    std::uint64_t elapsed_ms = 0;
    bool is_predicted = false;
    /// By ascending id.
    std::vector<std::pair<std::uint32_t, Entity>> entities;

    /// Returns the entity with this id, or null.
    const Entity* find(std::uint32_t id) const {
        const auto is_before = [](const auto& entry, std::uint32_t other) { return entry.first < other; };
        const auto found = std::lower_bound(entities.begin(), entities.end(), id, is_before);
        return found != entities.end() && found->first == id ? &found->second : nullptr;
    }
};

/// Returns nothing if an entity is malformed.
template <class Entity>
std::optional<State<Entity>> decode_state(const linkstead_state& raw) {
    State<Entity> state{raw.epoch, raw.tick, raw.processed, raw.elapsed_ms, raw.is_predicted, {}};
    if (raw.entity_count > proto::kElementBytesMax / sizeof(Entity)) return std::nullopt;
    state.entities.resize(raw.entity_count);
    for (std::size_t at = 0; at < raw.entity_count; ++at) {
        state.entities[at].first = raw.entities[at].id;
        if (!decode(detail::view(raw.entities[at].body), state.entities[at].second)) return std::nullopt;
    }
    return state;
}

/// The reply to an input. `reply` is empty if `rejection` is not 0.
template <class Reply>
struct Applied : linkstead_applied {
    Reply reply;
};

/// The result of a match.
template <class Summary>
struct Outcome {
    std::uint64_t match_id = 0;
    std::uint64_t tick = 0;
    /// Why the match was aborted; empty if it ended normally.
    std::string aborted;
    /// The accounts by seat.
    std::map<std::uint32_t, std::string> players;
    Summary summary;
};

namespace detail {

template <class Summary>
Result<Outcome<Summary>> decode_outcome(const linkstead_event& event, const char* name) {
    const linkstead_outcome& raw = *event.outcome;
    Outcome<Summary> outcome{raw.match_id, raw.tick, raw.aborted, {}, {}};
    for (std::size_t at = 0; at < raw.player_count; ++at)
        outcome.players[raw.players[at].seat] = raw.players[at].account;
    if (!decode(view(event.body), outcome.summary)) return undecodable(name);
    return outcome;
}

}  // namespace detail

/// A player or spectator in one match, from Client::join. It rejoins after failures and resends unanswered
/// inputs. Destroying it disconnects from the match but keeps the seat. `Type` is the decltype of the
/// generated constant.
template <class Type>
class [[nodiscard]] Match {
public:
    using Input = typename Type::Input;
    using Reply = typename Type::Reply;
    using Entity = typename Type::Entity;
    using Summary = typename Type::Summary;

    /// Creates a match that is not joined.
    Match() = default;

    Match(const std::shared_ptr<detail::Dispatcher>& dispatcher, const Type& type, const Ticket& ticket) {
        open(dispatcher, type, [&](linkstead_client* client, std::uint64_t* id) {
            return linkstead_match_join(client, type.module_id, ticket.match_id, detail::borrow(ticket.token),
                                        id);
        });
    }

    void on_joined(std::function<void(const linkstead_seat&)> handler) {
        shared_->on_joined = std::move(handler);
    }
    void on_state(std::function<void(const State<Entity>&)> handler) {
        shared_->on_state = std::move(handler);
    }
    /// The handler runs once, with the result or with the error that ended the join.
    void on_end(std::function<void(Result<Outcome<Summary>>)> handler) {
        shared_->on_end = std::move(handler);
    }

    /// The handler gets each packet after the state that names its sender. Packets, gaps and reports of
    /// throttling wait until it is set.
    void on_packet(std::function<void(const ReceivedPacket&)> handler) {
        shared_->on_packet = std::move(handler);
        if (const auto dispatcher = operation_.dispatcher()) {
            linkstead_match_receive_packets(dispatcher->client, operation_.id());
        }
    }
    /// The handler runs where reliable packets may be missing: those of one seat, or else of any.
    void on_gap(std::function<void(std::optional<std::uint32_t>)> handler) {
        shared_->on_gap = std::move(handler);
    }
    /// The handler gets the number of this client's packets that were dropped at a limit.
    void on_throttled(std::function<void(std::uint64_t)> handler) {
        shared_->on_throttled = std::move(handler);
    }

    /// Empty before the join has succeeded.
    const std::optional<linkstead_seat>& seat() const { return shared_->seat; }
    /// The newest state; empty before the first.
    const std::optional<State<Entity>>& state() const { return shared_->state; }

    /// Returns whether the client is rejoining after a failure. Inputs are held meanwhile.
    bool is_recovering() const {
        bool result = false;
        if (const auto dispatcher = operation_.dispatcher()) {
            linkstead_match_is_recovering(dispatcher->client, operation_.id(), &result);
        }
        return result;
    }

    /// Sends an input after the join has succeeded. Returns its sequence number, or 0 if it was not sent.
    /// `seen_tick` is the tick on the player's screen, by default that of `state()`.
    std::uint64_t input(const Input& message, std::function<void(Result<Applied<Reply>>)> done = nullptr,
                        std::optional<std::uint64_t> seen_tick = std::nullopt) {
        const auto convert = [name = shared_->name](const linkstead_event& event) -> Result<Applied<Reply>> {
            Applied<Reply> applied{*event.applied, {}};
            if (!decode(detail::view(event.body), applied.reply)) return detail::undecodable(name);
            return applied;
        };
        const std::uint64_t tick = seen_tick.value_or(state() ? state()->tick : 0);
        std::uint64_t sequence = 0;
        start(detail::completion<Applied<Reply>>(std::move(done), convert), [&](auto* client, auto* id) {
            return linkstead_match_input(client, operation_.id(), detail::borrow(encode(message)), tick,
                                         &sequence, id);
        });
        return sequence;
    }

    /// Queues a reliable packet after the join has succeeded. Returns the status of
    /// linkstead_match_send_packet.
    linkstead_status send_packet(std::uint32_t channel, std::string_view data,
                                 const Recipients& to = Recipients::all()) {
        return queue_packet(channel, data, to, 0);
    }

    /// Like `send_packet`, for a packet that may be lost or overtaken.
    linkstead_status send_unreliable_packet(std::uint32_t channel, std::string_view data,
                                            const Recipients& to = Recipients::all()) {
        return queue_packet(channel, data, to, LINKSTEAD_PACKET_UNRELIABLE);
    }

    /// Gives up the seat for good once all inputs are answered.
    void leave(std::function<void(Result<Empty>)> done = nullptr) {
        start(detail::reply<Empty>(std::move(done), shared_->name),
              [&](auto* client, auto* id) { return linkstead_match_leave(client, operation_.id(), id); });
    }

private:
    template <class>
    friend class ZoneClient;

    struct Shared {
        const char* name = "";
        bool is_zone = false;
        std::string zone;
        std::string reason;
        std::optional<linkstead_seat> seat;
        std::optional<State<Entity>> state;
        std::function<void(const linkstead_seat&)> on_joined;
        std::function<void(const State<Entity>&)> on_state;
        std::function<void(Result<Outcome<Summary>>)> on_end;
        std::function<void(const ReceivedPacket&)> on_packet;
        std::function<void(std::optional<std::uint32_t>)> on_gap;
        std::function<void(std::uint64_t)> on_throttled;

        std::optional<Error> receive(const linkstead_event& event) {
            if (event.kind == LINKSTEAD_EVENT_KIND_JOINED) {
                // The events of a library without zones lack the field `visit`.
                if (is_zone) {
                    zone = event.visit->zone;
                    reason = event.visit->reason;
                    state.reset();
                }
                detail::call(on_joined, seat.emplace(*event.seat));
            } else if (event.kind == LINKSTEAD_EVENT_KIND_STATE) {
                auto next = decode_state<Entity>(*event.state);
                if (!next) return detail::undecodable(name);
                detail::call(on_state, state.emplace(std::move(*next)));
            } else if (event.kind == LINKSTEAD_EVENT_KIND_ENDED) {
                detail::call(on_end, detail::decode_outcome<Summary>(event, name));
            } else if (event.kind == LINKSTEAD_EVENT_KIND_PACKET) {
                detail::call(on_packet, ReceivedPacket{*event.packet, detail::view(event.body)});
            } else if (event.kind == LINKSTEAD_EVENT_KIND_GAP) {
                detail::call(on_gap, event.gap->has_seat ? std::optional(event.gap->seat) : std::nullopt);
            } else if (event.kind == LINKSTEAD_EVENT_KIND_THROTTLED) {
                detail::call(on_throttled, event.number);
            }
            return std::nullopt;
        }
    };

    template <class Begin>
    void open(const std::shared_ptr<detail::Dispatcher>& dispatcher, const Type& type, const Begin& begin) {
        shared_->name = type.name;
        const std::weak_ptr<Shared> weak = shared_;
        const auto on_event = [weak](const linkstead_event& event) {
            const auto shared = weak.lock();
            return shared ? shared->receive(event) : std::nullopt;
        };
        const auto on_error = [weak](const Error& error) {
            if (const auto shared = weak.lock()) detail::call(shared->on_end, error);
        };
        operation_ = {dispatcher, dispatcher->start({on_event, on_error}, begin)};
    }

    template <class Begin>
    void start(detail::Listener listener, const Begin& begin) {
        if (const auto dispatcher = operation_.dispatcher()) dispatcher->start(std::move(listener), begin);
    }

    linkstead_status queue_packet(std::uint32_t channel, std::string_view data, const Recipients& to,
                                  std::uint32_t flags) {
        const auto dispatcher = operation_.dispatcher();
        if (!dispatcher || dispatcher->client == nullptr) return LINKSTEAD_STATUS_CLOSED;

        return linkstead_match_send_packet(dispatcher->client, operation_.id(), channel, detail::borrow(data),
                                           flags | to.flags_, to.seats_.data(), to.seats_.size());
    }

    std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
    detail::Operation operation_;
};

}  // namespace linkstead
