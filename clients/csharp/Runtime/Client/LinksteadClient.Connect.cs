#nullable enable

using System;

namespace Linkstead
{
    // Login, resume, and reconnecting with backoff.
    public partial class LinksteadClient
    {
        /// <summary>Only a connection that lasts this long resets the backoff, so that a crash loop is not a busy loop.</summary>
        private const double StableMs = 10_000;

        private Connection? _connection;
        private TokenRequest? _token;
        private GatewayMove? _move;
        private int _gateway;
        private int _attempts;
        private int _networkEvents = Platform.NetworkEventCount;
        private double _connectAt;
        private double _backoffMs;
        private double _openedAt;

        /// <summary>The session that could not be resumed, until a login succeeds.</summary>
        private ulong _follows;

        internal Session? Session { get; private set; }

        internal Connection? OpenConnection => State == ClientState.Open ? _connection : null;

        /// <summary>
        /// Checks the connection, and replaces it if it stays silent while a new one works. Between connections, ends the backoff.
        /// Call it when the engine reports a change of networks.
        /// </summary>
        public void Probe()
        {
            OpenConnection?.Probe.Start();
            CheckMatchClocks();
            _connectAt = 0;
        }

        /// <summary>
        /// Checks the connection at once, or ends the backoff. A turn-based match also checks its clock.
        /// Call it when the game returns from the background.
        /// <see cref="Poll"/> calls it after a second without a poll, but its clock may stop while the device sleeps.
        /// </summary>
        public void EndPause()
        {
            OpenConnection?.CheckAfterPause();
            CheckMatchClocks();
            _connectAt = 0;
        }

        /// <summary>Replaces the connection without a check, or ends the backoff. Requests in flight fail as lost.</summary>
        /// <returns>False if the client is closed or <see cref="ClientOptions.Reconnect"/> is off; nothing happens then.</returns>
        public bool Reconnect()
        {
            if (State == ClientState.Closed || !Options.Reconnect) return false;
            OpenConnection?.End(new(ErrorKind.Broken, "the game requested a new connection", Retry.Now));
            _connectAt = 0;
            _backoffMs = Options.FirstBackoff.TotalMilliseconds;
            return true;
        }

        internal byte[] EncodeAuth(byte[] token)
        {
            var login = Fields.Write(Options.Resume ? 1UL : 0, 1);
            login.Write(3, Codecs.String, Options.Device);
            if (Session != null) login.Write(4, Codecs.Bytes, Session.NextResume());
            login.Write(5, Codecs.Bool, Options.Resume && Options.Reconnect);
            login.Write(6, Codecs.Fixed64, _follows);
            var account = Session?.Account is { Length: > 0 } known ? known : Options.Account;
            return Tagged.Write(Codecs.Utf8(account), token, Codecs.Utf8(Options.Version), Array.Empty<byte>(), login.ToArray());
        }

        internal void AcceptLogin(Fields login)
        {
            if (Session == null && Options.Resume && login.Bytes(2).Count == Session.SecretBytes) Session = new Session(this, login);
            Session?.OnLoggedIn(login);
            _follows = 0;
        }

        private void PollConnection()
        {
            var networkEvents = Platform.NetworkEventCount;
            if (networkEvents != _networkEvents) Probe();
            _networkEvents = networkEvents;
            if (_connection == null) Connect();
            if (_connection is not { } connection) return;
            connection.Poll();
            if (State != ClientState.Open && connection.Login != null)
            {
                AcceptLogin(connection.Login);
                Open(connection, Session != null && connection.Login.Flag(3));
            }
            if (connection.EndCause != null && _move?.IsResuming != true)
            {
                _move?.Cancel();
                (_connection, _move) = (null, null);
                OnEnded(connection.EndCause);
                return;
            }
            if (State != ClientState.Open) return;
            if (_move?.IsResuming != true) Session?.Poll(connection);
            if (connection.MoveAt <= Clock.Now && Options.Resume && Options.Reconnect) _move ??= new GatewayMove(this, connection);
            if (_move?.Poll() is { } next) Open(next, Session != null && next.Login!.Flag(3));
        }

        private void Connect()
        {
            if (Clock.Now < _connectAt) return;
            var token = _token ??= new TokenRequest(this);
            if (!token.IsDone) return;
            (_token, _attempts) = (null, _attempts + 1);
            try
            {
                var auth = EncodeAuth(token.Take());
                _connection = new Connection(this, _gateway);
                _connection.LogIn(auth);
            }
            catch (Exception error)
            {
                OnEnded(error as LinksteadException ?? new(ErrorKind.Unreachable, $"failed to connect to {Gateway}: {error.Message}", Retry.Now, error));
            }
        }

        private void Open(Connection connection, bool resumed)
        {
            var reconnected = State != ClientState.Connecting;
            (_connection, _move, _gateway, _openedAt) = (connection, null, connection.Gateway, Clock.Now);
            if (!resumed) Account = connection.AssignedAccount.Length > 0 ? connection.AssignedAccount : Options.Account;
            _requestIds.Clear();
            Change(ClientState.Open, null, reconnected, resumed);
            Dispatcher.Complete(_firstLogin, true);
        }

        private void OnEnded(LinksteadException cause)
        {
            var needsLogin = cause.Code == ErrorCode.SessionEnded
                || (cause.Retry == Retry.Never && cause.Kind != ErrorKind.BadFrame && cause.Code is not (ErrorCode.SessionReplaced or ErrorCode.Kicked));
            if (State != ClientState.Open && Session != null && needsLogin)
            {
                if (!Session.OnRefused()) (_follows, Session) = (Session.Id, null);
                return;
            }
            if (Keyring?.FallsBack(cause) == true)
            {
                _attempts--;
                return;
            }
            var hasLasted = Clock.Now - _openedAt >= StableMs || cause.Kind == ErrorKind.Unresponsive;
            if (State == ClientState.Open && hasLasted) (_attempts, _backoffMs) = (0, Options.FirstBackoff.TotalMilliseconds);
            else if (State == ClientState.Open) _attempts = 0;
            var isFirst = State == ClientState.Connecting;
            var hasUntried = isFirst && _attempts < Options.Gateways.Count;
            var firstLimit = Options.RetryFirstLogin ? Options.MaxAttempts : Options.Gateways.Count;
            var limit = isFirst ? firstLimit : Options.MaxReconnectAttempts;
            if (cause.Retry == Retry.Never || (!isFirst && !Options.Reconnect) || (!hasUntried && limit > 0 && _attempts >= limit))
            {
                Close(cause);
                return;
            }
            _gateway = (_gateway + 1) % Options.Gateways.Count;
            if (hasUntried) return;
            _connectAt = Clock.After(cause.RetryAfter) + Entropy.Between(_backoffMs / 2, _backoffMs);
            _backoffMs = Math.Min(_backoffMs * 2, Options.MaxBackoff.TotalMilliseconds);
            Change(isFirst ? ClientState.Connecting : ClientState.Reconnecting, cause);
        }

        private void Close(LinksteadException cause)
        {
            (CloseCause, Dispatcher.IsClosed) = (cause, true);
            _connection?.End(cause);
            _move?.Cancel();
            (_connection, _move) = (null, null);
            Change(ClientState.Closed, cause);
            if (_isStarted) Dispatcher.Fail(_firstLogin, cause);
            else _firstLogin.TrySetCanceled();
            Dispatcher.Expire(Clock.Never);
        }

        private void Change(ClientState state, LinksteadException? cause, bool reconnected = false, bool resumed = false)
        {
            State = state;
            Dispatcher.Post(NotifyMatches);
            Dispatcher.Raise(StateChanged, new StateChange(state, Gateway, cause, reconnected, resumed));
        }
    }
}
