#nullable enable

using System;
using System.Collections.Generic;

namespace Linkstead
{
    /// <summary>The bytes that a player has sent through the match's host.</summary>
    public sealed class MatchPacket
    {
        internal MatchPacket(uint seat, Fields packet, bool isReliable)
        {
            Seat = seat;
            Channel = (uint)packet.Number(1);
            Data = packet.Bytes(2).Copy();
            IsPrivate = packet.Flag(3);
            IsReliable = isReliable;
        }

        /// <summary>The sender's seat.</summary>
        public uint Seat { get; }

        /// <summary>The kind of the packet, which the game chooses.</summary>
        public uint Channel { get; }

        /// <summary>The game's bytes. The game may keep the array.</summary>
        public byte[] Data { get; }

        /// <summary>Whether the sender has chosen its recipients.</summary>
        public bool IsPrivate { get; }

        /// <summary>Whether it keeps its sender's order, and its loss would have been reported.</summary>
        public bool IsReliable { get; }
    }

    /// <summary>A place in the order of the packets where reliable ones may be missing.</summary>
    public sealed class PacketGap
    {
        internal PacketGap(uint? seat) => Seat = seat;

        /// <summary>The sender's seat, or null if any sender's packets may be missing.</summary>
        public uint? Seat { get; }
    }

    /// <summary>The recipients of a packet.</summary>
    public sealed class PacketRecipients
    {
        private PacketRecipients(List<uint>? seats, bool isLeader) => (SeatList, IsLeader) = (seats, isLeader);

        /// <summary>All other players, and the spectators.</summary>
        public static PacketRecipients All { get; } = new(null, false);

        /// <summary>The leader, even if that is the sender.</summary>
        public static PacketRecipients Leader { get; } = new(null, true);

        internal List<uint>? SeatList { get; }

        internal bool IsLeader { get; }

        /// <summary>Selects at least one seat. The sender's own may be among them.</summary>
        public static PacketRecipients Seats(params uint[] seats) => new(new List<uint>(seats ?? throw new ArgumentNullException(nameof(seats))), false);
    }
}
