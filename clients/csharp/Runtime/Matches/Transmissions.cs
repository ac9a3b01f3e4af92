#nullable enable

using System;
using System.Collections.Generic;

namespace Linkstead
{
    /// <summary>The protocol ids of every match type.</summary>
    internal enum MatchProtocol
    {
        Ticket = 1,
        Join = 2,
        Input = 3,
        Ack = 4,
        Leave = 5,
        Result = 6,
        Enter = 7,
        Exit = 8,
        Batch = 9,
        State = 101,
        Moved = 102,
        Ended = 103,
        Reliable = 104,
        Unreliable = 105,
    }

    /// <summary>
    /// The transmissions of one request of a match. The success of any counts, but only the failure of the latest.
    /// They have no deadline, so a move to another gateway does not wait for them.
    /// </summary>
    internal sealed class Transmissions
    {
        private const int AcceptedMax = 16;

        private readonly Queue<(Connection Connection, long Id)> _sent = new();
        private int _count;
        private int _abandoned;

        /// <summary>When the latest was sent, or never once its failure is irrelevant.</summary>
        public double SentAt { get; set; } = Clock.Never;

        /// <summary>Returns why nothing was sent, or null. The callbacks run in the dispatcher.</summary>
        public LinksteadException? Send(LinksteadClient client, long type, ProtoWriter message, Action<Fields, bool> succeeded, Action<LinksteadException, bool> failed)
        {
            var body = message.ToArray();
            if (client.OpenConnection is not { } connection) return LinksteadException.NotConnected();
            if (connection.Admit(body.Length) is { } refusal) return refusal;
            var number = ++_count;
            SentAt = Clock.Now;
            _sent.Enqueue((connection, connection.Request(type, body, Clock.Never, (reply, error) => client.Dispatcher.Post(() =>
            {
                // The client's change of state handles a lost connection.
                if (number <= _abandoned || error?.Kind == ErrorKind.Lost) return;
                var isLatest = number == _count && SentAt < Clock.Never;
                try
                {
                    if (error == null) succeeded(Fields.Read(reply), isLatest);
                }
                catch (LinksteadException malformed)
                {
                    error = malformed;
                }
                if (error != null) failed(error, isLatest);
            }))));
            if (_sent.Count > AcceptedMax) AbandonOldest();
            return null;
        }

        public void Abandon()
        {
            while (_sent.Count > 0) AbandonOldest();
            (_abandoned, SentAt) = (_count, Clock.Never);
        }

        private void AbandonOldest()
        {
            var (connection, id) = _sent.Dequeue();
            connection.Abandon(id);
        }
    }
}
