#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>
    /// One player's connection to a cluster. Use it from one thread, and call <see cref="Poll"/> every frame:
    /// events are raised and tasks complete only there and in <see cref="Dispose"/>.
    /// <c>GAME types csharp</c> generates a subclass with a method for each protocol.
    /// </summary>
    public partial class LinksteadClient : IDisposable
    {
        /// <summary>The most that the family and the request id add to a body.</summary>
        private const int PayloadHeadMax = 10;

        private readonly Dictionary<long, List<Subscription>> _subscriptions = new();
        private readonly TaskCompletionSource<bool> _firstLogin = new();
        private readonly List<Task> _closing = new();
        private bool _isStarted;
        private bool _isDisposed;

        /// <summary>Creates a client. Subscribe to its events and pushes, then call <see cref="ConnectAsync"/>.</summary>
        /// <exception cref="ArgumentException">An option is invalid.</exception>
        public LinksteadClient(ClientOptions options)
        {
            Options = (options ?? throw new ArgumentNullException(nameof(options))).ValidatedCopy();
            Account = Options.Account;
            if (Options.Credential != null) Keyring = new Keyring(Options.Credential, Options);
            _gateway = Options.FirstGateway ?? (int)Entropy.Between(0, Options.Gateways.Count);
            _backoffMs = Options.FirstBackoff.TotalMilliseconds;
        }

        /// <summary>Raised when the client opens, loses its connection or closes.</summary>
        public event Action<StateChange>? StateChanged;

        /// <summary>Raised about every two seconds while the login waits in the gateway's queue.</summary>
        public event Action<QueuePosition>? Queued;

        /// <summary>Raised for an error that the server reports outside any request. The connection may stay open.</summary>
        public event Action<LinksteadException>? Reported;

        /// <summary>Raised when reliable pushes were dropped, so that the game must reload its state.</summary>
        public event Action? ResyncRequired;

        /// <summary>Raised when a handler throws or a push cannot be decoded. Without a handler, errors go to standard error.</summary>
        public event Action<LinksteadException>? Faulted
        {
            add => Dispatcher.Faulted += value;
            remove => Dispatcher.Faulted -= value;
        }

        /// <summary>The account that the authenticator assigned; before the first login, that of the options.</summary>
        public string Account { get; private set; }

        /// <summary>Whether a login of this client created its account.</summary>
        public bool IsNewAccount => Keyring?.IsNewAccount == true;

        /// <summary>The current state.</summary>
        public ClientState State { get; private set; }

        /// <summary>Why the client is closed, or null.</summary>
        public LinksteadException? CloseCause { get; private set; }

        /// <summary>The gateway in use, or the next one to be tried.</summary>
        public string Gateway => Options.Gateways[_gateway];

        internal ClientOptions Options { get; }

        internal Keyring? Keyring { get; }

        internal Dispatcher Dispatcher { get; } = new();

        internal ActiveClock ActiveClock { get; } = new();

        /// <summary>Completes after the login. Without <see cref="ClientOptions.RetryFirstLogin"/>, tries each gateway once. If it fails, the client is closed.</summary>
        public Task ConnectAsync()
        {
            _isStarted = true;
            return _firstLogin.Task;
        }

        /// <summary>Handles received frames and timeouts, raises events and completes tasks. It never blocks or throws.</summary>
        public void Poll()
        {
            if (Dispatcher.IsRunning) return;
            if (ActiveClock.OnPoll()) EndPause();
            if (_isStarted && State != ClientState.Closed) PollConnection();
            Dispatcher.Expire(State == ClientState.Closed ? Clock.Never : Clock.Now);
            Dispatcher.Run();
            PollMatches();
            PollViews();
            Dispatcher.Run();
        }

        /// <summary>
        /// Sends a request. One of a <c>once</c> handler whose id is 0 is numbered and resent as by <see cref="RequestOnceAsync"/>;
        /// no other is resent. The task fails with a <see cref="LinksteadException"/>.
        /// </summary>
        /// <param name="protocol">A generated protocol.</param>
        /// <param name="request">The message.</param>
        /// <param name="timeout">The deadline, if not <see cref="ClientOptions.RequestTimeout"/>.</param>
        /// <param name="cancellationToken">Stops the wait at the next poll. The server may still execute the request.</param>
        public Task<TReply> RequestAsync<TRequest, TReply>(
            Rpc<TRequest, TReply> protocol, TRequest request, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
            where TRequest : class, IMessage where TReply : class, IMessage
        {
            var span = TimeoutOrDefault(timeout);
            void Begin(TaskCompletionSource<TReply> task)
            {
                var body = request.Encode();
                var done = Completing(task, protocol.Reply);
                if (IsUnnumbered(body, protocol.OnceTag)) new OnceRequest<TRequest, TReply>(this, protocol, body, span, task.Task, done).Attempt();
                else Request(protocol.Type, body, span, done);
            }
            return Start<TReply>(Begin, cancellationToken);
        }

        /// <summary>Queues a one-way message.</summary>
        /// <exception cref="LinksteadException">Nothing was sent.</exception>
        public void Send<T>(Notify<T> protocol, T message) where T : class, IMessage
        {
            if (Submit(protocol.Type, message.Encode(), Clock.Never, null) is { } error) throw error;
        }

        /// <summary>Calls <paramref name="handler"/> for each push of a protocol, until the result is disposed.</summary>
        public IDisposable On<T>(Push<T> protocol, Action<T> handler) where T : class, IMessage =>
            Subscribe(protocol.Type, body => handler(protocol.Message.Decode(body)));

        /// <summary>Logs out and closes the client for good. Every pending task completes, without another poll.</summary>
        public void Dispose()
        {
            _isDisposed = true;
            if (State != ClientState.Closed)
            {
                FlushPackets();
                var current = _move?.Successor ?? _connection;
                if (Session != null && current?.Login != null) current.LogOut();
                Close(LinksteadException.ClosedByGame());
            }
            Dispatcher.Run();
            GC.SuppressFinalize(this);
        }

        /// <summary>
        /// Calls <see cref="Dispose"/>, and completes without a poll once the last bytes are sent and the sockets are closed,
        /// within five seconds. Wait for it before the process exits. In a browser, it completes at once.
        /// </summary>
        public Task CloseAsync()
        {
            Dispose();
            return Task.WhenAll(_closing);
        }

        internal void OnClosing(Task transport)
        {
            _closing.RemoveAll(task => task.IsCompleted);
            _closing.Add(transport);
        }

        /// <summary>Starts an operation. It fails at once on a closed client, which the game may no longer poll.</summary>
        internal Task<T> Start<T>(Action<TaskCompletionSource<T>> begin, CancellationToken cancellation)
        {
            if (cancellation.IsCancellationRequested) return Task.FromCanceled<T>(cancellation);
            var task = new TaskCompletionSource<T>();
            try
            {
                if (State == ClientState.Closed) throw ClosedError();
                begin(task);
            }
            catch (LinksteadException error)
            {
                task.TrySetException(error);
            }
            void Watch()
            {
                if (cancellation.IsCancellationRequested) task.TrySetCanceled(cancellation);
                else if (!task.Task.IsCompleted && State != ClientState.Closed) Dispatcher.PostAfter(0, Watch);
            }
            if (cancellation.CanBeCanceled) Dispatcher.PostAfter(0, Watch);
            return task.Task;
        }

        internal IDisposable Subscribe(long type, Action<ArraySegment<byte>> handler)
        {
            if (!_subscriptions.TryGetValue(type, out var list)) _subscriptions.Add(type, list = new());
            list.Add(new Subscription(list, handler));
            return list[list.Count - 1];
        }

        /// <summary>Sends a request. Its callback runs exactly once, in the dispatcher.</summary>
        internal void Request(long type, byte[] body, TimeSpan timeout, Replied replied)
        {
            void Post(ArraySegment<byte> reply, LinksteadException? error) => Dispatcher.Post(() => replied(reply, error));
            if (Submit(type, body, ActiveClock.After(timeout), Post) is { } refusal) Post(Fields.NoBytes, refusal);
        }

        /// <summary>Returns why a body is too large to be sent, or null.</summary>
        internal LinksteadException? SizeError(byte[] body)
        {
            var limit = Options.MaxPayloadBytes - PayloadHeadMax;
            return body.Length > limit ? new(ErrorKind.TooLarge, $"failed to send {body.Length} bytes: the limit is {limit}; send less") : null;
        }

        internal void OnPush(long type, ArraySegment<byte> body)
        {
            if (Session?.Receive(type, body) != true) Deliver(type, body);
        }

        /// <summary>Looks the handlers up late, so that code after an earlier reply can still subscribe.</summary>
        internal void Deliver(long type, ArraySegment<byte> body) => Dispatcher.Post(() =>
        {
            if (!_subscriptions.TryGetValue(type, out var list)) return;
            foreach (var subscription in list.ToArray())
            {
                if (!_isDisposed && list.Contains(subscription)) Dispatcher.Guard(() => subscription.Handler(body));
            }
        });

        internal void OnReport(LinksteadException report) => Dispatcher.Raise(Reported, report);

        internal void OnQueued(QueuePosition position) => Dispatcher.Raise(Queued, position);

        internal void OnResync() => Dispatcher.Post(() => Dispatcher.GuardEach(ResyncRequired));

        private static Replied Completing<T>(TaskCompletionSource<T> task, Codec<T> codec) where T : class, IMessage => (body, error) =>
        {
            try
            {
                if (error == null) task.TrySetResult(codec.Decode(body));
                else task.TrySetException(error);
            }
            catch (LinksteadException malformed)
            {
                task.TrySetException(malformed);
            }
        };

        private TimeSpan TimeoutOrDefault(TimeSpan? timeout) =>
            timeout <= TimeSpan.Zero ? throw new ArgumentOutOfRangeException(nameof(timeout), "a timeout must be positive") : timeout ?? Options.RequestTimeout;

        internal LinksteadException ClosedError() => CloseCause!.Causing(ErrorKind.Closed, "the client is closed", Retry.Never);

        /// <summary>Sends or holds a message, which is one-way if it has no callback. Returns why it cannot, or null.</summary>
        private LinksteadException? Submit(long type, byte[] body, double deadline, Replied? replied)
        {
            if (State == ClientState.Closed) return ClosedError();
            if (SizeError(body) is { } tooLarge) return tooLarge;
            if (_move?.IsHolding == true) return _move.Hold(type, body, deadline, replied);
            if (OpenConnection is not { } connection) return LinksteadException.NotConnected();
            if (connection.Admit(body.Length) is { } error) return error;
            if (replied == null) connection.Send(type, body);
            else if (connection.InFlight >= Options.MaxRequestsInFlight) return LinksteadException.Busy($"{connection.InFlight} requests are in flight");
            else connection.Request(type, body, deadline, replied);
            return null;
        }

        private sealed class Subscription : IDisposable
        {
            private readonly List<Subscription> _list;

            public Subscription(List<Subscription> list, Action<ArraySegment<byte>> handler) => (_list, Handler) = (list, handler);

            public Action<ArraySegment<byte>> Handler { get; }

            public void Dispose() => _list.Remove(this);
        }
    }
}
