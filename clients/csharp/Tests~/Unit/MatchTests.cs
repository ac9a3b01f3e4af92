using System.Linq;
using System.Reflection;
using System.Text;
using Linkstead;
using static Tests.Program;

namespace Tests
{
    /// <summary>State deltas, and inputs across a change of owner.</summary>
    internal static class MatchTests
    {
        private static readonly MatchType<Text, Text, Text, Text> Game = new("Game", 2, Text.Codec, Text.Codec, Text.Codec, Text.Codec);

        public static void EveryDeltaOperationIsApplied()
        {
            using var server = new FakeServer();
            var match = Join(server);
            State(server, 1, 0, "05" + Entity("gone") + "01" + Entity("abcdef") + "09" + Entity("pre-suf"));
            State(server, 2, 1, "04" + "0208" + "42" + "0b0103" + "0709707265" + "2b2b2b" + "8901" + Entity("new"));
            Equal("2=aBcdef 5=pre+++suf 40=new", string.Join(" ", match.State!.Entities.OrderBy(it => it.Key).Select(it => $"{it.Key}={it.Value.Value}")));
        }

        public static void ABadDeltaCausesARejoin()
        {
            // A missing baseline, an unknown entity, an overlapping splice, a truncated value and an id beyond 32 bits.
            foreach (var (age, delta) in new[] { (2, ""), (1, "08"), (1, "07020200"), (1, "0505"), (1, "818080804000") })
            {
                using var server = new FakeServer();
                var match = Join(server);
                State(server, 4, 0, "05" + Entity("a"));
                State(server, 5, age, delta);
                Equal((true, 4UL), (match.IsRecovering, match.State!.Tick));
            }
        }

        public static void InputsAreResentToANewOwner()
        {
            using var server = new FakeServer();
            var match = Join(server);
            var input = match.SendInputAsync(new Text { Value = "a" });
            var first = server.Expect(2, 3).Substring(4);
            server.Frame(2, 102, "0208091002");
            server.Reply(2, 2, "080220013814");
            Equal(first, server.Reply(2, 3, "08051a030a0162"));
            Equal((true, 0), (input.IsCompleted, server.Faults.Count));
            Equal("b", input.Result.Reply!.Value);
        }

        public static void ResentInputsKeepTheirSeenTicks()
        {
            using var server = new FakeServer();
            var match = Join(server);
            State(server, 5, 0, "");
            match.SendInputAsync(new Text());
            match.SendInputAsync(new Text(), 3);
            Equal(2UL, match.Sequence);
            server.Expect(2, 3);
            server.Expect(2, 3);
            server.Frame(2, 101, "02080910021806" + "3801" + "4064");
            Equal((1UL, 100.0), (match.State!.Processed, match.State.Elapsed.TotalMilliseconds));
            server.Reply(2, 2, "080220013814");
            Equal("08091001180128023006" + "3805", server.Reply(2, 3, ""));
            Equal("08091001180228023006" + "3803", server.Reply(2, 3, ""));
        }

        public static void AnIdleRejoinIsNoOutage()
        {
            using var server = new FakeServer();
            var joined = server.Client.JoinMatchAsync(Game, 9);
            Equal("0809", server.Reply(2, 1, "0809120174"));
            server.Reply(2, 2, "08012001");
            var match = joined.Result;
            // The SDK's clock cannot be paused.
            var activeAt = match.GetType().GetField("_activeAt", BindingFlags.NonPublic | BindingFlags.Instance)!;
            activeAt.SetValue(match, (double)activeAt.GetValue(match)! - 20_000);
            server.Expect(2, 2);
            Equal(false, match.IsRecovering);
            server.Frame(2, 102, "0208091002");
            Equal(true, match.IsRecovering);
        }

        public static void TheResultSettlesUnansweredInputs()
        {
            using var server = new FakeServer();
            var match = Join(server);
            var inputs = new[] { match.SendInputAsync(new Text()), match.SendInputAsync(new Text()) };
            server.Frame(2, 103, "020809" + "32030a0177" + "3a0418012001");
            Equal((true, false, true), (ErrorOf(inputs[0]).Applied, ErrorOf(inputs[1]).Applied, match.Ended.IsCompleted));
            Equal("w", match.Ended.Result.Summary!.Value);
        }

        public static void LeavingWaitsForTheInputs()
        {
            using var server = new FakeServer();
            var match = Join(server);
            var (input, left) = (match.SendInputAsync(new Text()), match.LeaveAsync());
            server.Reply(2, 3, "");
            Equal((true, false), (input.IsCompleted, left.IsCompleted));
            server.Reply(2, 5, "");
            Equal((true, false, ErrorKind.MatchLeft), (left.IsCompleted, left.IsFaulted, ErrorOf(match.Ended).Kind));
        }

        public static void DisposingTheClientEndsTheMatch()
        {
            var server = new FakeServer();
            var match = Join(server);
            var input = match.SendInputAsync(new Text());
            server.Dispose();
            Equal((ErrorKind.Closed, ErrorKind.Closed), (ErrorOf(input).Kind, ErrorOf(match.Ended).Kind));
        }

        public static void ATicketJoinsFromAnotherClient()
        {
            using FakeServer first = new(), second = new();
            var ticket = first.Client.GetMatchTicketAsync(Game);
            first.Reply(2, 1, "0809120174");
            Equal(true, ticket.IsCompleted);
            var joined = second.Client.JoinMatchWithTicketAsync(Game, new MatchTicket(ticket.Result.MatchId, ticket.Result.GetToken()));
            Equal("0809120174", second.Reply(2, 2, "080118012001").Substring(0, 10));
            Equal(true, joined.IsCompleted);
            Equal((9UL, null), (joined.Result.MatchId, joined.Result.Seat));
        }

        public static void ALaterJoinFailsAPendingOne()
        {
            using var server = new FakeServer();
            var earlier = server.Client.JoinMatchWithTicketAsync(Game, new MatchTicket(8, new byte[1]));
            var stale = server.Expect(2, 2);
            var later = server.Client.JoinMatchWithTicketAsync(Game, new MatchTicket(9, new byte[1]));
            server.Frame(2, 2, "00" + stale.Substring(2, 2) + "080120013814");
            server.Reply(2, 2, "080120013814");
            Equal((ErrorKind.MatchLeft, true), (ErrorOf(earlier).Kind, later.IsCompleted));
            Equal(false, later.Result.Ended.IsCompleted);
        }

        public static void AnOversizedTicketIsNotSent()
        {
            using var server = new FakeServer();
            Equal(ErrorKind.TooLarge, ErrorOf(server.Client.JoinMatchWithTicketAsync(Game, new MatchTicket(9, new byte[65_536]))).Kind);
        }

        /// <summary>Joins match 9 in epoch 1, with seat 0 and input session 1.</summary>
        private static Match<Text, Text, Text, Text> Join(FakeServer server)
        {
            var joined = server.Client.JoinMatchAsync(Game);
            server.Reply(2, 1, "0809120174");
            server.Reply(2, 2, "080120013814");
            Equal(true, joined.IsCompleted);
            return joined.Result;
        }

        private static string Entity(string text) => $"{text.Length + 2:x2}0a{text.Length:x2}{FakeServer.Hex(Encoding.ASCII.GetBytes(text))}";

        private static void State(FakeServer server, int tick, int age, string delta) =>
            server.Frame(2, 101, $"020809100118{tick:x2}20{age:x2}32{delta.Length / 2:x2}{delta}");
    }
}
