// A player in a world of zones.
#pragma once

#include <linkstead/match.hpp>

namespace linkstead {

/// Follows a player from zone to zone, from Client::enter or Client::resume. Its inputs, seat and state are
/// those of the latest visit that a poll has delivered. Destroying it stops following the player, who keeps
/// the seat for the zone's grace period.
template <class Type>
class [[nodiscard]] ZoneClient : private Match<Type> {
public:
    /// Creates a client that is in no zone.
    ZoneClient() = default;

    ZoneClient(const std::shared_ptr<detail::Dispatcher>& dispatcher, const Type& type,
               const std::string& name, bool resume) {
        this->shared_->is_zone = true;
        this->open(dispatcher, type, [&](linkstead_client* client, std::uint64_t* id) {
            return linkstead_zone_enter(client, type.module_id, name.c_str(), resume, id);
        });
    }

    /// The handler runs for each visit, including the first, and before its states. Ticks and sequence
    /// numbers start again, so create the clock, the predictor and the buffer there.
    void on_visit(std::function<void(const linkstead_seat&)> handler) { this->on_joined(std::move(handler)); }

    /// The handler runs once, with an error such as NO_ZONE, LEFT or SESSION_CLOSED.
    void on_end(std::function<void(const Error&)> handler) {
        Match<Type>::on_end(
            [handler = std::move(handler)](const auto& end) { detail::call(handler, end.error()); });
    }

    /// A name such as "town", or "town#2" for a copy; empty before the first visit.
    const std::string& zone() const { return this->shared_->zone; }
    /// Why the player is not where it was sent; otherwise empty.
    const std::string& reason() const { return this->shared_->reason; }

    using Match<Type>::input;
    using Match<Type>::is_recovering;
    using Match<Type>::on_state;
    using Match<Type>::seat;
    using Match<Type>::state;

    /// Logs the player out, also during a crossing, and completes once the payload is saved.
    using Match<Type>::leave;
};

}  // namespace linkstead
