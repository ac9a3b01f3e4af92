#nullable enable

using System.Collections.Generic;

namespace Linkstead
{
    /// <summary>Detects gaps in the reliable packets, and holds packets and gaps until the game can take them.</summary>
    internal sealed class PacketInbox
    {
        private const int HeldBytesMax = 1024 * 1024;

        /// <summary>What each packet or gap counts besides its data.</summary>
        private const int EntryBytes = 64;

        /// <summary>Each item is a <see cref="MatchPacket"/> or a <see cref="PacketGap"/>.</summary>
        private readonly Queue<(ulong Tick, object Item)> _held = new();
        private int _heldBytes;
        private bool _holdsReliable;

        /// <summary>The position at which the next reliable delivery is expected.</summary>
        private (ulong Epoch, ulong Number) _position = (1, 0);

        /// <summary>Returns false if the delivery is from an earlier owner, and was ignored.</summary>
        public bool AddReliable(Fields delivery)
        {
            var position = (Epoch: delivery.Number(2), Number: delivery.Number(5));
            if (position.Epoch < _position.Epoch) return false;

            var tick = delivery.Number(3);
            var seat = (uint)delivery.Number(4);
            if (position != _position) Hold(tick, new PacketGap(null));
            _position = position;
            foreach (var packet in delivery.Messages(6))
            {
                _position.Number++;
                Hold(tick, packet.Flag(4) ? new PacketGap(seat) : new MatchPacket(seat, packet, isReliable: true));
            }
            return true;
        }

        /// <summary>Drops the packets if they would have to wait for a state, or would overtake reliable ones.</summary>
        public void AddUnreliable(Fields delivery, ulong stateTick)
        {
            var tick = delivery.Number(3);
            if (delivery.Number(2) < _position.Epoch || stateTick < tick || _holdsReliable) return;

            foreach (var packet in delivery.Messages(6)) Hold(tick, new MatchPacket((uint)delivery.Number(4), packet, isReliable: false));
        }

        /// <summary>Removes the next packet or gap, or returns null if there is none or it needs a later state.</summary>
        public object? Take(ulong stateTick)
        {
            if (_held.Count == 0 || stateTick < _held.Peek().Tick) return null;

            var item = _held.Dequeue().Item;
            _heldBytes -= SizeOf(item);
            // No unreliable packet is ever behind a reliable one.
            _holdsReliable &= _held.Count > 0;
            return item;
        }

        private static int SizeOf(object item) => EntryBytes + (item is MatchPacket packet ? packet.Data.Length : 0);

        private void Hold(ulong tick, object item)
        {
            if (_heldBytes + SizeOf(item) > HeldBytesMax)
            {
                _held.Clear();
                _heldBytes = 0;
                item = new PacketGap(null);
            }

            _held.Enqueue((tick, item));
            _heldBytes += SizeOf(item);
            _holdsReliable |= item is not MatchPacket { IsReliable: false };
        }
    }
}
