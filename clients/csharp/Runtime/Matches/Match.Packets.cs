#nullable enable

using System;

namespace Linkstead
{
    // The packets that players send each other through the host, which neither logs nor commits them.
    public sealed partial class Match<TInput, TReply, TEntity, TSummary>
    {
        private readonly PacketInbox _inbox = new();
        private readonly PacketOutbox _outbox;

        /// <summary>
        /// Raised for each packet, after a state that names its sender. Packets and gaps are held until this event has a handler; beyond
        /// 1 MiB, one gap replaces them.
        /// </summary>
        public event Action<MatchPacket>? PacketReceived;

        /// <summary>Raised, in order with the packets, where reliable ones may be missing. The game should then resynchronize.</summary>
        public event Action<PacketGap>? GapReceived;

        /// <summary>Raised with the number of this player's packets that the client or the host has dropped for exceeding a limit.</summary>
        public event Action<ulong>? Throttled;

        /// <summary>The bytes times recipients that this seat may send in a second; 0 if the match has no packets.</summary>
        public ulong PacketBytesPerSecond => _outbox.SeatBytesPerSecond;

        private bool CanSendBatch => PacketBytesPerSecond > 0 && !IsRecovering && !_isFinished;

        /// <summary>
        /// Queues a copy of at most 16 KiB, for the next poll that writes; writes are 8 ms apart on average. While
        /// <see cref="IsRecovering"/>, beyond the upload's rate, or if 1 MiB is queued, the packet is dropped, and the receivers
        /// of a reliable one get a gap.
        /// </summary>
        /// <param name="channel">The kind of the packet, which the game chooses.</param>
        /// <param name="data">The game's bytes.</param>
        /// <param name="to">The recipients; by default all other players and the spectators.</param>
        /// <param name="unreliable">Lets the packet be lost or overtaken without a gap.</param>
        /// <exception cref="LinksteadException">The packet is invalid, or this client cannot send any. Nothing was sent.</exception>
        public void SendPacket(uint channel, byte[] data, PacketRecipients? to = null, bool unreliable = false) =>
            SendPacket(channel, new ArraySegment<byte>(data ?? throw new ArgumentNullException(nameof(data))), to, unreliable);

        /// <summary>Sends a part of a buffer, like <see cref="SendPacket(uint, byte[], PacketRecipients, bool)"/>.</summary>
        public void SendPacket(uint channel, ArraySegment<byte> data, PacketRecipients? to = null, bool unreliable = false)
        {
            if (data.Array == null) throw new ArgumentNullException(nameof(data));
            if (_client.State == ClientState.Closed) throw _client.ClosedError();
            if (_endCause != null || _leave != null) throw _endCause ?? Left();
            if (Seat == null) throw new LinksteadException(ErrorKind.Spectator, "failed to send a packet: this client is a spectator");
            if (PacketBytesPerSecond == 0) throw new LinksteadException(ErrorKind.NoPackets, "failed to send a packet: this match has no packets");

            _outbox.Add(Clock.Now, channel, data, to ?? PacketRecipients.All, !unreliable, CanSendBatch);
        }

        void IMatch.FlushPackets() => FlushPackets();

        private void FlushPackets() => _outbox.Flush(Clock.Now, _session, CanSendBatch);

        /// <summary>Sends the batch that follows each join.</summary>
        private void StartPackets(ulong bytesPerSecond)
        {
            _outbox.SeatBytesPerSecond = bytesPerSecond;
            _outbox.RequestBatch();
            FlushPackets();
        }

        private void OnReliable(Fields delivery)
        {
            if (!_inbox.AddReliable(delivery)) return;

            // The poll that has received a status also sends its answer.
            if (delivery.Flag(7)) _outbox.Echo(delivery.Number(7));
            ReleasePackets();
            if (delivery.Flag(8)) _client.Dispatcher.Raise(Throttled, delivery.Number(8));
        }

        private void OnUnreliable(Fields delivery)
        {
            if (State == null) return;

            // The game may have added its handler since the last poll.
            ReleasePackets();
            _inbox.AddUnreliable(delivery, State.Tick);
            ReleasePackets();
        }

        private void ReleasePackets()
        {
            if (PacketReceived == null || State == null) return;

            while (_inbox.Take(State.Tick) is { } item)
            {
                if (item is MatchPacket packet) _client.Dispatcher.Raise(PacketReceived, packet);
                else _client.Dispatcher.Raise(GapReceived, (PacketGap)item);
            }
        }
    }
}
