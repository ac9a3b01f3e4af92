#nullable enable

using System.Collections.Generic;
using System.Threading.Tasks;

namespace Linkstead
{
    // Numbered inputs, and leaving after the last one.
    public sealed partial class Match<TInput, TReply, TEntity, TSummary>
    {
        private const int InputBytesMax = 1024;
        private const ulong InputWindow = 64;

        /// <summary>The unanswered inputs, in order.</summary>
        private readonly List<PendingInput> _inputs = new();
        private readonly TaskCompletionSource<bool> _left = new();
        private ulong _sequence;
        private double _resendAt = Clock.Never;
        private Transmissions? _leave;
        private LinksteadException? _endCause;

        /// <summary>The sequence number of the newest input; 0 before the first.</summary>
        public ulong Sequence => _sequence;

        /// <summary>Sends an input of at most 1,024 bytes. At most 64 may be unanswered.</summary>
        public Task<InputReply<TReply>> SendInputAsync(TInput input) => SendInputAsync(input, State?.Tick ?? 0);

        /// <summary>Sends an input with the tick on the screen in place of the newest state's, for lag compensation.</summary>
        public Task<InputReply<TReply>> SendInputAsync(TInput input, ulong seenTick) => _client.Start<InputReply<TReply>>(task =>
        {
            if (_endCause != null || _leave != null) throw _endCause ?? Left();
            if (Seat == null) throw new LinksteadException(ErrorKind.Spectator, "failed to send an input: this client is a spectator");
            var body = input.Encode();
            if (body.Length > InputBytesMax)
            {
                throw new LinksteadException(ErrorKind.TooLarge, $"failed to send an input of {body.Length} bytes: the limit is {InputBytesMax}; send less");
            }
            if (_inputs.Count > 0 && _sequence + 1 - _inputs[0].Sequence >= InputWindow) throw LinksteadException.Busy($"{InputWindow} inputs are unanswered");
            FlushPackets();
            _inputs.Add(new PendingInput(++_sequence, body, task) { SeenTick = seenTick });
            if (_recovery == null && _resendAt == Clock.Never) SendInputs(_inputs.Count - 1);
        }, default);

        /// <summary>Gives up the seat for good once all inputs are answered. Succeeds if the match has ended.</summary>
        public Task LeaveAsync()
        {
            FlushPackets();
            _leave ??= new Transmissions();
            SendLeave();
            return _left.Task;
        }

        private void SendInputs(int first)
        {
            _resendAt = Clock.Never;
            var inputs = _inputs.GetRange(first, _inputs.Count - first);
            inputs.ForEach(input => input.Sent.SentAt = Clock.Never);
            foreach (var input in inputs)
            {
                var message = Fields.Write(MatchId, _session, input.Sequence, 0, State?.Epoch ?? 0, State?.Tick ?? 0, input.SeenTick);
                message.Write(4, Codecs.Bytes, input.Body);
                var error = input.Sent.Send(
                    _client, TypeOf(MatchProtocol.Input), message, (applied, _) => OnApplied(input, applied), (failure, isLatest) => OnInputFailed(input, failure, isLatest));
                if (error != null)
                {
                    ResendLater();
                    return;
                }
                _unacknowledgedSince = Clock.Never;
            }
        }

        private void ResendLater()
        {
            if (_resendAt == Clock.Never) _resendAt = Clock.Now + RetryDelayMs();
        }

        private void OnApplied(PendingInput input, Fields applied)
        {
            _client.Dispatcher.Complete(input.Task, new InputReply<TReply>(applied, _type.Reply));
            Retire(input);
        }

        private void OnInputFailed(PendingInput input, LinksteadException error, bool isLatest)
        {
            if (error.Is(MatchRefusal.InputTooOld) || error.Kind == ErrorKind.BadReply)
            {
                _client.Dispatcher.Fail(input.Task, error);
                Retire(input);
                return;
            }
            if (!isLatest || _recovery != null) return;
            var isBackpressure = error.Is(MatchRefusal.InputQueueFull) || error.Is(MatchRefusal.InputOutOfOrder)
                || error.Code is ErrorCode.Busy or ErrorCode.ProviderBusy;
            if (isBackpressure) ResendLater();
            else OnFailed(error, isLatest);
        }

        private void Retire(PendingInput input)
        {
            input.Sent.Abandon();
            _inputs.Remove(input);
            SendLeave();
        }

        private void SendLeave()
        {
            if (_leave?.SentAt != Clock.Never || _isFinished || _recovery != null || _inputs.Count > 0) return;
            var error = _leave.Send(_client, TypeOf(MatchProtocol.Leave), Fields.Write(MatchId, _session), (_, _) => Dispose(), OnFailed);
            if (error != null) OnFailed(error, true);
        }

        /// <summary>Fails the unanswered inputs with an error, or else according to the player's row of the result.</summary>
        private void FailInputs(LinksteadException? error, Participant? player)
        {
            foreach (var input in _inputs)
            {
                input.Sent.Abandon();
                var applied = input.Sequence <= player?.Processed;
                _client.Dispatcher.Fail(input.Task, error ?? (player == null
                    ? new(ErrorKind.MatchEnded, "the match has ended with a newer input session, so the outcome is unknown", Retry.Unknown)
                    : new LinksteadException(ErrorKind.MatchEnded, $"the match has ended, and the input was {(applied ? "" : "not ")}applied") { Applied = applied }));
            }
            _inputs.Clear();
        }

        private sealed class PendingInput
        {
            public PendingInput(ulong sequence, byte[] body, TaskCompletionSource<InputReply<TReply>> task) => (Sequence, Body, Task) = (sequence, body, task);

            public ulong Sequence { get; }
            public ulong SeenTick { get; set; }
            public byte[] Body { get; }
            public TaskCompletionSource<InputReply<TReply>> Task { get; }
            public Transmissions Sent { get; } = new();
        }
    }
}
