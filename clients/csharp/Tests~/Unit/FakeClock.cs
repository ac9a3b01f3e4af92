using System;
using System.Reflection;
using Linkstead;

namespace Tests
{
    /// <summary>Replaces the SDK's clock until it is disposed. It must outlive the test's clients.</summary>
    internal sealed class FakeClock : IDisposable
    {
        private static readonly PropertyInfo Fake = typeof(LinksteadClient).Assembly.GetType("Linkstead.Clock")!.GetProperty("Fake")!;

        public FakeClock() => Fake.SetValue(null, new Func<double>(() => Now));

        /// <summary>The time in milliseconds.</summary>
        public double Now { get; set; }

        public void Dispose() => Fake.SetValue(null, null);
    }
}
