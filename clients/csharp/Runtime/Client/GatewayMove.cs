#nullable enable

using System;
using System.Collections.Generic;

namespace Linkstead
{
    /// <summary>Moves the session off a draining gateway without failing a request, and holds new messages meanwhile.</summary>
    internal sealed class GatewayMove
    {
        private const double SettleTimeoutMs = 2000;
        private const double LoginTimeoutMs = 5000;
        private const double DrainTimeoutMs = 1000;

        private readonly LinksteadClient _client;
        private readonly Connection _old;
        private readonly List<(long Type, byte[] Body, double Deadline, Replied? Replied)> _held = new();
        private Phase _phase;
        private double _until;
        private double _backoffMs;
        private int _gateway;
        private TokenRequest? _token;
        private Connection? _next;

        public GatewayMove(LinksteadClient client, Connection old)
        {
            (_client, _old, _gateway) = (client, old, old.Gateway);
            _backoffMs = client.Options.FirstBackoff.TotalMilliseconds;
        }

        private enum Phase
        {
            Waiting,
            Connecting,
            AwaitingReplies,
            AwaitingBarrier,
            Settled,
            LoggingIn,
            Draining,
        }

        public bool IsHolding => _phase > Phase.Connecting;

        /// <summary>The resume makes the provider close the old connection, which must not count as a loss.</summary>
        public bool IsResuming => _phase >= Phase.LoggingIn;

        /// <summary>The new connection, once it has the session.</summary>
        public Connection? Successor => _phase == Phase.Draining ? _next : null;

        /// <summary>Holds a message, which is one-way if it has no callback. Returns why it cannot, or null.</summary>
        public LinksteadException? Hold(long type, byte[] body, double deadline, Replied? replied)
        {
            var (requests, bytes) = (_old.InFlight, body.Length + Frame.HeaderBytes);
            foreach (var held in _held) (requests, bytes) = (requests + (held.Replied == null ? 0 : 1), bytes + held.Body.Length + Frame.HeaderBytes);
            if ((replied != null && requests >= _client.Options.MaxRequestsInFlight) || (_held.Count > 0 && bytes > _client.Options.MaxPendingBytes))
            {
                return LinksteadException.Busy("too many messages wait for the new gateway");
            }
            _held.Add((type, body, deadline, replied));
            return null;
        }

        /// <summary>Advances the move, and returns the new connection when it is complete.</summary>
        public Connection? Poll()
        {
            ExpireHeld();
            if (_phase == Phase.Draining)
            {
                // The new connection is not read before the old one has delivered its last pushes.
                if (_old.EndCause == null) return null;
                Release(_next!);
                return _next;
            }
            _next?.Poll();
            if (_phase == Phase.Waiting) Connect();
            else if (_next!.Login != null) Drain(_next.Login);
            else if (_next.EndCause != null || _until <= _client.ActiveClock.Now) Cancel();
            else Advance(_next);
            return null;
        }

        /// <summary>Ends the current attempt, and gives the held messages to the old connection.</summary>
        public void Cancel()
        {
            if (_phase == Phase.LoggingIn) _client.Session?.OnMoveFailed();
            if (_next?.EndCause is { } cause) _client.Keyring?.FallsBack(cause);
            _next?.End(LinksteadException.ClosedByGame());
            (_next, _token) = (null, null);
            Enter(Phase.Waiting, Entropy.Between(_backoffMs / 2, _backoffMs));
            _backoffMs = Math.Min(_backoffMs * 2, _client.Options.MaxBackoff.TotalMilliseconds);
            Release(_old);
        }

        private void Enter(Phase phase, double timeoutMs) => (_phase, _until) = (phase, _client.ActiveClock.Now + timeoutMs);

        private void Connect()
        {
            if (_client.ActiveClock.Now < _until) return;
            _token ??= new TokenRequest(_client);
            if (!_token.IsDone) return;
            var count = _client.Options.Gateways.Count;
            _gateway = (_gateway + 1) % count;
            // A single address is a load balancer's, and is used again.
            if (_gateway == _old.Gateway) _gateway = (_gateway + 1) % count;
            try
            {
                _token.Take();
                _next = new Connection(_client, _gateway);
                Enter(Phase.Connecting, Clock.Never);
            }
            catch (Exception)
            {
                // The old connection still works, and the next attempt starts afresh.
                Cancel();
            }
        }

        private void Advance(Connection next)
        {
            if (_phase == Phase.Connecting && next.IsConnected) Enter(Phase.AwaitingReplies, SettleTimeoutMs);
            if (_phase == Phase.AwaitingReplies && _old.InFlight == 0)
            {
                // A resume would fence the one-way messages that are still on their way, so a request follows them.
                _phase = _old.HasSentOneWay && _old.HasSession ? Phase.AwaitingBarrier : Phase.Settled;
                if (_phase == Phase.AwaitingBarrier)
                {
                    _old.Request(TypeIds.Sync, Array.Empty<byte>(), _until, (_, error) =>
                    {
                        if (_next == next && error?.Kind is null or ErrorKind.Refused) _phase = Phase.Settled;
                    });
                }
            }
            if (_phase != Phase.Settled) return;
            _old.IsSuperseded = _client.Session != null;
            next.LogIn(_client.EncodeAuth(_token!.Take()));
            Enter(Phase.LoggingIn, LoginTimeoutMs);
        }

        private void Drain(Fields login)
        {
            _client.AcceptLogin(login);
            Enter(Phase.Draining, Clock.Never);
            _old.RoundTrip(_client.ActiveClock.Now + DrainTimeoutMs, (_, _) => _old.End(LinksteadException.ClosedByGame()));
        }

        private void ExpireHeld()
        {
            for (var i = 0; i < _held.Count; i++)
            {
                if (_held[i].Deadline > _client.ActiveClock.Now) continue;
                _held[i].Replied?.Invoke(Fields.NoBytes, LinksteadException.NotConnected());
                _held.RemoveAt(i--);
            }
        }

        private void Release(Connection connection)
        {
            foreach (var (type, body, deadline, replied) in _held)
            {
                if (replied != null) connection.Request(type, body, deadline, replied);
                else if (connection.EndCause == null) connection.Send(type, body);
            }
            _held.Clear();
        }
    }
}
