using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using Linkstead;
using static Tests.Program;

namespace Tests
{
    /// <summary>Packets of match 9, against a simulated host. Messages are hex.</summary>
    internal static class PacketTests
    {
        private const int Reliable = 104;
        private const int Unreliable = 105;

        /// <summary>A reply to a join: epoch 1, input session 1, event-driven, and 100 bytes a second.</summary>
        private const string Joined = "080120014064";
        private const string Gap = "32022001";

        private static readonly MatchType<Text, Text, Text, Text> Game = new("Game", 2, Text.Codec, Text.Codec, Text.Codec, Text.Codec);

        public static void AJoinAcceptsPacketsAndSendsABatch()
        {
            using var host = new Host(joined: null);
            Equal(true, host.Join(Joined).EndsWith("2001", StringComparison.Ordinal));
            Equal((100UL, "0+0"), (host.Match.PacketBytesPerSecond, host.Sent()));
            Equal("", host.Sent());
        }

        public static void AFramesPacketsLeaveInOneBatch()
        {
            using var host = new Host();
            var data = new byte[] { 1, 2, 3 };
            host.Match.SendPacket(7, data);
            host.Match.SendPacket(0, new ArraySegment<byte>(data, 1, 1), PacketRecipients.Leader, unreliable: true);
            host.Match.SendPacket(uint.MaxValue, Array.Empty<byte>(), PacketRecipients.Seats(0, 2));
            data[1] = 9;
            Equal(0, host.Server.Take(2).Count);
            Equal("0208091001" + "2a0708071203010203" + "2a0712010220012801" + "2a0a08ffffffff0f1a020002", host.Server.Expect(2, 9));

            host.Send(1);
            Equal("2+1", host.Sent());
        }

        public static void BatchesKeepTheirLimits()
        {
            using var host = new Host();
            host.Send(257);
            Equal("0+256 256+1", host.Sent());

            host.Send(2, 16_384);
            host.Send(1, 1);
            Equal("257+2 259+1", host.Sent());

            var many = PacketRecipients.Seats(new uint[40_000]);
            for (var i = 0; i < 2; i++) host.Match.SendPacket(1, new byte[1], many);
            Equal("260+1 261+1", host.Sent());
        }

        public static void PacketsPrecedeAnInputALeaveAndAClose()
        {
            var ends = new (Action<Host> End, string Sent)[]
            {
                (it => it.Match.SendInputAsync(new Text()), "9+1 #3"),
                (it => it.Match.LeaveAsync(), "9+1 #5"),
                (it => it.Match.Dispose(), "9+1"),
                (it => it.Server.Dispose(), "9+1"),
            };
            foreach (var (end, sent) in ends)
            {
                using var clock = new FakeClock();
                using var host = new Host();
                host.SendUntilHeld();
                end(host);
                Equal(sent, host.Sent());
            }
        }

        public static void WritesArePacedWithoutALoss()
        {
            using var clock = new FakeClock();
            using var host = new Host();
            host.SendUntilHeld();

            // One second of a game that sends in each of its 500 frames.
            var writes = new List<string>();
            for (var frame = 0; frame < 500; frame++)
            {
                clock.Now += 2;
                host.Send(1);
                writes.Add(host.Sent());
            }
            var expected = Enumerable.Range(0, 125).Select(write => write == 0 ? ",,,9+5" : $",,,{10 + (4 * write)}+4");
            Equal(string.Join(",", expected), string.Join(",", writes));
        }

        public static void ALaterPollWritesHeldPackets()
        {
            using var clock = new FakeClock();
            using var host = new Host();
            host.SendUntilHeld();
            clock.Now += 7;
            Equal("", host.Sent());

            clock.Now += 1;
            Equal("9+1", host.Sent());
        }

        public static void PacingDelaysNoAnswerOrJoin()
        {
            using var clock = new FakeClock();
            using var host = new Host();
            clock.Now += 20_000;
            var rejoin = host.Server.Expect(2, 2);
            host.SendUntilHeld();
            host.Deliver(Reliable, rest: "3805");
            Equal("9+1@5", host.Sent());

            host.Send(1);
            Equal("", host.Sent());
            host.Server.Frame(2, 2, $"00{rejoin[2]}{rejoin[3]}{Joined}");
            Equal("10+1", host.Sent());
        }

        public static void EarlyWritesDelayTheNextByOneInterval()
        {
            using var clock = new FakeClock();
            using var host = new Host();
            for (var i = 0; i < 30; i++)
            {
                host.Send(1);
                host.Match.SendInputAsync(new Text());
            }
            host.Sent();
            host.Send(1);
            Equal("", host.Sent());

            clock.Now += 8;
            Equal("30+1", host.Sent());
        }

        public static void ARecoveryDropsPacketsButCountsThem()
        {
            using var host = new Host();
            host.Send(1);
            host.Server.Frame(2, 102, "0208091002");
            host.Send(2);
            host.Match.SendPacket(1, new byte[1], unreliable: true);
            host.Server.Reply(2, 2, "080220014064");
            Equal("3+0", host.Sent());
        }

        public static void ARoutineRejoinKeepsSending()
        {
            using var clock = new FakeClock();
            using var host = new Host();
            clock.Now += 20_000;
            Equal("#2", host.Sent());

            host.Send(1);
            Equal("0+1", host.Sent());
        }

        public static void AFailedWriteIsReportedAndNotRepeated()
        {
            using var host = new Host();
            host.Server.PendingBytes = 2 << 20;
            host.Send(2);
            host.Deliver(Reliable, rest: "3805");
            Equal("", host.Sent());

            host.Server.PendingBytes = 0;
            Equal("2+0@5", host.Sent());
        }

        public static void AFullQueueDropsTheRestOfTheFrame()
        {
            // The seat's rate is 2 MiB a second.
            using var host = new Host("080120014080808001");
            host.Send(70, 16_384);
            host.Send(1);
            Equal(true, host.Sent().EndsWith(" 60+2 62+1", StringComparison.Ordinal));

            host.Send(1);
            Equal("71+1", host.Sent());
        }

        public static void PacketsBeyondTheUploadRateAreThrottled()
        {
            using var clock = new FakeClock();
            using var host = new Host();
            host.Listen();
            host.Send(50, 16_384);
            Equal("40+2", host.Sent().Split(' ').Last());
            Equal("throttled8", host.Events());

            host.Send(1);
            host.Match.SendPacket(1, new byte[1], unreliable: true);
            Equal(("", "throttled2"), (host.Sent(), host.Events()));

            // The rate allows the last packet again, but it must not close the hole in the pending batch.
            clock.Now += 500;
            host.Send(8, 16_384);
            clock.Now += 100;
            host.Send(1);
            Equal(("51+2 53+2 55+2 57+1", "throttled2"), (host.Sent(), host.Events()));
        }

        public static void ARefusedPacketIsNotCounted()
        {
            using var host = new Host();
            Equal(ErrorKind.TooLarge, Refusal(() => host.Send(1, 16_385)));
            Equal(ErrorKind.TooLarge, Refusal(() => host.Match.SendPacket(1, new byte[1], PacketRecipients.Seats(new uint[70_000]))));
            Equal(ErrorKind.BadMessage, Refusal(() => host.Match.SendPacket(1, new byte[1], PacketRecipients.Seats())));
            host.Send(1);
            Equal("0+1", host.Sent());
        }

        public static void OnlyASeatedPlayerCanSend()
        {
            using Host plain = new("08012001"), spectator = new(Joined + "1801"), leaving = new(), ended = new();
            leaving.Match.LeaveAsync();
            ended.Server.Frame(2, 103, "020809");
            Equal(ErrorKind.NoPackets, Refusal(() => plain.Send(1)));
            Equal(ErrorKind.Spectator, Refusal(() => spectator.Send(1)));
            Equal(ErrorKind.MatchLeft, Refusal(() => leaving.Send(1)));
            Equal(ErrorKind.MatchEnded, Refusal(() => ended.Send(1)));
        }

        public static void AMatchWithoutPacketsGetsNoBatch()
        {
            using var host = new Host(joined: null);
            host.Join("08012001");
            Equal("", host.Sent());
        }

        public static void GapsAreReportedInOrder()
        {
            using var host = new Host();
            host.Listen();
            host.State(1);
            host.Deliver(Reliable, rest: Packet(1) + Gap + "320708021201071801");
            host.Deliver(Unreliable, number: 50, rest: Packet(3));
            host.Deliver(Reliable, number: 3, rest: Packet(4));
            Equal("state1 4:1 gap4 4:2=07! 4:3? 4:4", host.Events());

            host.Deliver(Reliable, number: 5, rest: Packet(5));
            host.Deliver(Reliable, epoch: 2, number: 6, rest: Packet(6));
            host.Deliver(Reliable, number: 7, rest: Packet(7) + "3805");
            host.Deliver(Unreliable, rest: Packet(8));
            host.Server.Frame(2, Reliable, "0208081002" + Packet(9));
            Equal(("gap 4:5 gap 4:6", "#4"), (host.Events(), host.Sent()));
        }

        public static void PacketsWaitForTheirState()
        {
            using var host = new Host();
            host.Listen();
            host.Deliver(Unreliable, tick: 0, rest: Packet(9));
            host.Deliver(Reliable, tick: 0, rest: Packet(1));
            host.Deliver(Reliable, tick: 3, number: 1, rest: Packet(2));
            Equal("", host.Events());

            host.State(2);
            host.Deliver(Unreliable, tick: 2, rest: Packet(9));
            Equal("state2 4:1", host.Events());

            host.State(3);
            host.Deliver(Unreliable, tick: 4, rest: Packet(9));
            host.Deliver(Unreliable, tick: 3, rest: Packet(3));
            host.State(4);
            Equal("state3 4:2 4:3? state4", host.Events());
        }

        public static void EarlyPacketsWaitForTheJoinAndTheHandler()
        {
            using var host = new Host(joined: null);
            host.State(1);
            host.Deliver(Reliable, rest: Packet(1) + "3805");
            host.Join(Joined);
            Equal("#4 0+0@5", host.Sent());

            host.Listen();
            Equal("4:1", host.Events());
        }

        public static void UnreadPacketsBecomeOneGap()
        {
            // 64 of these packets count exactly 1 MiB, so one more is too many even without data.
            var large = "32c37f12c07f" + new string('0', 2 * 16_320);
            foreach (var (count, expected) in new[] { (64, 64), (65, 0), (66, 1) })
            {
                using var host = new Host();
                host.State(1);
                for (var number = 0; number < count; number++) host.Deliver(Reliable, number: number, rest: number < 64 ? large : Packet(1));
                host.Deliver(Reliable, number: count, rest: "3805");
                Equal(("#4 0+0@5", 0), (host.Sent(), host.Server.Faults.Count));

                host.Listen();
                var events = host.Events().Split(' ');
                Equal((count > 64, expected + (count > 64 ? 1 : 0)), (events[0] == "gap", events.Length));
            }
        }

        public static void AStatusIsAnsweredOnce()
        {
            using var host = new Host(Joined + "1801");
            host.Listen();
            host.Deliver(Reliable, rest: "38ffffffffffffffffff01" + "4003");
            Equal("020809100120ffffffffffffffffff01", FakeServer.Hex(host.Server.Take(2).Single().Payload));
            Equal(("throttled3", ""), (host.Events(), host.Sent()));

            host.Server.Frame(2, 102, "0208091002");
            host.Server.Reply(2, 2, "080220014064");
            Equal("0+0", host.Sent());
        }

        private static string Packet(int channel) => $"320208{channel:x2}";

        private static ErrorKind? Refusal(Action send)
        {
            try
            {
                send();
                return null;
            }
            catch (LinksteadException error)
            {
                return error.Kind;
            }
        }

        private sealed class Host : IDisposable
        {
            private readonly Task<Match<Text, Text, Text, Text>> _joining;
            private readonly List<string> _events = new();

            /// <summary>Starts a join. With a reply, completes it and discards the first batch.</summary>
            public Host(string? joined = Joined)
            {
                _joining = Server.Client.JoinMatchWithTicketAsync(Game, new MatchTicket(9, new byte[1]));
                Server.Client.Poll();
                if (joined == null) return;
                Join(joined);
                Sent();
            }

            public FakeServer Server { get; } = new();

            public Match<Text, Text, Text, Text> Match => _joining.IsCompleted ? _joining.Result : throw new InvalidOperationException("not joined");

            public void Dispose() => Server.Dispose();

            public string Join(string joined) => Server.Reply(2, 2, joined);

            public void Send(int count, int bytes = 0)
            {
                for (var i = 0; i < count; i++) Match.SendPacket(1, new byte[bytes]);
            }

            /// <summary>On a stopped clock, uses up the burst of nine writes, and leaves a tenth packet pending.</summary>
            public void SendUntilHeld()
            {
                for (var i = 0; i < 10; i++)
                {
                    Send(1);
                    Equal(i < 9 ? $"{i}+1" : "", Sent());
                }
            }

            public void State(int tick) => Server.Frame(2, 101, $"020809100118{tick:x2}");

            /// <summary>Pushes a delivery from seat 4.</summary>
            public void Deliver(int protocol, int epoch = 1, int tick = 1, int number = 0, string rest = "") =>
                Server.Frame(2, protocol, $"02080910{epoch:x2}18{tick:x2}200428{number:x2}{rest}");

            /// <summary>Records a packet as SEAT:CHANNEL=DATA, with ! if it is private and ? if it is unreliable.</summary>
            public void Listen()
            {
                Match.StateReceived += state => _events.Add($"state{state.Tick}");
                Match.PacketReceived += it =>
                    _events.Add($"{it.Seat}:{it.Channel}={FakeServer.Hex(it.Data)}".TrimEnd('=') + (it.IsPrivate ? "!" : "") + (it.IsReliable ? "" : "?"));
                Match.GapReceived += gap => _events.Add($"gap{gap.Seat}");
                Match.Throttled += count => _events.Add($"throttled{count}");
            }

            /// <summary>Polls, and returns the new events.</summary>
            public string Events()
            {
                Server.Client.Poll();
                var events = string.Join(" ", _events);
                _events.Clear();
                return events;
            }

            /// <summary>Polls, and returns the new frames: a batch as SEQUENCE+PACKETS@ECHO, and any other as #PROTOCOL.</summary>
            public string Sent()
            {
                Server.Client.Poll();
                return string.Join(" ", Server.Take(2).Select(it => it.Protocol == 9 ? $"{Batch.Codec.Decode(it.Payload.Skip(1).ToArray())}" : $"#{it.Protocol}"));
            }
        }

        private sealed class Batch : IMessage
        {
            public static readonly Codec<Batch> Codec = Codecs.Message(() => new Batch());

            private readonly List<byte[]> _packets = new();
            private ulong _sequence;
            private ulong _echo;

            public void WriteTo(ProtoWriter writer) => throw new NotSupportedException();

            public void MergeField(ProtoReader reader)
            {
                if (reader.Field == 3) _sequence = reader.Read(Codecs.Uint64);
                else if (reader.Field == 4) _echo = reader.Read(Codecs.Uint64);
                else if (reader.Field == 5) reader.ReadRepeated(Codecs.Bytes, _packets);
                else reader.Skip();
            }

            public override string ToString() => $"{_sequence}+{_packets.Count}" + (_echo == 0 ? "" : $"@{_echo}");
        }
    }
}
