// The packets that players send each other in a Match.
#pragma once

#include <linkstead/linkstead.h>

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace linkstead {

/// The receivers of a packet.
class Recipients {
public:
    /// All other players, and the spectators.
    static Recipients all() { return {0, {}}; }
    /// The leader, even if that is the sender.
    static Recipients leader() { return {LINKSTEAD_PACKET_TO_LEADER, {}}; }
    /// At least one seat. They may include the sender's.
    static Recipients seats(std::vector<std::uint32_t> list) {
        return {LINKSTEAD_PACKET_TO_SEATS, std::move(list)};
    }

private:
    template <class>
    friend class Match;

    Recipients(std::uint32_t flags, std::vector<std::uint32_t> list)
        : flags_(flags), seats_(std::move(list)) {}

    std::uint32_t flags_;
    std::vector<std::uint32_t> seats_;
};

/// A packet from a player. `data` is valid until the handler returns.
struct ReceivedPacket : linkstead_packet {
    std::string_view data;
};

}  // namespace linkstead
