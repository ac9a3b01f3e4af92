#nullable enable

using System;
using System.Threading;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>The calls that a visit makes on its zone client. A task's continuation might run on another thread.</summary>
    internal interface IVisitOwner
    {
        /// <summary>Whether the first entry was cancelled or replaced.</summary>
        bool IsAbandoned { get; }

        void OnJoined();

        void OnFinished(LinksteadException cause);
    }

    /// <summary>Orders all entries, so that the server lets the last call win, whichever request commits last.</summary>
    internal static class ZoneEntries
    {
        public static readonly ulong Series = BitConverter.ToUInt64(Entropy.Bytes(8), 0) | 1;
        private static int _count;

        public static ulong NextOrder() => (uint)Interlocked.Increment(ref _count);
    }

    /// <summary>
    /// A player in a world of zones. It opens a new visit, with its own seat, inputs and states, after each crossing and each restart
    /// of a zone.
    /// </summary>
    public sealed class ZoneClient<TInput, TReply, TEntity, TSummary> : IVisitOwner, IDisposable
        where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage
    {
        /// <summary>A request is repeated after this long without a reply. The server holds one for up to 2 s.</summary>
        private const double AttemptTimeoutMs = 4000;

        private readonly LinksteadClient _client;
        private readonly MatchType<TInput, TReply, TEntity, TSummary> _type;
        private readonly string _name;
        private readonly bool _resumes;
        private readonly ulong _id = BitConverter.ToUInt64(Entropy.Bytes(8), 0) | 1;
        private readonly ulong _order = ZoneEntries.NextOrder();
        private readonly TaskCompletionSource<ZoneClient<TInput, TReply, TEntity, TSummary>> _entered;
        private readonly TaskCompletionSource<LinksteadException> _ended = new();
        private Match<TInput, TReply, TEntity, TSummary>? _visit;
        private Match<TInput, TReply, TEntity, TSummary>? _joining;
        private bool _isFinished;

        /// <summary>The session of the latest ticket.</summary>
        private ulong _session;

        /// <summary>The session of the latest visit that has ended.</summary>
        private ulong _after;

        /// <summary>When the wait for the next visit began, on the <see cref="ActiveClock"/>.</summary>
        private double _since;

        internal ZoneClient(
            LinksteadClient client, MatchType<TInput, TReply, TEntity, TSummary> type, string name, bool resumes,
            TaskCompletionSource<ZoneClient<TInput, TReply, TEntity, TSummary>> entered)
        {
            _client = client;
            _type = type;
            _name = name;
            _resumes = resumes;
            _entered = entered;
        }

        /// <summary>Raised for each visit after the first, which may already have a state.</summary>
        public event Action<Match<TInput, TReply, TEntity, TSummary>>? VisitStarted;

        /// <summary>The newest visit. During a crossing, that is the one which has ended.</summary>
        public Match<TInput, TReply, TEntity, TSummary> Visit => _visit!;

        /// <summary>
        /// Completes with the cause of the end: <see cref="ErrorKind.NoZone"/>, <see cref="ErrorKind.MatchLeft"/>,
        /// <see cref="MatchRefusal.SessionClosed"/> after another login, or the error that ended a visit. It never fails.
        /// </summary>
        public Task<LinksteadException> Ended => _ended.Task;

        bool IVisitOwner.IsAbandoned => IsAbandoned;

        private bool IsAbandoned => _entered.Task.IsCanceled || _entered.Task.IsFaulted;

        private double JoinTimeoutMs => _client.Options.MatchJoinTimeout.TotalMilliseconds;

        /// <summary>Ends this client and logs the player out, also during a crossing. Completes once the payload is saved.</summary>
        public Task LeaveAsync() => _client.Start<bool>(Exit, default);

        /// <summary>Disconnects and stops following the player, who keeps the seat for the zone's grace period.</summary>
        public void Dispose()
        {
            Finish(LinksteadClient.MatchLeftError());
            _visit?.Dispose();
        }

        void IVisitOwner.OnJoined()
        {
            _visit = _joining;
            _joining = null;
            if (!_entered.TrySetResult(this)) _client.Dispatcher.Raise(VisitStarted, Visit);
        }

        void IVisitOwner.OnFinished(LinksteadException cause)
        {
            var wasJoining = _joining != null;
            _joining = null;
            if (cause.Kind == ErrorKind.MatchEnded || (wasJoining && cause.Is(MatchRefusal.Ended))) Follow();
            else if (wasJoining && cause.Is(MatchRefusal.JoinTicketExpired)) BackOff(_since, Clock.Now, cause, Enter, Finish);
            else Finish(cause);
        }

        /// <summary>Opens the visit that follows the latest ticket's.</summary>
        internal void Follow()
        {
            _after = _session;
            _since = _client.ActiveClock.Now;
            Enter();
        }

        private void Enter()
        {
            var enter = new ProtoWriter();
            enter.Write(1, Codecs.String, _name);
            enter.Write(2, Codecs.Bool, _resumes);
            enter.Write(3, Codecs.Fixed64, _id);
            enter.Write(4, Codecs.Uint64, _after);
            enter.Write(5, Codecs.Fixed64, ZoneEntries.Series);
            enter.Write(6, Codecs.Uint64, _order);
            Repeat(MatchProtocol.Enter, enter.ToArray(), _since, Join, Finish);
        }

        private void Join(Fields ticket)
        {
            var reason = ticket.Text(5);
            if (ticket.Number(1) == 0)
            {
                Finish(new(ErrorKind.NoZone, $"the player is in no zone: {(reason.Length == 0 ? "logged out" : reason)}") { Reason = reason });
                return;
            }

            _session = ticket.Number(4);
            _joining = new(_client, _type, new MatchTicket(ticket), new()) { Owner = this, Zone = ticket.Text(3), Reason = reason };
            _client.AddMatch(_type.ModuleId, _joining);
        }

        private void Exit(TaskCompletionSource<bool> task)
        {
            void Complete(LinksteadException? error)
            {
                Dispose();
                if (error == null) task.TrySetResult(true);
                else task.TrySetException(error);
            }

            Finish(LinksteadClient.MatchLeftError());
            var exit = new ProtoWriter();
            exit.Write(1, Codecs.Fixed64, _id);
            Repeat(MatchProtocol.Exit, exit.ToArray(), _client.ActiveClock.Now, _ => Complete(null), Complete);
        }

        private void Repeat(MatchProtocol protocol, byte[] body, double since, Action<Fields> succeeded, Action<LinksteadException> failed)
        {
            bool IsObsolete() => protocol == MatchProtocol.Enter && (_isFinished || IsAbandoned);
            if (IsObsolete()) return;

            var sentAt = Clock.Now;
            var timeout = TimeSpan.FromMilliseconds(Math.Min(AttemptTimeoutMs, JoinTimeoutMs));
            _client.Request(TypeIds.Of(_type.ModuleId, (int)protocol), body, timeout, (reply, failure) =>
            {
                if (IsObsolete()) return;
                try
                {
                    if (_client.State == ClientState.Closed) throw _client.ClosedError();
                    succeeded(failure == null ? Fields.Read(reply) : throw failure);
                }
                catch (LinksteadException error)
                {
                    if (IsTemporary(error)) BackOff(since, sentAt, error, () => Repeat(protocol, body, since, succeeded, failed), failed);
                    else failed(error);
                }
            });
        }

        private bool IsTemporary(LinksteadException error)
        {
            // A restarted gateway may not know the module yet.
            if (_visit != null && error.Kind == ErrorKind.Refused && error.Game == null) return true;
            return error.Is(MatchRefusal.Recovering) || (error.Retry != Retry.Never && error.Kind != ErrorKind.BadReply);
        }

        /// <summary>Spaces the attempts, until the join timeout. A request that the server has held is repeated at once.</summary>
        private void BackOff(double since, double sentAt, LinksteadException cause, Action retry, Action<LinksteadException> failed)
        {
            if (_client.ActiveClock.Now - since >= JoinTimeoutMs)
            {
                failed(new(ErrorKind.Unreachable, "timed out trying to reach the zone; enter it again", cause: cause));
                return;
            }

            var delayMs = sentAt + Entropy.Between(70, 130) - Clock.Now;
            // The game may no longer poll a closed client.
            if (delayMs <= 0 || _client.State == ClientState.Closed) retry();
            else _client.Dispatcher.PostAfter(delayMs, retry);
        }

        /// <summary>Stops following. The first end stays.</summary>
        private void Finish(LinksteadException cause)
        {
            if (_isFinished) return;
            _isFinished = true;
            _joining?.Dispose();
            _client.Dispatcher.Fail(_entered, cause);
            _client.Dispatcher.Complete(_ended, cause);
        }
    }
}
