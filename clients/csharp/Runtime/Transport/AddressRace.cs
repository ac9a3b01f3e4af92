#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>Dials the addresses of a host in overlapping attempts, as in RFC 8305.</summary>
    internal static class AddressRace
    {
        /// <summary>The head start of each address.</summary>
        public static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(250);

        /// <summary>Returns the first socket that connects, or throws the last error.</summary>
        public static async Task<Socket> ConnectAsync(IEnumerable<IPAddress> addresses, int port, CancellationToken cancellation)
        {
            var untried = new Queue<IPAddress>(AlternateFamilies(addresses));
            var attempts = new List<Task>();
            var sockets = new List<Socket>();
            Exception failure = new SocketException((int)SocketError.HostNotFound);
            try
            {
                while (untried.Count + attempts.Count > 0)
                {
                    cancellation.ThrowIfCancellationRequested();
                    if (untried.Count > 0) attempts.Add(AttemptAsync(new IPEndPoint(untried.Dequeue(), port), sockets));
                    var finished = await Task.WhenAny(attempts.Append(Task.Delay(AttemptDelay, cancellation))).ConfigureAwait(false);
                    if (!attempts.Remove(finished)) continue;
                    failure = finished.Exception?.InnerException ?? failure;
                    if (finished.Status != TaskStatus.RanToCompletion) continue;
                    var winner = await ((Task<Socket>)finished).ConfigureAwait(false);
                    sockets.Remove(winner);
                    return winner;
                }
                throw failure;
            }
            finally
            {
                sockets.ForEach(socket => socket.Dispose());
                attempts.ForEach(IgnoreFailure);
            }
        }

        /// <summary>Keeps the error of an abandoned attempt from being reported as unobserved.</summary>
        public static void IgnoreFailure(Task attempt) => attempt.ContinueWith(it => it.Exception, TaskScheduler.Default);

        private static IEnumerable<IPAddress> AlternateFamilies(IEnumerable<IPAddress> addresses) => addresses
            .GroupBy(address => address.AddressFamily)
            .SelectMany(family => family.Select((address, rank) => (Address: address, Rank: rank)))
            .OrderBy(it => it.Rank)
            .Select(it => it.Address);

        private static async Task<Socket> AttemptAsync(IPEndPoint target, List<Socket> sockets)
        {
            var socket = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            sockets.Add(socket);
            await socket.ConnectAsync(target.Address, target.Port).ConfigureAwait(false);
            return socket;
        }
    }
}
