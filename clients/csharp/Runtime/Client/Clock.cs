#nullable enable

using System;
using System.Diagnostics;

namespace Linkstead
{
    /// <summary>Monotonic time in milliseconds.</summary>
    internal static class Clock
    {
        public const double Never = double.PositiveInfinity;

        private static readonly Stopwatch Watch = Stopwatch.StartNew();

        /// <summary>Replaces the time in a test.</summary>
        public static Func<double>? Fake { get; set; }

        public static double Now => Fake?.Invoke() ?? Watch.Elapsed.TotalMilliseconds;

        public static double After(TimeSpan span) => Now + span.TotalMilliseconds;
    }
}
