//! The messages of a match with their later fields. Programs build the original structs whole, so those
//! cannot grow. On the wire, each type here is the same message with further tags.

use bytes::{Buf, BufMut};
use prost::encoding::{DecodeContext, WireType, uint64};
use prost::{DecodeError, Message};

use super::message::{Input, Join, Joined, State, TicketRequest};

macro_rules! extended {
    ($(#[$doc:meta])* $name:ident { $base:ident: $type:ty, $($(#[$field_doc:meta])* $field:ident = $tag:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Default, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct $name {
            /// The fields that every release has.
            pub $base: $type,
            $($(#[$field_doc])* pub $field: u64,)*
        }

        impl From<$type> for $name {
            fn from($base: $type) -> Self {
                Self { $base, $($field: 0,)* }
            }
        }

        impl Message for $name {
            fn encode_raw(&self, buffer: &mut impl BufMut) {
                self.$base.encode_raw(buffer);
                $(if self.$field != 0 {
                    uint64::encode($tag, &self.$field, buffer);
                })*
            }

            fn merge_field(
                &mut self,
                tag: u32,
                wire_type: WireType,
                buffer: &mut impl Buf,
                context: DecodeContext,
            ) -> Result<(), DecodeError> {
                match tag {
                    $($tag => uint64::merge(wire_type, &mut self.$field, buffer, context),)*
                    _ => self.$base.merge_field(tag, wire_type, buffer, context),
                }
            }

            fn encoded_len(&self) -> usize {
                self.$base.encoded_len()
                    $(+ if self.$field == 0 { 0 } else { uint64::encoded_len($tag, &self.$field) })*
            }

            fn clear(&mut self) {
                *self = Self::default();
            }
        }
    };
}

extended! {
    /// An input with the tick that its player saw.
    TimedInput {
        input: Input,
        /// The tick on the player's screen; 0 for no lag compensation.
        seen_tick = 7,
    }
}

extended! {
    /// A state with the progress of its viewer's inputs.
    TimedState {
        state: State,
        /// The sequence number of the viewer's last input that the state includes.
        processed = 7,
        /// The clock of an event-driven match when the state was sent; otherwise 0.
        elapsed_ms = 8,
    }
}

extended! {
    /// A ticket request that may repeat an earlier one.
    PolledTicketRequest {
        request: TicketRequest,
        /// 1 if the earlier one got `QUEUED` or `STARTING`. The account's older matches then do not count as current.
        has_waited = 2,
    }
}

extended! {
    /// A join of a client that may know packets.
    PacketJoin {
        join: Join,
        /// 1 if the client accepts packets. Any other gets none.
        accepts_packets = 4,
    }
}

extended! {
    /// The reply to a join, with the seat's limit for packets.
    PacketJoined {
        joined: Joined,
        /// The bytes times recipients that a seat may send in a second; 0 if the match has no packets.
        packet_bytes_per_second = 8,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_and_later_states_decode_each_other() {
        let state = State { tick: 5, changes: "x".into(), ..State::default() };
        let timed = TimedState { state: state.clone(), processed: 3, elapsed_ms: 900 };
        let bytes = timed.encode_to_vec();
        assert_eq!(bytes.len(), timed.encoded_len());
        assert_eq!(TimedState::decode(&bytes[..]).unwrap(), timed);
        assert_eq!(State::decode(&bytes[..]).unwrap(), state);
        assert_eq!(TimedState::decode(&state.encode_to_vec()[..]).unwrap(), state.into());
    }
}
