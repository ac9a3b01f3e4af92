#nullable enable

using System;
using System.Diagnostics;
using System.Security.Cryptography;

namespace Linkstead
{
    /// <summary>Monotonic time in milliseconds.</summary>
    internal static class Clock
    {
        public const double Never = double.PositiveInfinity;

        private static readonly Stopwatch Watch = Stopwatch.StartNew();

        public static double Now => Watch.Elapsed.TotalMilliseconds;

        public static double After(TimeSpan span) => Now + span.TotalMilliseconds;
    }

    /// <summary>Random secrets and jitter. Unlike <see cref="Random"/> on Mono, it is not seeded by the time.</summary>
    internal static class Entropy
    {
        public static byte[] Bytes(int count)
        {
            using var generator = RandomNumberGenerator.Create();
            var bytes = new byte[count];
            generator.GetBytes(bytes);
            return bytes;
        }

        public static double Between(double least, double bound) =>
            least + ((bound - least) * BitConverter.ToUInt32(Bytes(4), 0) / (uint.MaxValue + 1.0));
    }
}
