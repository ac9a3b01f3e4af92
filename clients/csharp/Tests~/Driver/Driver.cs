using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using Linkstead;
using Linkstead.Generated;
using Linkstead.Prediction;

namespace Tests
{
    /// <summary>Executes the commands of the conformance suite in clients/conformance.</summary>
    internal static class Driver
    {
        private const int FrameMs = 4;

        private static readonly Dictionary<string, Subscription<Note>> Subscriptions = new();
        private static readonly Stopwatch Watch = Stopwatch.StartNew();
        private static int _mainThread;
        private static bool _retryFirstLogin;
        private static LoginCredential? _credential;
        private static LoginStorage? _storage;
        private static DirectoryInfo? _store;
        private static ConformanceClient? _client;
        private static Func<Amount, Task<InputReply<Amount>>>? _input;
        private static Func<ulong, ulong, Task<InputReply<Amount>>>? _predict;
        private static Action<uint, byte[], PacketRecipients, bool>? _sendPacket;
        private static ZoneClient<Amount, Amount, Piece, Empty>? _world;
        private static ServerClock? _clock;

        /// <summary>It and the predictor hold the match's sum.</summary>
        private static InterpolationBuffer<ulong>? _buffer;
        private static Predictor<ulong, ulong>? _predictor;

        private static void Main()
        {
            _mainThread = Environment.CurrentManagedThreadId;
            using var input = Console.OpenStandardInput();
            var loop = new GameLoop();
            var buffer = new byte[64 * 1024];
            var unread = "";
            while (true)
            {
                // WebGL has no thread that could wait for a line.
                if (Libc.AwaitInput(FrameMs))
                {
                    var count = input.Read(buffer, 0, buffer.Length);
                    if (count == 0) break;
                    unread += Encoding.ASCII.GetString(buffer, 0, count);
                }
                for (int end; (end = unread.IndexOf('\n')) >= 0; unread = unread.Substring(end + 1))
                {
                    Execute(unread.Substring(0, end).Split(' '));
                    _client?.Poll();
                }
                _client?.Poll();
                loop.RunPosted();
            }
            _client?.CloseAsync().Wait();
            loop.RunPosted();
            _store?.Delete(true);
            Libc.Exit(0);
        }

        private static void Execute(string[] words)
        {
            switch (words[0])
            {
                case "connect": Connect(words); break;
                case "credential": SetCredential(words.Skip(1).Select(word => Encoding.UTF8.GetString(Bytes(word))).ToArray()); break;
                case "is_new": Print($"reply {words[1]} {(_client!.IsNewAccount ? "true" : "false")}"); break;
                case "close": _client!.Dispose(); break;
                case "request": Complete(words[1], () => Request(words[2], Milliseconds(words[3]), Bytes(words[4]))); break;
                case "recode": Complete(words[1], () => Task.FromResult(Hex(Everything.Codec.Decode(Bytes(words[2]))))); break;
                case "fields": Complete(words[1], () => Task.FromResult(Fields(Everything.Codec.Decode(Bytes(words[2]))))); break;
                case "rows": Complete(words[1], Rows); break;
                case "join": Complete(words[1], () => Join(Matches.Tally, 0)); break;
                case "join_turns": Complete(words[1], () => Join(Matches.Turns, Number(words[2]))); break;
                case "join_packets": Complete(words[1], () => Join(Matches.Voice, Number(words[2]))); break;
                case "packet": SendPackets(words); break;
                case "enter" or "resume": Enter(Encoding.UTF8.GetString(Bytes(words[1])), words[0] == "resume"); break;
                case "leave": Complete(words[1], Leave); break;
                case "input": Complete(words[1], () => Describe(_input!(Amount.Codec.Decode(Bytes(words[2]))))); break;
                case "predict": Complete(words[1], () => Describe(_predict!(Number(words[2]), Number(words[3])))); break;
                case "predicted": Print($"reply {words[1]} {_predictor!.State}"); break;
                case "elapsed": Print($"reply {words[1]} {(long)_clock!.Elapsed(Watch.Elapsed).TotalMilliseconds}"); break;
                case "sample":
                    var sample = _buffer!.Sample(double.Parse(words[2], CultureInfo.InvariantCulture))!.Value;
                    Print($"reply {words[1]} {sample.From} {sample.To} {(int)Math.Round(100 * sample.Fraction)}");
                    break;
                case "subscribe": Subscribe(words[1], words[2], Bytes(words[3])); break;
                case "current": Complete(words[1], async () => Hex(await Subscriptions[words[2]].ReadyAsync())); break;
                case "unsubscribe":
                    Subscriptions[words[1]].Dispose();
                    Print($"reply {words[1]} -");
                    break;
                case "retry_first_login": _retryFirstLogin = true; break;
                case "probe": _client!.Probe(); break;
                case "reconnect": _client!.Reconnect(); break;
                case "account": Print($"reply {words[1]} {Hex(Encoding.UTF8.GetBytes(_client!.Account))}"); break;
                case "ban": Print($"reply {words[1]} {Describe(_client!.CloseCause!.Ban)}"); break;
                default: throw new ArgumentException($"unknown command {words[0]}");
            }
        }

        private static void SetCredential(string[] texts)
        {
            _storage = GameLoop.Storage(texts[0]);
            _credential = texts[1].Length == 0 ? LoginCredential.Guest : new LoginCredential(texts[1], texts[2], texts[3], texts[4]);
        }

        private static void Connect(string[] words)
        {
            _client?.Dispose();
            _client = new ConformanceClient(new ClientOptions
            {
                Gateways = { words[1] },
                Account = Encoding.UTF8.GetString(Bytes(words[2])),
                Token = Encoding.UTF8.GetString(Bytes(words[3])),
                Credential = _credential,
                Storage = _storage,
                Resume = words[4] == "1",
                Reconnect = words[5] == "1",
                RetryFirstLogin = _retryFirstLogin,
                KeepAliveInterval = Milliseconds(words[6]),
                TrustedRoot = words[7] == "-" ? null : Trust(words[7]),
            });
            _client.Faulted += error =>
            {
                // A push that cannot be decoded is only reported.
                if (error.Kind != ErrorKind.BadReply) Environment.FailFast(error.ToString());
            };
            _client.Queued += notice => Print($"queued {notice.Position}");
            _client.On(Probe.Note, note => Print($"push {Hex(note)}"));
            _client.StateChanged += change =>
            {
                if (change.State == ClientState.Open) Print("connected");
                if (change.State != ClientState.Closed || change.Cause!.Kind == ErrorKind.Closed) return;
                Console.Error.WriteLine(change.Cause.Message);
                Print(change.Cause.Kind == ErrorKind.BadFrame ? "closed protocol -"
                    : change.Cause.Kind == ErrorKind.NoToken ? "closed storage -"
                    : change.Cause.Game is { } game ? $"closed game {game.Name}"
                    : change.Cause.Code == ErrorCode.None ? "closed lost -" : $"closed code {change.Cause.CodeName}");
            };
            _client.ConnectAsync();
        }

        /// <summary>Mono verifies ECDSA certificates only with its own store, so their CA goes into a store for this process.</summary>
        private static X509Certificate2? Trust(string path)
        {
            var root = new X509Certificate2(path);
            if (Type.GetType("Mono.Runtime") == null || root.GetKeyAlgorithm() != "1.2.840.10045.2.1") return root;
            _store ??= Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), Path.GetRandomFileName()));
            Environment.SetEnvironmentVariable("XDG_CONFIG_HOME", _store.FullName);
            using var import = Process.Start(new ProcessStartInfo("cert-sync", $"--user --quiet \"{path}\"") { UseShellExecute = false });
            import.WaitForExit();
            return null;
        }

        private static async Task<string> Request(string name, TimeSpan timeout, byte[] body)
        {
            if (name == "echo") return Hex(await _client!.RequestAsync(Probe.Echo, Everything.Codec.Decode(body), timeout));
            if (name == "plain_add") return Hex(await _client!.Probe_.AddAsync(Add.Codec.Decode(body), timeout));
            if (name == "add") return Hex(await _client!.RequestOnceAsync(Probe.Add, Add.Codec.Decode(body), timeout));
            var protocols = new[] { Probe.Who, Probe.Sleep, Probe.Fail, Probe.Notify, Probe.Mail, Probe.Start };
            return Hex(await _client!.RequestAsync(protocols.Single(it => it.Name == $"Probe.{name}"), Note.Codec.Decode(body), timeout));
        }

        private static void Subscribe(string id, string name, byte[] body)
        {
            var subscription = name == "purse" ? _client!.Probe_.SubscribePurse() : _client!.Subscribe(Probe.Board, Note.Codec.Decode(body));
            Subscriptions[id] = subscription;
            subscription.Changed += note => Print($"value {id} {Hex(note)}");
            subscription.Ended += error => Complete(id, () => Task.FromException<string>(error));
        }

        private static async Task<string> Rows()
        {
            var version = await _client!.RequestAsync(GameData.Current.Request, new Empty());
            var items = new List<DataItemsRow>();
            for (var page = 0u; page < version.Pages; page++)
            {
                items.AddRange((await _client.RequestAsync(GameData.Fetch, new DataFetch { Hash = version.Hash, Page = page })).Items);
            }
            return string.Join(" ", items.Select(it => $"{it.Id}:{Hex(Encoding.UTF8.GetBytes(it.Name))}:{string.Join(",", it.Levels)}"));
        }

        private static async Task<string> Join(MatchType<Amount, Amount, Piece, Amount> type, ulong matchId)
        {
            var match = await _client!.JoinMatchAsync(type, matchId);
            Play(match);
            _ = match.Ended.ContinueWith(
                ended => Print($"ended {Hex(ended.Result.Summary ?? new Amount())}"),
                CancellationToken.None,
                TaskContinuationOptions.ExecuteSynchronously | TaskContinuationOptions.OnlyOnRanToCompletion,
                TaskScheduler.Default);
            return "-";
        }

        private static async void Enter(string name, bool resume)
        {
            LinksteadException end;
            try
            {
                _world = await _client!.EnterZoneAsync(Matches.Room, name, resume);
                BeginVisit(_world.Visit);
                _world.VisitStarted += BeginVisit;
                end = await _world.Ended;
            }
            catch (LinksteadException error)
            {
                end = error;
            }
            var cause = end.Kind switch { ErrorKind.NoZone => "NO_ZONE", ErrorKind.MatchLeft => "LEFT", _ => end.Game?.Name };
            Print($"zone_ended {cause} {Hex(Encoding.UTF8.GetBytes(end.Reason))}");
        }

        private static async Task<string> Leave()
        {
            await _world!.LeaveAsync();
            return "-";
        }

        private static void BeginVisit(Match<Amount, Amount, Piece, Empty> visit)
        {
            Print($"visit {Hex(Encoding.UTF8.GetBytes(visit.Zone))} {Hex(Encoding.UTF8.GetBytes(visit.Reason))}");
            Play(visit);
        }

        private static void Play<TSummary>(Match<Amount, Amount, Piece, TSummary> match) where TSummary : class, IMessage
        {
            _input = amount => match.SendInputAsync(amount);
            _predict = (amount, seenTick) =>
            {
                var reply = match.SendInputAsync(new Amount { Value = amount }, seenTick);
                _predictor!.Predict(match.Sequence, amount);
                return reply;
            };
            _clock = new ServerClock(match.TickRate);
            _buffer = new InterpolationBuffer<ulong>();
            _predictor = new Predictor<ulong, ulong>(0, (sum, amount) => sum + amount);
            match.StateReceived += PrintState;
            if (match.State != null) PrintState(match.State);

            _sendPacket = match.SendPacket;
            match.PacketReceived += it => Print($"packet {it.Seat} {it.Channel} {(it.IsPrivate ? 1 : 0)} {(it.IsReliable ? 1 : 0)} {Hex(it.Data)}");
            match.GapReceived += gap => Print(gap.Seat is { } seat ? $"gap {seat}" : "gap -");
            match.Throttled += count => Print($"throttled {count}");
        }

        private static void SendPackets(string[] words)
        {
            var to = words[2] switch
            {
                "all" => PacketRecipients.All,
                "leader" => PacketRecipients.Leader,
                var seats => PacketRecipients.Seats(seats.Split(',').Select(seat => (uint)Number(seat)).ToArray()),
            };
            var data = Bytes(words[5]);
            try
            {
                for (var left = words.Length > 6 ? Number(words[6]) : 1; left > 0; left--) _sendPacket!((uint)Number(words[4]), data, to, words[3] == "0");
                Print($"reply {words[1]} -");
            }
            catch (LinksteadException)
            {
                Print($"error {words[1]} other - 0");
            }
        }

        private static async Task<string> Describe(Task<InputReply<Amount>> input)
        {
            var applied = await input;
            return applied.Code == Matches.TallyRejections.NotAllowed ? "rejected NOT_ALLOWED" : Hex(applied.Reply!);
        }

        private static string Describe(AccountBan? ban) =>
            ban == null ? "-" : $"{ban.Until?.ToUnixTimeSeconds() ?? 0} {Hex(Encoding.UTF8.GetBytes(ban.Reason))}";

        private static void PrintState(MatchState<Piece> state)
        {
            _clock!.Observe(Watch.Elapsed, state);
            _buffer!.Add(state.Epoch, state.Tick, state.Entities[1].Value);
            _predictor!.Reconcile(state.Entities[1].Value, state.Processed);
            Print("state" + string.Concat(state.Entities.OrderBy(it => it.Key).Select(it => $" {it.Key}:{Hex(it.Value)}")));
        }

        /// <summary>It is <c>async void</c> so that any other exception crashes the driver.</summary>
        private static async void Complete(string id, Func<Task<string>> work)
        {
            try
            {
                Print($"reply {id} {await work()}");
            }
            catch (LinksteadException error)
            {
                Print($"error {id} " + error.Kind switch
                {
                    ErrorKind.Refused when error.Is(Probe.Errors.NotAllowed) => $"game {Probe.Errors.NotAllowed.Name} 0",
                    ErrorKind.Refused when error.Code != ErrorCode.None => $"code {error.CodeName} {(long)error.RetryAfter.TotalMilliseconds}",
                    ErrorKind.Timeout => "timeout - 0",
                    ErrorKind.Lost or ErrorKind.Closed or ErrorKind.NotConnected => "lost - 0",
                    ErrorKind.BadReply => "decode - 0",
                    _ => "other - 0",
                });
            }
        }

        private static void Print(string line)
        {
            if (Environment.CurrentManagedThreadId != _mainThread) Environment.FailFast($"a callback ran on another thread: {line}");
            Console.WriteLine(line);
        }

        private static string Fields(Everything it) => FormattableString.Invariant(
            $"{it.AnInt32} {it.AnInt64} {it.AUint32} {it.AUint64} {it.ASint32} {it.ASint64} {it.AFixed64} {it.AnSfixed64} {Hex(Encoding.UTF8.GetBytes(it.Text))}");

        private static ulong Number(string word) => ulong.Parse(word, CultureInfo.InvariantCulture);

        private static TimeSpan Milliseconds(string word) => TimeSpan.FromMilliseconds(int.Parse(word, CultureInfo.InvariantCulture));

        private static string Hex(IMessage message) => Hex(message.Encode());

        private static string Hex(byte[] bytes) => bytes.Length == 0 ? "-" : BitConverter.ToString(bytes).Replace("-", "").ToLowerInvariant();

        private static byte[] Bytes(string hex) => Enumerable.Range(0, hex.Length / 2).Select(i => Convert.ToByte(hex.Substring(2 * i, 2), 16)).ToArray();
    }
}
