#nullable enable

using System;
using System.Linq;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>The calls that a client makes on its matches.</summary>
    internal interface IMatch : IDisposable
    {
        bool HasJoined { get; }

        void Poll();

        void OnConnectionChanged();

        /// <summary>Makes an event-driven match join again early, and deliver the time that it gets.</summary>
        void CheckClock();

        void FlushPackets();
    }

    /// <summary>
    /// A player or spectator in one match. After a lost owner or connection it joins again and resends the
    /// unanswered inputs, so each is applied once.
    /// </summary>
    public sealed partial class Match<TInput, TReply, TEntity, TSummary> : IMatch
        where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage
    {
        private const double AttemptTimeoutMs = 1000;
        private const double StateTimeoutMs = 1000;
        private const double ReplyTimeoutMs = 10_000;

        /// <summary>The state timeout of an event-driven match, whose owner drops a connection that is silent for a minute.</summary>
        private const double IdleTimeoutMs = 20_000;

        /// <summary>How long a state waits for an input to carry its acknowledgement.</summary>
        private const double AckDelayMs = 250;

        /// <summary>A repeated state is delivered if its time differs this much from the expected one.</summary>
        private const double ClockErrorMaxMs = 250;

        private readonly LinksteadClient _client;
        private readonly MatchType<TInput, TReply, TEntity, TSummary> _type;
        private readonly ProtoWriter _join;
        private readonly StateDecoder<TEntity> _states;
        private readonly IDisposable[] _subscriptions;
        private readonly TaskCompletionSource<Match<TInput, TReply, TEntity, TSummary>> _firstJoin;
        private readonly TaskCompletionSource<MatchResult<TSummary>> _ended = new();
        private Recovery? _recovery;
        private bool _hasJoined;
        private bool _isFinished;
        private ulong _session;

        /// <summary>The newest epoch of any message, and the newest for which a join was sent.</summary>
        private (ulong Seen, ulong Requested) _epoch;

        /// <summary>Until then, a failure does not cause an immediate join.</summary>
        private double _cooldownUntil;
        private double _activeAt;
        private double _unacknowledgedSince = Clock.Never;
        private bool _acknowledgesFullState;

        /// <summary>The newest state's time minus the time of its arrival.</summary>
        private double _clockOffsetMs;
        private bool _checksClock;

        internal Match(LinksteadClient client, MatchType<TInput, TReply, TEntity, TSummary> type, MatchTicket ticket, TaskCompletionSource<Match<TInput, TReply, TEntity, TSummary>> joined)
        {
            (_client, _type, _firstJoin, MatchId) = (client, type, joined, ticket.MatchId);
            _states = new StateDecoder<TEntity>(type.Entity);
            _outbox = new PacketOutbox(client, TypeOf(MatchProtocol.Batch), MatchId);
            _join = Fields.Write(MatchId);
            _join.Write(2, Codecs.Bytes, ticket.GetToken());
            _join.Write(3, Codecs.Fixed64, BitConverter.ToUInt64(Entropy.Bytes(8), 0) | 1);
            // The client accepts packets.
            _join.Write(4, Codecs.Bool, true);
            // The gateway would close the connection at each attempt.
            if (client.SizeError(_join.ToArray()) is { } tooLarge) throw tooLarge;
            _subscriptions = new[]
            {
                On(MatchProtocol.State, OnState),
                On(MatchProtocol.Moved, moved => OnMoved(moved.Number(2))),
                On(MatchProtocol.Ended, OnResult),
                On(MatchProtocol.Reliable, OnReliable),
                On(MatchProtocol.Unreliable, OnUnreliable),
            };
            Recover(0);
        }

        /// <summary>
        /// Raised for each newer state. <see cref="State"/> may have one before the join completes. An event-driven match repeats its
        /// tick to correct <see cref="MatchState{TEntity}.Elapsed"/>.
        /// </summary>
        public event Action<MatchState<TEntity>>? StateReceived;

        /// <summary>The match's id.</summary>
        public ulong MatchId { get; }

        /// <summary>The seat, or null for a spectator.</summary>
        public uint? Seat { get; private set; }

        /// <summary>Ticks per second, or 0 for an event-driven match.</summary>
        public uint TickRate { get; private set; }

        /// <summary>The newest state, or null before the first.</summary>
        public MatchState<TEntity>? State { get; private set; }

        /// <summary>Whether the client is joining again after a failure. Inputs are held meanwhile.</summary>
        public bool IsRecovering => _recovery is { IsRoutine: false };

        /// <summary>Completes with the result, or fails with the error that ended this client's part first.</summary>
        public Task<MatchResult<TSummary>> Ended => _ended.Task;

        /// <summary>For a visit to a zone, a name such as <c>town</c>, or <c>town#2</c> for a copy; otherwise empty.</summary>
        public string Zone { get; internal set; } = "";

        /// <summary>For a visit to a zone, why the player is not where it was sent; otherwise empty.</summary>
        public string Reason { get; internal set; } = "";

        internal IVisitOwner? Owner { get; set; }

        bool IMatch.HasJoined => _hasJoined;

        /// <summary>Disconnects from the match, but keeps the seat. Pending tasks fail at the next poll.</summary>
        public void Dispose()
        {
            FlushPackets();
            Finish(Left(), null);
        }

        void IMatch.OnConnectionChanged()
        {
            if (_client.CloseCause is { } cause) Finish(cause.Causing(ErrorKind.Closed, "the client is closed", Retry.Never), null);
            else Recover(0);
        }

        void IMatch.CheckClock()
        {
            _checksClock = true;
            // An engine's clock may stop during a pause in which the SDK's continues.
            _clockOffsetMs = double.PositiveInfinity;
        }

        void IMatch.Poll()
        {
            var now = Clock.Now;
            if (_firstJoin.Task.IsCanceled || _firstJoin.Task.IsFaulted || Owner?.IsAbandoned == true) Dispose();
            if (_isFinished) return;
            _outbox.Poll(now, _session, CanSendBatch);
            if (_outbox.TakeThrottled() is > 0 and var throttled) _client.Dispatcher.Raise(Throttled, throttled);
            ReleasePackets();
            var oldestRequest = (_inputs.Count > 0 ? _inputs[0].Sent : _leave)?.SentAt ?? Clock.Never;
            var idleTimeoutMs = _checksClock ? StateTimeoutMs : IdleTimeoutMs;
            var stateTimeoutMs = TickRate == 0 ? idleTimeoutMs : Math.Max(StateTimeoutMs, 5000.0 / TickRate);
            if (_recovery == null && Math.Min(_activeAt + stateTimeoutMs, oldestRequest + ReplyTimeoutMs) <= now)
            {
                Recover(0, isRoutine: TickRate == 0 && now < oldestRequest + ReplyTimeoutMs);
            }
            if (_resendAt <= now) SendInputs(0);
            if (_recovery is not { } recovery) return;
            var recoveringMs = _client.ActiveClock.Now - recovery.Since;
            recovery.IsRoutine &= recoveringMs < AttemptTimeoutMs;
            if (recoveringMs >= _client.Options.MatchJoinTimeout.TotalMilliseconds)
            {
                Finish(new(ErrorKind.Unreachable, "timed out trying to reach the match; join again", cause: recovery.LastError), null);
            }
            else if (recovery.NextAt <= now)
            {
                Attempt(recovery);
            }
        }

        private static LinksteadException Left() => LinksteadClient.MatchLeftError();

        private static double RetryDelayMs() => Entropy.Between(70, 130);

        private long TypeOf(MatchProtocol protocol) => TypeIds.Of(_type.ModuleId, (int)protocol);

        private IDisposable On(MatchProtocol protocol, Action<Fields> handler) => _client.Subscribe(TypeOf(protocol), body =>
        {
            try
            {
                var push = Fields.Read(body);
                if (push.Number(1) == MatchId) handler(push);
            }
            catch (LinksteadException error)
            {
                Finish(error, null);
            }
        });

        /// <summary>Schedules an attempt to join or to fetch the result, and holds inputs until one succeeds.</summary>
        private void Recover(double delayMs, LinksteadException? error = null, bool wantsResult = false, bool isRoutine = false)
        {
            if (_isFinished) return;
            _recovery ??= new Recovery { Since = _client.ActiveClock.Now, Answered = _inputs.Count > 0 ? _inputs[0].Sequence - 1 : _sequence };
            if (wantsResult) _recovery.Sent.Abandon();
            _recovery.WantsResult |= wantsResult;
            _recovery.IsRoutine = isRoutine;
            (_recovery.NextAt, _recovery.LastError, _resendAt) = (Clock.Now + delayMs, error ?? _recovery.LastError, Clock.Never);
            _leave?.Abandon();
        }

        private void Attempt(Recovery recovery)
        {
            (recovery.NextAt, _acknowledgesFullState) = (Clock.Now + AttemptTimeoutMs, true);
            var error = recovery.WantsResult
                ? recovery.Sent.Send(_client, TypeOf(MatchProtocol.Result), Fields.Write(MatchId), (result, _) => OnResult(result), OnFailed)
                : recovery.Sent.Send(_client, TypeOf(MatchProtocol.Join), _join, (joined, isLatest) => OnJoined(joined, recovery, isLatest), OnFailed);
            recovery.LastError = error ?? recovery.LastError;
        }

        private void OnJoined(Fields joined, Recovery recovery, bool isLatest)
        {
            var epoch = joined.Number(1);
            if (epoch < _epoch.Seen)
            {
                if (isLatest) Recover(RetryDelayMs());
                return;
            }
            if (joined.Number(5) < recovery.Answered)
            {
                Finish(new(ErrorKind.InputsLost, "failed to resume the match: its new owner lacks answered inputs; join again"), null);
                return;
            }
            recovery.Sent.Abandon();
            (Seat, _session, TickRate) = (joined.Flag(3) ? null : (uint?)joined.Number(2), joined.Number(4), (uint)joined.Number(7));
            // A full state that preceded this reply may also have preceded the join.
            (_recovery, _epoch, _activeAt, _acknowledgesFullState) = (null, (epoch, epoch), Clock.Now, true);
            _checksClock = false;
            StartPackets(joined.Number(8));
            SendInputs(0);
            SendLeave();
            if (_hasJoined) return;
            _hasJoined = true;
            _client.ReplaceOlderMatches(_type.ModuleId, this);
            // Not deferred, so that the game can subscribe before the next state.
            _firstJoin.TrySetResult(this);
            Owner?.OnJoined();
        }

        private void OnFailed(LinksteadException error, bool isLatest)
        {
            if (!isLatest) return;
            // A restarted gateway may not know the module yet, and a move fences the old connection.
            var isTemporary = error.Game == null
                ? error.Kind != ErrorKind.BadReply && (_hasJoined || error.Retry != Retry.Never || error.Code == ErrorCode.SessionReplaced)
                : (MatchRefusal)error.Game.Number is MatchRefusal.Recovering or MatchRefusal.NotJoined or MatchRefusal.Starting
                    or MatchRefusal.InputQueueFull or MatchRefusal.NoResult;
            if (error.Is(MatchRefusal.SessionClosed) && _leave != null && _inputs.Count == 0) Dispose();
            else if (error.Is(MatchRefusal.Ended) && _hasJoined && _recovery?.WantsResult != true) Recover(0, error, wantsResult: true);
            else if (!isTemporary) Finish(error, null);
            else
            {
                var delayMs = RetryDelayMs();
                Recover(_recovery == null && _cooldownUntil <= Clock.Now ? 0 : delayMs, error);
                _cooldownUntil = Clock.Now + delayMs;
            }
        }

        private void OnMoved(ulong epoch)
        {
            if (epoch <= _epoch.Requested || epoch < _epoch.Seen) return;
            _epoch = (epoch, epoch);
            Recover(0);
        }

        private void OnState(Fields state)
        {
            var (epoch, tick, age) = (state.Number(2), state.Number(3), state.Number(4));
            if (epoch < _epoch.Seen || (epoch == State?.Epoch && tick < State.Tick)) return;
            if (epoch == State?.Epoch && tick == State.Tick)
            {
                OnRepeated(State, state.Number(8));
                return;
            }
            // A state may overtake Moved. During a recovery, it usually precedes the reply to the pending join.
            if (_recovery == null) OnMoved(epoch);
            _epoch.Seen = epoch;
            if (_states.Decode(epoch, tick, age, state.Bytes(6)) is not { } entities)
            {
                if (_recovery == null) Recover(0);
                return;
            }
            (State, _activeAt) = (new MatchState<TEntity>(state, entities), Clock.Now);
            _clockOffsetMs = State.Elapsed.TotalMilliseconds - _activeAt;
            _unacknowledgedSince = Math.Min(_unacknowledgedSince, _activeAt);
            var isDue = (age == 0 && _acknowledgesFullState) || _activeAt - _unacknowledgedSince >= AckDelayMs;
            // After a failure, the next state is acknowledged instead.
            if (isDue && _client.TrySend(TypeOf(MatchProtocol.Ack), Fields.Write(MatchId, epoch, tick).ToArray()))
            {
                _unacknowledgedSince = Clock.Never;
                _acknowledgesFullState &= age != 0;
            }
            _client.Dispatcher.Raise(StateReceived, State);
            ReleasePackets();
        }

        /// <summary>Delivers the newest state again if a rejoin shows that its time is off, as after a sleep or a pause of the match.</summary>
        private void OnRepeated(MatchState<TEntity> newest, ulong elapsedMs)
        {
            var offsetMs = elapsedMs - Clock.Now;
            if (TickRate > 0 || elapsedMs == 0 || Math.Abs(offsetMs - _clockOffsetMs) <= ClockErrorMaxMs) return;
            _clockOffsetMs = offsetMs;
            State = new MatchState<TEntity>(newest, TimeSpan.FromTicks((long)elapsedMs * TimeSpan.TicksPerMillisecond));
            _client.Dispatcher.Raise(StateReceived, State);
        }

        private void OnResult(Fields result)
        {
            ReleasePackets();
            Finish(null, new MatchResult<TSummary>(result, _type.Summary));
        }

        /// <summary>Ends with an error or a result, and fails the unanswered inputs. The first end stays.</summary>
        private void Finish(LinksteadException? error, MatchResult<TSummary>? result)
        {
            if (_isFinished) return;
            _recovery?.Sent.Abandon();
            _leave?.Abandon();
            (_isFinished, _recovery, _resendAt) = (true, null, Clock.Never);
            _endCause = error ?? new(ErrorKind.MatchEnded, "the match has ended");
            Array.ForEach(_subscriptions, subscription => subscription.Dispose());
            _client.RemoveMatch(this);
            // An aborted match has no session for a seat if none of its inputs was stored.
            FailInputs(error, result?.Players.FirstOrDefault(it => it.Seat == Seat && (it.Session == _session || it.Session == 0)));
            _client.Dispatcher.Fail(_firstJoin, _endCause);
            if (result != null) _client.Dispatcher.Complete(_ended, result);
            else _client.Dispatcher.Fail(_ended, _endCause);
            if (_endCause.Kind is ErrorKind.MatchLeft or ErrorKind.MatchEnded) _client.Dispatcher.Complete(_left, true);
            else _client.Dispatcher.Fail(_left, _endCause);
            if (Owner is { } owner) _client.Dispatcher.Raise(owner.OnFinished, _endCause);
        }

        /// <summary>Repeated attempts to join, or to fetch the result.</summary>
        private sealed class Recovery
        {
            /// <summary>The start, on the <see cref="ActiveClock"/>.</summary>
            public double Since { get; set; }
            public Transmissions Sent { get; } = new();
            public double NextAt { get; set; }
            public bool WantsResult { get; set; }
            public LinksteadException? LastError { get; set; }

            /// <summary>Whether an event-driven match was only idle, and no attempt has failed yet.</summary>
            public bool IsRoutine { get; set; }

            /// <summary>The inputs that were answered before the first attempt.</summary>
            public ulong Answered { get; set; }
        }
    }
}
