// The types of the constants that `GAME types cpp` generates.
#pragma once

#include <linkstead/protobuf.hpp>

namespace linkstead {

/// A request and its reply.
template <class Q, class A>
struct Rpc {
    using Request = Q;
    using Reply = A;
    const char* name;
    std::int32_t module_id;
    std::int32_t protocol_id;
    /// The tag of the request's id field, or 0 if its handler has no `once`.
    std::uint32_t once_tag = 0;
};

/// A value that a client can subscribe to, or request once.
template <class Q, class A>
struct View : Rpc<Q, A> {
    constexpr View(const char* view_name, std::int32_t module_number, std::int32_t protocol_number)
        : Rpc<Q, A>{view_name, module_number, protocol_number} {}
};

/// A client's message without a reply.
template <class M>
struct Notify {
    using Message = M;
    const char* name;
    std::int32_t module_id;
    std::int32_t protocol_id;
};

/// A server's message without a request.
template <class M>
struct Push {
    using Message = M;
    const char* name;
    std::int32_t module_id;
    std::int32_t protocol_id;
};

/// The messages of a match type.
template <class I, class R, class E, class S>
struct MatchType {
    using Input = I;
    using Reply = R;
    using Entity = E;
    using Summary = S;
    const char* name;
    std::int32_t module_id;
};

/// An error code of the game, for Error::is.
struct GameCode {
    const char* name;
    std::int32_t module_id;
    std::int32_t code;
};

}  // namespace linkstead
