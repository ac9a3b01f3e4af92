#nullable enable

using System;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>
    /// A byte stream to a gateway, which starts to connect when it is created. No member may block or throw.
    /// Implement it for a platform without sockets, and set <see cref="ClientOptions.TransportFactory"/>.
    /// </summary>
    public interface ITransport
    {
        /// <summary>Whether the connection has been established.</summary>
        bool IsConnected { get; }

        /// <summary>Why the stream has ended, or null. It is set after the last bytes have become available.</summary>
        Exception? Failure { get; }

        /// <summary>The number of bytes that wait to be sent.</summary>
        long PendingBytes { get; }

        /// <summary>Queues bytes, which the caller does not modify afterwards.</summary>
        void Send(byte[] bytes);

        /// <summary>Returns the next received bytes, or null if there are none now.</summary>
        byte[]? Receive();

        /// <summary>Sends the queued bytes, waits up to <paramref name="linger"/> for the server to close, and closes.</summary>
        Task CloseAsync(TimeSpan linger);
    }
}
