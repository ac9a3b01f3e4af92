using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Linkstead;
using static Tests.Program;

namespace Tests
{
    /// <summary>The behaviour that the conformance suite cannot see from outside the process.</summary>
    internal static class ClientTests
    {
        private static readonly Push<Text> Note = new("Test.Note", 1, 6, Text.Codec);

        public static void OnlyACloseBeforeAnyFrameHintsAtThePort()
        {
            using FakeServer early = new(login: null), late = new();
            early.Expect(10000, FakeServer.Auth);
            // A TLS alert, which is shorter than a frame's header.
            early.Feed("15030300020232");
            early.Disconnect();
            late.Disconnect();
            Equal(true, early.Client.CloseCause!.Message.Contains("check the port"));
            Equal(false, late.Client.CloseCause!.Message.Contains("check the port"));
        }

        public static void SignedVarintsMatchTheVectors()
        {
            using var server = new FakeServer();
            foreach (var row in Vectors("long"))
            {
                server.Frame(0, -183352608, $"01{row[3]}00");
                Equal($"00{row[3]}00", server.Expect(0, -183352608));
                var value = long.Parse(row[1], CultureInfo.InvariantCulture);
                if (value >> 32 <= 0) continue;
                var request = server.Client.RequestAsync(FakeServer.Ping, new Empty());
                server.Reply(1, 5, "00", "20" + row[3]);
                Equal(true, ErrorOf(request).Is(new GameCode((int)(value >> 32), (int)value, "")));
            }
        }

        public static void TokenLengthsMatchTheVectors()
        {
            foreach (var row in Vectors("uint"))
            {
                var length = long.Parse(row[1], CultureInfo.InvariantCulture);
                if (length is 0 or > 3_000_000) continue;
                using var server = new FakeServer(new ClientOptions { Token = new string('a', (int)length) }, null);
                Equal($"010123{row[3]}61", server.Expect(10000, FakeServer.Auth).Substring(0, 8 + row[3].Length));
            }
        }

        public static void ReportsMatchTheVectors()
        {
            foreach (var row in Vectors("report"))
            {
                using var server = new FakeServer();
                server.Feed(row.Last());
                server.Disconnect();
                var cause = server.Client.CloseCause!;
                Equal(int.Parse(row[2], CultureInfo.InvariantCulture), row[1] == "0" ? (int)cause.Code : cause.Game!.Number);
            }
        }

        public static void BansMatchTheVectors()
        {
            foreach (var row in Vectors("ban"))
            {
                using var server = new FakeServer();
                server.Feed(row.Last());
                server.Disconnect();

                var ban = server.Client.CloseCause!.Ban!;
                Equal(long.Parse(row[1], CultureInfo.InvariantCulture), ban.Until?.ToUnixTimeSeconds() ?? -1);
                Equal(row[2], ban.Reason);
            }
        }

        /// <summary>The fields are absent, or have the end -2 or 2^40.</summary>
        public static void KickWithoutValidFieldsIsNoBan()
        {
            foreach (var fields in new[] { "", "b0fe", "b07d0000000000" })
            {
                using var server = new FakeServer();
                server.Frame(11011, 918874807, "021001104076" + "1309" + FakeServer.Hex("banned: x".Select(c => (byte)c)) + fields + "00");
                server.Disconnect();

                Equal("banned: x", server.Client.CloseCause!.Reason);
                Equal(true, server.Client.CloseCause.Ban is null);
            }
        }

        public static void RandomPayloadsNeverThrow()
        {
            var random = new Random(1);
            var types = new[] { (1, 5), (1, 6), (11011, 918874807), (11100, 3), (11100, 4), (11100, 5), (11100, 6) };
            for (var round = 0; round < 5000; round++)
            {
                using var server = new FakeServer(new ClientOptions { Account = "ann", Resume = true, Reconnect = false }, FakeServer.SessionLogin);
                server.Client.On(Note, _ => { });
                var request = server.Client.RequestAsync(FakeServer.Ping, new Empty());
                var (payload, (module, protocol)) = (new byte[random.Next(1, 24)], types[random.Next(types.Length)]);
                random.NextBytes(payload);
                payload[0] &= 0x23;
                server.Frame(module, protocol, FakeServer.Hex(payload));
                server.Disconnect();
                Equal(true, request.IsCompleted);
                Equal(false, server.Faults.Any(fault => fault.Kind != ErrorKind.BadReply));
            }
        }

        public static void AThrowingHandlerStopsNothing()
        {
            using var server = new FakeServer();
            var seen = "";
            server.Client.On(Note, _ => throw new InvalidOperationException());
            server.Client.On(Note, note => seen += note.Value);
            server.Frame(1, 6, "020a0161");
            Equal(("a", ErrorKind.Handler, ClientState.Open), (seen, server.Faults.Single().Kind, server.Client.State));
        }

        public static void AThrowingEventHandlerSkipsNoOther()
        {
            using var server = new FakeServer(new ClientOptions { Account = "ann", Resume = true }, FakeServer.SessionLogin);
            var seen = "";
            server.Client.ResyncRequired += () => throw new InvalidOperationException();
            server.Client.ResyncRequired += () => seen += "resync ";
            server.Client.Faulted += _ => throw new InvalidOperationException();
            server.Client.Faulted += _ => seen += "fault ";
            server.Frame(11100, 4, "020804");
            Equal("fault resync ", seen);
        }

        public static void AThrowingMessageClassFailsTheRequest()
        {
            using var server = new FakeServer();
            var throwing = Codecs.Message<Empty>(() => throw new InvalidOperationException());
            var request = server.Client.RequestAsync(new Rpc<Empty, Empty>("Test.ping", 1, 5, Empty.Codec, throwing), new Empty());
            server.Reply(1, 5, "");
            Equal(ErrorKind.BadReply, ErrorOf(request).Kind);
        }

        public static void ARetryLoopDoesNotBlockThePoll()
        {
            var server = new FakeServer(login: null);
            var tries = 0;
            void Retry() => server.Client.RequestAsync(FakeServer.Ping, new Empty()).ContinueWith(
                request =>
                {
                    if (ErrorOf(request).Kind == ErrorKind.NotConnected && ++tries < 1000) Retry();
                },
                TaskContinuationOptions.ExecuteSynchronously);
            Retry();
            server.Client.Poll();
            Equal(true, tries is > 0 and < 1000);
            server.Dispose();
        }

        public static void ATokenProviderMayPoll()
        {
            FakeServer? server = null;
            var calls = 0;
            Task<string?> Provide()
            {
                if (++calls < 10) server!.Client.Poll();
                return Task.FromResult<string?>("token");
            }
            using (server = new FakeServer(new ClientOptions { TokenProvider = Provide }, null))
            {
                server.Reply(10000, FakeServer.Auth, "00");
                Equal((1, ClientState.Open), (calls, server.Client.State));
            }
        }

        public static void DisposingFromAMoveDialsNothing()
        {
            FakeServer? server = null;
            Task<string?> Provide()
            {
                server?.Dispose();
                return Task.FromResult<string?>("token");
            }
            server = new FakeServer(new ClientOptions { Resume = true, TokenProvider = Provide });
            server.Frame(11100, 6, "02");
            server.Client.Poll();
            Equal((ClientState.Closed, 1), (server.Client.State, server.Dials));
        }

        public static void AnInvalidTokenFailsOnlyTheMove()
        {
            var tokens = new Queue<string?>(new List<string?> { "token", "\ud800" });
            using var server = new FakeServer(new ClientOptions { Resume = true, TokenProvider = () => Task.FromResult(tokens.Dequeue()) });
            server.Frame(11100, 6, "02");
            for (var i = 0; i < 4; i++) server.Client.Poll();
            Equal((ClientState.Open, 0), (server.Client.State, tokens.Count));
        }

        public static void ALoginReplyMayHaveAnyBody()
        {
            using var server = new FakeServer(login: "1301ff00");
            Equal(ClientState.Open, server.Client.State);
        }

        public static void DisposeCompletesEveryTask()
        {
            var server = new FakeServer();
            var tasks = new[] { server.Client.RequestAsync(FakeServer.Ping, new Empty()), server.Client.RequestOnceAsync(FakeServer.Ping, new Empty()) };
            server.Dispose();
            Equal(true, tasks.All(task => ErrorOf(task).Kind == ErrorKind.Lost));
            Equal(ErrorKind.Closed, ErrorOf(server.Client.RequestAsync(FakeServer.Ping, new Empty())).Kind);
        }

        public static void CancellationWaitsForThePoll()
        {
            using var server = new FakeServer();
            using var source = new CancellationTokenSource();
            var request = server.Client.RequestAsync(FakeServer.Ping, new Empty(), cancellationToken: source.Token);
            source.Cancel();
            Equal(false, request.IsCompleted);
            server.Reply(1, 5, "");
            Equal((true, 0), (request.IsCanceled, server.Faults.Count));
        }

        public static void LimitsRefuseBeforeSending()
        {
            using var server = new FakeServer(new ClientOptions { Account = "ann", MaxRequestsInFlight = 1 });
            var say = new Rpc<Text, Empty>("Test.say", 1, 7, Text.Codec, Empty.Codec);
            var tasks = new[] { "", "", new string('a', 65_536), "\ud800" }.Select(text => server.Client.RequestAsync(say, new Text { Value = text })).ToList();
            server.Client.Poll();
            Equal("Busy TooLarge BadMessage", string.Join(" ", tasks.Skip(1).Select(task => ErrorOf(task).Kind)));
        }

        public static void AGuestNeedsAStorage()
        {
            var options = new ClientOptions { Gateways = { "tcp://127.0.0.1:1" }, Credential = LoginCredential.Guest };
            var error = Task.Run(() => new LinksteadClient(options)).ContinueWith(it => it.Exception?.InnerException, TaskScheduler.Default).Result;
            Equal(true, error is ArgumentException && error.Message.Contains("a guest needs a Storage"));
        }

        public static void ReliablePushesAreOrderedAndUnique()
        {
            using var server = new FakeServer(new ClientOptions { Account = "ann" }, FakeServer.SessionLogin);
            var seen = "";
            server.Client.On(Note, note => seen += note.Value);
            server.Client.ResyncRequired += () => seen += "!";
            foreach (var number in "21215") server.Frame(11100, 3, $"02080{number}1106000000010000001a030a013{number}");
            Equal(true, server.Reply(11100, 1, "").StartsWith("0802", StringComparison.Ordinal));
            server.Frame(11100, 4, "020804");
            Equal("12!5", seen);
        }

        public static void ARefusedResumeLogsInWithAFreshToken()
        {
            var tokens = new Queue<string?>("one two".Split(' '));
            using var server = new FakeServer(new ClientOptions { Resume = true, TokenProvider = () => Task.FromResult(tokens.Dequeue()) }, FakeServer.SessionLogin);
            var changes = new List<(ClientState, bool)>();
            server.Client.StateChanged += change => changes.Add((change.State, change.Resumed));
            server.Disconnect();
            server.Reply(10000, FakeServer.Auth, "00", "20bf08");
            var login = server.Reply(10000, FakeServer.Auth, FakeServer.SessionLogin);
            Equal((true, true), (login.StartsWith("230374776f", StringComparison.Ordinal), login.EndsWith("31070000000000000000", StringComparison.Ordinal)));
            Equal(true, changes.SequenceEqual(new[] { (ClientState.Reconnecting, false), (ClientState.Open, false) }));
        }
    }
}
