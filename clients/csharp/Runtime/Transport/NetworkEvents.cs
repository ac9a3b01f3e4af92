#nullable enable

using System;
using System.Net.NetworkInformation;
using System.Threading;

namespace Linkstead
{
    /// <summary>Counts the changes of this device's addresses. Clients poll the count, so the static event retains none of them.</summary>
    internal static class NetworkEvents
    {
        private static int _count;
        private static int _isSubscribed;

        public static int Count => Volatile.Read(ref _count);

        public static void Subscribe()
        {
            if (Interlocked.Exchange(ref _isSubscribed, 1) == 1) return;
            try
            {
                NetworkChange.NetworkAddressChanged += OnChanged;
                // Unity's editor unloads the domain whenever it compiles.
                AppDomain.CurrentDomain.DomainUnload += (_, _) => NetworkChange.NetworkAddressChanged -= OnChanged;
            }
            catch (Exception)
            {
                // The platform has no such event. Unanswered requests still start probes.
            }
        }

        private static void OnChanged(object? sender, EventArgs args) => Interlocked.Increment(ref _count);
    }
}
