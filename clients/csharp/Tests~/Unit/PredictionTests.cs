using System;
using Linkstead.Prediction;
using static Tests.Program;

namespace Tests
{
    /// <summary>The clock estimate, the predictor and the interpolation buffer, in simulated time.</summary>
    internal static class PredictionTests
    {
        /// <summary>States take 50 to 90 ms, and every seventh is lost.</summary>
        public static void MotionIsSmoothUnderJitterAndLoss()
        {
            var clock = new ServerClock(20);
            var buffer = new InterpolationBuffer<double>();
            var last = 0.0;
            for (ulong ms = 100; ms < 5000; ms += 10)
            {
                var now = TimeSpan.FromMilliseconds(ms);
                var tick = (ms / 50) - 1;
                if (ms % 50 == tick * 3 % 5 * 10 && tick % 7 != 0)
                {
                    clock.Observe(now, 1, tick, default);
                    buffer.Add(1, tick, tick * 50);
                }
                if (buffer.Sample(clock.Tick(now) - 3) is not { } sample) continue;
                var shown = sample.From + ((sample.To - sample.From) * sample.Fraction);
                Equal(true, ms < 300 || Math.Abs(shown - last - 10) < 1.01);
                last = shown;
            }
            Equal(4990 - 50 - 150, Math.Round(last));
        }

        public static void TheClockFollowsAStallAndAnOutage() =>
            Equal((33.0, 31.0), (TickAfter(33, due => due + 200), TickAfter(31, due => due + 3000)));

        public static void ABurstOfDelayedStatesIsNoStall() => Equal((40.0, 90.0), (TickAfter(34, _ => 2000), TickAfter(90, _ => 4500)));

        public static void ANewEpochRestartsTheClockAndTheBuffer()
        {
            var clock = new ServerClock(20);
            var buffer = new InterpolationBuffer<ulong>();
            foreach (var (epoch, tick) in new (ulong, ulong)[] { (1, 102), (2, 100), (1, 103) })
            {
                clock.Observe(default, epoch, tick, default);
                buffer.Add(epoch, tick, epoch);
            }
            Equal(100, clock.Tick(default));
            foreach (var tick in new[] { 0, 200, double.NaN }) Equal(true, buffer.Sample(tick) is { To: 2, SeenTick: 100 });
        }

        public static void TheInputTickIgnoresOneSlowReply()
        {
            var clock = new ServerClock(20);
            clock.Observe(default, 1, 100, default);
            foreach (var tick in new ulong[] { 103, 103, 160 }) clock.ObserveReply(default, tick);
            Equal(103, clock.InputTick(default));
        }

        public static void AnEventDrivenClockRunsBetweenStates()
        {
            var clock = new ServerClock(0);
            clock.Observe(default, 1, 2, TimeSpan.FromSeconds(7));
            Equal(TimeSpan.FromSeconds(37), clock.Elapsed(TimeSpan.FromSeconds(30)));
        }

        /// <summary>The server rejects b. Its successor has lost c, which the client resends.</summary>
        public static void PredictionSurvivesARejectionAndATakeover()
        {
            var predictor = new Predictor<string, char>("", (text, key) => text + key);
            foreach (var (sequence, key) in new (ulong, char)[] { (1, 'a'), (2, 'b'), (3, 'c'), (3, 'x'), (4, 'd') }) predictor.Predict(sequence, key);
            Equal("abcd", predictor.State);
            foreach (var (server, processed, shown) in new (string, ulong, string)[] { ("A", 1, "Abcd"), ("AC", 3, "ACd"), ("A", 2, "Acd"), ("ACD", 4, "ACD") })
            {
                predictor.Reconcile(server, processed);
                Equal(shown, predictor.State);
            }
        }

        /// <summary>Returns the clock's tick at the arrival of the last one. The ticks after 30 arrive at the time that the function returns.</summary>
        private static double TickAfter(ulong last, Func<ulong, ulong> late)
        {
            TimeSpan Arrival(ulong tick) => TimeSpan.FromMilliseconds(tick > 30 ? late(tick * 50) : tick * 50);
            var clock = new ServerClock(20);
            for (ulong tick = 1; tick <= last; tick++) clock.Observe(Arrival(tick), 1, tick, default);
            return Math.Round(clock.Tick(Arrival(last)));
        }
    }
}
