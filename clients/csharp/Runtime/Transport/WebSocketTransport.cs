#nullable enable

using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Net.WebSockets;
using System.Threading;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>The runtime's WebSocket as a byte stream.</summary>
    [SuppressMessage("Design", "CA1001", Justification = "Abort disposes the socket.")]
    internal sealed class WebSocketTransport : BackgroundTransport
    {
        private readonly ClientWebSocket _socket = new();
        private readonly Uri _address;

        public WebSocketTransport(Uri address) => _address = address;

        protected override async Task ConnectAsync() => await _socket.ConnectAsync(_address, CancellationToken.None).ConfigureAwait(false);

        protected override async Task<int> ReadAsync(byte[] buffer)
        {
            while (true)
            {
                var result = await _socket.ReceiveAsync(new ArraySegment<byte>(buffer), CancellationToken.None).ConfigureAwait(false);
                if (result.MessageType == WebSocketMessageType.Close) return 0;
                if (result.MessageType == WebSocketMessageType.Text) throw new InvalidDataException("a WebSocket message is text");
                if (result.Count > 0) return result.Count;
            }
        }

        protected override Task WriteAsync(byte[] bytes) =>
            _socket.SendAsync(new ArraySegment<byte>(bytes), WebSocketMessageType.Binary, true, CancellationToken.None);

        protected override Task ShutDownAsync() => _socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, "", CancellationToken.None);

        protected override void Abort()
        {
            // Dispose alone leaves a handshake in progress, and its socket open.
            _socket.Abort();
            _socket.Dispose();
        }
    }
}
