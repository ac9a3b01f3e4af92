#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Linkstead
{
    // Tickets and results of matches, and the matches that this client has joined.
    public partial class LinksteadClient
    {
        private readonly List<(int Module, IMatch Match)> _matches = new();

        /// <summary>Fails the latest join if it is still pending, by module.</summary>
        private readonly Dictionary<int, Action> _latestJoins = new();

        /// <summary>
        /// Joins a match; with <paramref name="matchId"/> 0, the account's current one. Waits while the account is
        /// queued or the match is starting. A pending join of the same type fails with <see cref="ErrorKind.MatchLeft"/>,
        /// and a joined match does when this join succeeds.
        /// </summary>
        public Task<Match<TInput, TReply, TEntity, TSummary>> JoinMatchAsync<TInput, TReply, TEntity, TSummary>(
            MatchType<TInput, TReply, TEntity, TSummary> type, ulong matchId = 0, CancellationToken cancellationToken = default)
            where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage =>
            Start<Match<TInput, TReply, TEntity, TSummary>>(
                task =>
                {
                    BeginJoin(type.ModuleId, task);
                    RequestTicket(type.ModuleId, matchId, task, ticket => Join(type, ticket, task));
                },
                cancellationToken);

        /// <summary>
        /// Requests a ticket without joining; with <paramref name="matchId"/> 0, for the account's current match. Waits while the
        /// account is queued or the match is starting.
        /// </summary>
        public Task<MatchTicket> GetMatchTicketAsync<TInput, TReply, TEntity, TSummary>(
            MatchType<TInput, TReply, TEntity, TSummary> type, ulong matchId = 0, CancellationToken cancellationToken = default)
            where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage =>
            Start<MatchTicket>(task => RequestTicket(type.ModuleId, matchId, task, ticket => task.TrySetResult(ticket)), cancellationToken);

        /// <summary>Joins the match of a ticket. This ends the seat's older input session, and this client's earlier match of the same type.</summary>
        public Task<Match<TInput, TReply, TEntity, TSummary>> JoinMatchWithTicketAsync<TInput, TReply, TEntity, TSummary>(
            MatchType<TInput, TReply, TEntity, TSummary> type, MatchTicket ticket, CancellationToken cancellationToken = default)
            where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage =>
            Start<Match<TInput, TReply, TEntity, TSummary>>(
                task =>
                {
                    _ = ticket ?? throw new ArgumentNullException(nameof(ticket));
                    BeginJoin(type.ModuleId, task);
                    Join(type, ticket, task);
                },
                cancellationToken);

        /// <summary>Requests the result of a match. The refusal is <see cref="MatchRefusal.NoResult"/> while it runs.</summary>
        public Task<MatchResult<TSummary>> GetMatchResultAsync<TInput, TReply, TEntity, TSummary>(
            MatchType<TInput, TReply, TEntity, TSummary> type, ulong matchId, CancellationToken cancellationToken = default)
            where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage =>
            Start<MatchResult<TSummary>>(
                task => RequestUntilReady(TypeIds.Of(type.ModuleId, (int)MatchProtocol.Result), matchId, ActiveClock.Now, task, result =>
                    task.TrySetResult(new MatchResult<TSummary>(result, type.Summary))),
                cancellationToken);

        /// <summary>
        /// Enters a zone; with <paramref name="resume"/>, first tries the one in which the player logged out. A player who is still in
        /// a zone continues there instead, and its earlier client ends.
        /// </summary>
        public Task<ZoneClient<TInput, TReply, TEntity, TSummary>> EnterZoneAsync<TInput, TReply, TEntity, TSummary>(
            MatchType<TInput, TReply, TEntity, TSummary> type, string name, bool resume = false, CancellationToken cancellationToken = default)
            where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage =>
            Start<ZoneClient<TInput, TReply, TEntity, TSummary>>(
                task =>
                {
                    _ = name ?? throw new ArgumentNullException(nameof(name));
                    BeginJoin(type.ModuleId, task);
                    new ZoneClient<TInput, TReply, TEntity, TSummary>(this, type, name, resume, task).Follow();
                },
                cancellationToken);

        internal static LinksteadException MatchLeftError() =>
            new(ErrorKind.MatchLeft, "this client has left the match, or joined another of its type");

        internal bool TrySend(long type, byte[] body) => Submit(type, body, Clock.Never, null) == null;

        internal void AddMatch(int module, IMatch match) => _matches.Add((module, match));

        internal void RemoveMatch(IMatch match) => _matches.RemoveAll(it => it.Match == match);

        /// <summary>The gateway binds a module to one owner, so two matches of a type would take the connection from each other.</summary>
        internal void ReplaceOlderMatches(int module, IMatch match) =>
            _matches.FindAll(it => it.Module == module && it.Match != match).ForEach(it => it.Match.Dispose());

        /// <summary>
        /// Fails the module's pending join. It must send nothing more: its ticket may be the newer one, and would close the session of
        /// the join that begins.
        /// </summary>
        private void BeginJoin<T>(int module, TaskCompletionSource<T> task)
        {
            if (_latestJoins.TryGetValue(module, out var failPrevious)) failPrevious();
            _matches.FindAll(it => it.Module == module && !it.Match.HasJoined).ForEach(it => it.Match.Dispose());
            _latestJoins[module] = () => Dispatcher.Fail(task, MatchLeftError());
        }

        private void RequestTicket<T>(int moduleId, ulong matchId, TaskCompletionSource<T> task, Action<MatchTicket> succeeded) =>
            RequestUntilReady(TypeIds.Of(moduleId, (int)MatchProtocol.Ticket), matchId, ActiveClock.Now, task, ticket => succeeded(new MatchTicket(ticket)));

        private void Join<TInput, TReply, TEntity, TSummary>(
            MatchType<TInput, TReply, TEntity, TSummary> type, MatchTicket ticket, TaskCompletionSource<Match<TInput, TReply, TEntity, TSummary>> task)
            where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage =>
            AddMatch(type.ModuleId, new Match<TInput, TReply, TEntity, TSummary>(this, type, ticket, task));

        private void PollMatches()
        {
            // A match may remove itself.
            for (var i = _matches.Count - 1; i >= 0; i--) _matches[i].Match.Poll();
        }

        private void CheckMatchClocks() => _matches.ForEach(it => it.Match.CheckClock());

        private void FlushPackets() => _matches.ForEach(it => it.Match.FlushPackets());

        private void NotifyMatches()
        {
            for (var i = _matches.Count - 1; i >= 0; i--) _matches[i].Match.OnConnectionChanged();
        }

        /// <summary>Repeats a request while the match is not ready, and after other temporary failures for one request timeout.</summary>
        /// <remarks>A ticket request states that it has waited, so that an older match cannot take the place of the awaited one.</remarks>
        private void RequestUntilReady<T>(long type, ulong matchId, double healthyAt, TaskCompletionSource<T> task, Action<Fields> succeeded, bool hasWaited = false) =>
            Request(type, Fields.Write(matchId, hasWaited ? 1UL : 0).ToArray(), Options.RequestTimeout, (body, failure) =>
            {
                if (task.Task.IsCompleted) return;
                try
                {
                    if (State == ClientState.Closed) throw ClosedError();
                    succeeded(failure == null ? Fields.Read(body) : throw failure);
                }
                catch (LinksteadException error)
                {
                    var isWaiting = error.Is(MatchRefusal.Queued) || error.Is(MatchRefusal.Starting);
                    var isTemporary = error.Is(MatchRefusal.Recovering) || (error.Retry != Retry.Never && error.Kind != ErrorKind.BadReply);
                    if (isWaiting || (isTemporary && ActiveClock.Now - healthyAt < Options.RequestTimeout.TotalMilliseconds))
                    {
                        Dispatcher.PostAfter(
                            Entropy.Between(100, 250),
                            () => RequestUntilReady(type, matchId, isWaiting ? ActiveClock.Now : healthyAt, task, succeeded, hasWaited || isWaiting));
                    }
                    else
                    {
                        task.TrySetException(error);
                    }
                }
            });
    }
}
