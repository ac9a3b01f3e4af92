#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Linkstead.Prediction
{
    /// <summary>
    /// An estimate of a match's clock as its states arrive, which is behind the server by the one-way delay. It jumps in a new epoch,
    /// after a stall of the server, and after an error above 250 ms. All estimates are 0 before the first state. Times come from any
    /// monotonic clock.
    /// </summary>
    public sealed class ServerClock
    {
        /// <summary>The fastest of this many states sets the clock.</summary>
        private const int OffsetsMax = 20;

        /// <summary>The median of this many replies sets the lead of inputs.</summary>
        private const int LeadsMax = 9;
        private const double LeadSecondsMax = 1;

        /// <summary>The clock corrects a small error by running this much faster or slower.</summary>
        private const double Slew = 0.1;
        private const double SlewSecondsMax = 0.25;

        /// <summary>A real-time state that is this late follows an outage, and restarts the clock.</summary>
        private const double OutageSeconds = 1;

        /// <summary>A stall shows in at least this many states, which are at least this much slower than the jitter explains.</summary>
        private const int StallStatesMin = 3;
        private const double StallSecondsMin = 0.05;

        /// <summary>States that arrive within this time may be one burst, of which only the last shows the match's time.</summary>
        private static readonly TimeSpan Burst = TimeSpan.FromMilliseconds(75);

        /// <summary>The arrivals of the recent states, each with the match's time minus the local time, in seconds.</summary>
        private readonly List<(TimeSpan At, double Offset)> _arrivals = new();
        private readonly Queue<double> _leads = new();
        private readonly double _tickRate;
        private ulong _epoch;

        /// <summary>When the clock last discarded its earlier arrivals.</summary>
        private TimeSpan _restartedAt;

        /// <summary>The offset in use at the last arrival. It approaches the target.</summary>
        private double _offset;
        private double _target;
        private TimeSpan _observedAt;
        private double _leadTicks;

        /// <summary>Creates the clock of a match with this tick rate.</summary>
        public ServerClock(uint tickRate) => _tickRate = tickRate;

        /// <summary>Records the arrival of a state.</summary>
        public void Observe<TEntity>(TimeSpan now, MatchState<TEntity> state) => Observe(now, state.Epoch, state.Tick, state.Elapsed);

        /// <summary>Records the arrival of a state with these fields.</summary>
        public void Observe(TimeSpan now, ulong epoch, ulong tick, TimeSpan elapsed)
        {
            if (epoch < _epoch) return;
            var offset = (_tickRate > 0 ? tick / _tickRate : elapsed.TotalSeconds) - now.TotalSeconds;
            // An event-driven match sends too few states to wait for a confirmation.
            var lateMax = _tickRate > 0 ? OutageSeconds : SlewSecondsMax;
            if (epoch > _epoch || _target - offset > lateMax) _arrivals.Clear();
            _epoch = epoch;

            if (_arrivals.Count == OffsetsMax) _arrivals.RemoveAt(0);
            _arrivals.Add((now, offset));
            var outdated = CountBeforeStall(now);
            _arrivals.RemoveRange(0, outdated);
            if (outdated > 0 || _arrivals.Count == 1) _restartedAt = now;

            var current = OffsetAt(now);
            _target = _arrivals.Max(it => it.Offset);
            _offset = now - _restartedAt < Burst || Math.Abs(_target - current) > SlewSecondsMax ? _target : current;
            _observedAt = now;
        }

        /// <summary>Records that an input sent at <paramref name="sentAt"/> was applied in <paramref name="tick"/>.</summary>
        public void ObserveReply(TimeSpan sentAt, ulong tick)
        {
            if (_arrivals.Count == 0) return;
            if (_leads.Count == LeadsMax) _leads.Dequeue();
            _leads.Enqueue(Math.Max(0, Math.Min(tick - Tick(sentAt), LeadSecondsMax * _tickRate)));
            _leadTicks = _leads.OrderBy(lead => lead).ElementAt((_leads.Count - 1) / 2);
        }

        /// <summary>Returns the time since the start of the match.</summary>
        public TimeSpan Elapsed(TimeSpan now) => TimeSpan.FromSeconds(SecondsAt(now));

        /// <summary>Returns the fractional tick whose state is due now; 0 in an event-driven match.</summary>
        public double Tick(TimeSpan now) => SecondsAt(now) * _tickRate;

        /// <summary>Returns the tick that will apply an input sent now, at most a second after <see cref="Tick"/>.</summary>
        public double InputTick(TimeSpan now) => Tick(now) + _leadTicks;

        /// <summary>
        /// Returns the number of arrivals that precede a stall of the server, or 0. A stall leaves all later states late, whereas the
        /// states that a network has held up arrive in a burst that ends on time.
        /// </summary>
        private int CountBeforeStall(TimeSpan now)
        {
            var count = Math.Min(_arrivals.FindLastIndex(it => now - it.At >= Burst), _arrivals.Count - StallStatesMin);
            if (count < StallStatesMin) return 0;

            var earlier = _arrivals.Take(count).Select(it => it.Offset).OrderBy(offset => offset).ToList();
            var slow = earlier[count / 4];
            var jitter = earlier[count - 1] - slow;
            return slow - _arrivals.Skip(count).Max(it => it.Offset) > Math.Max(jitter, StallSecondsMin) ? count : 0;
        }

        private double SecondsAt(TimeSpan now) => _arrivals.Count == 0 ? 0 : now.TotalSeconds + OffsetAt(now);

        private double OffsetAt(TimeSpan now)
        {
            var stepMax = Slew * Math.Max((now - _observedAt).TotalSeconds, 0);
            return _offset + Math.Max(-stepMax, Math.Min(_target - _offset, stepMax));
        }
    }
}
