#nullable enable

using System;
using System.Collections.Generic;

namespace Linkstead
{
    /// <summary>The pending packets, which leave in batches. None is resent: the host detects a loss from a batch's sequence.</summary>
    internal sealed class PacketOutbox
    {
        private const int PacketBytesMax = 16 * 1024;
        private const int BatchPacketsMax = 256;
        private const int BatchBytesMax = 32 * 1024;
        private const int QueueBytesMax = 1024 * 1024;

        /// <summary>The most that a batch's own fields and the head of its payload take.</summary>
        private const int BatchHeadMax = 64;

        /// <summary>The most that a packet's key and length take.</summary>
        private const int PacketHeadMax = 6;

        /// <summary>The mean time between writes. A gateway rejects more than 200 frames a second, and a game may poll more often.</summary>
        private const double WriteIntervalMs = 8;

        /// <summary>The unused time that later writes may spend, so that uneven frames are not delayed.</summary>
        private const double WriteBurstMs = 64;

        /// <summary>A gateway takes 256 KiB a second, and counts the frames that it rejects, so a small excess would lose all packets.</summary>
        private const double UploadBytesPerSecondMin = 224 * 1024;
        private const double UploadBurstMs = 3000;

        /// <summary>The bytes of that rate that a packet costs besides its data.</summary>
        private const int UploadOverheadBytes = 32;

        private readonly LinksteadClient _client;
        private readonly long _type;
        private readonly ulong _matchId;
        private readonly Queue<(byte[] Encoded, int DataBytes, bool IsReliable)> _queue = new();
        private int _queueBytes;

        /// <summary>The number of reliable packets that were accepted, including the dropped ones.</summary>
        private ulong _accepted;

        /// <summary>The number of reliable packets before the queue.</summary>
        private ulong _sequence;
        private ulong _echo;
        private bool _isBatchDue;
        private double _nextWriteAt = double.NegativeInfinity;

        /// <summary>The time up to which the packets have used the upload's rate.</summary>
        private double _spentUntil = double.NegativeInfinity;
        private ulong _throttled;

        /// <summary>After one drop, all packets until the next flush are dropped, since a batch cannot express a hole.</summary>
        private bool _isDropping;

        public PacketOutbox(LinksteadClient client, long type, ulong matchId) => (_client, _type, _matchId) = (client, type, matchId);

        public ulong SeatBytesPerSecond { get; set; }

        private int EncodedBytesMax => _client.Options.MaxPayloadBytes - BatchHeadMax;

        /// <summary>Validates and counts a packet, and queues a copy unless it must be dropped.</summary>
        public void Add(double now, uint channel, ArraySegment<byte> data, PacketRecipients to, bool isReliable, bool canSend)
        {
            if (data.Count > PacketBytesMax) throw TooLarge($"{data.Count} bytes", PacketBytesMax);
            if (to.SeatList?.Count == 0) throw new LinksteadException(ErrorKind.BadMessage, "failed to send a packet: its list of seats is empty");

            var packet = Fields.Write(channel);
            packet.Write(2, Codecs.Bytes, data.Copy());
            if (to.SeatList != null) packet.WritePacked(3, Codecs.Uint32, to.SeatList);
            packet.Write(4, Codecs.Bool, to.IsLeader);
            packet.Write(5, Codecs.Bool, !isReliable);
            var encoded = packet.ToArray();
            var size = encoded.Length + PacketHeadMax;
            if (size > EncodedBytesMax) throw TooLarge($"{size} bytes with its recipients", EncodedBytesMax);

            if (isReliable) _accepted++;
            _isDropping |= !canSend || _queueBytes + size > QueueBytesMax || _spentUntil >= now + UploadBurstMs;
            if (_isDropping && canSend) _throttled++;
            if (_isDropping) return;

            var rate = Math.Max(UploadBytesPerSecondMin, SeatBytesPerSecond / 4);
            _spentUntil = Math.Max(_spentUntil, now) + ((data.Count + UploadOverheadBytes) * 1000 / rate);
            _queue.Enqueue((encoded, data.Count, isReliable));
            _queueBytes += size;
        }

        /// <summary>Returns the number of packets that were dropped for a limit since the last call.</summary>
        public ulong TakeThrottled()
        {
            var count = _throttled;
            _throttled = 0;
            return count;
        }

        /// <summary>Makes the next flush send a batch, even an empty one.</summary>
        public void RequestBatch() => _isBatchDue = true;

        /// <summary>Makes the next batch answer a status.</summary>
        public void Echo(ulong time) => (_echo, _isBatchDue) = (time, true);

        /// <summary>Flushes, unless the packets must wait for the next write.</summary>
        public void Poll(double now, ulong session, bool canSend)
        {
            if (!canSend || _isBatchDue || now >= _nextWriteAt) Flush(now, session, canSend);
        }

        /// <summary>Empties the queue, by sending or by dropping it.</summary>
        public void Flush(double now, ulong session, bool canSend)
        {
            // An early write, as before an input, counts too, but many of them must not delay later packets for long.
            if (canSend && _queue.Count > 0) _nextWriteAt = Math.Min(Math.Max(_nextWriteAt, now - WriteBurstMs), now) + WriteIntervalMs;

            while (canSend && _queue.Count > 0) canSend = SendBatch(session);

            // The next batch reports a loss. An empty one for that purpose could double the rate of frames.
            _sequence = _accepted;
            _queue.Clear();
            (_queueBytes, _isDropping) = (0, false);
            if (canSend && _isBatchDue) SendBatch(session);
        }

        private static LinksteadException TooLarge(string size, int limit) =>
            new(ErrorKind.TooLarge, $"failed to send a packet of {size}: the limit is {limit}; send less");

        /// <summary>Sends as much of the queue as one batch takes, and returns whether the connection has accepted it.</summary>
        private bool SendBatch(ulong session)
        {
            var batch = Fields.Write(_matchId, session, _sequence, _echo);
            var dataBytes = 0;
            var encodedBytes = 0;
            for (var count = 0; count < BatchPacketsMax && _queue.Count > 0; count++)
            {
                var packet = _queue.Peek();
                dataBytes += packet.DataBytes;
                encodedBytes += packet.Encoded.Length + PacketHeadMax;
                if (dataBytes > BatchBytesMax || encodedBytes > EncodedBytesMax) break;

                batch.WritePresent(5, Codecs.Bytes, _queue.Dequeue().Encoded);
                if (packet.IsReliable) _sequence++;
            }

            var isSent = _client.TrySend(_type, batch.ToArray());
            if (isSent) _echo = 0;
            _isBatchDue = !isSent;
            return isSent;
        }
    }
}
