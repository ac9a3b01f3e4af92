#nullable enable

using System;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Threading;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>Runs a stream's I/O on the thread pool, and exchanges bytes with the game's thread through queues.</summary>
    [SuppressMessage("Design", "CA1001", Justification = "Semaphores without a wait handle hold no resources.")]
    internal abstract class BackgroundTransport : ITransport
    {
        private const int ChunkBytes = 16 * 1024;

        /// <summary>Reading pauses while this many bytes wait for a poll.</summary>
        private const int ReceivedBytesMax = 4 * 1024 * 1024;
        private static readonly TimeSpan FlushTimeout = TimeSpan.FromSeconds(2);

        private readonly ConcurrentQueue<byte[]> _received = new();
        private readonly ConcurrentQueue<byte[]?> _pending = new();
        private readonly SemaphoreSlim _hasPending = new(0);
        private readonly TaskCompletionSource<TimeSpan> _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private volatile bool _isConnected;
        private volatile Exception? _failure;
        private Task _running = Task.CompletedTask;
        private long _pendingBytes;
        private long _receivedBytes;

        public bool IsConnected => _isConnected;

        public Exception? Failure => _failure;

        public long PendingBytes => Interlocked.Read(ref _pendingBytes);

        public ITransport Start()
        {
            _running = Task.Run(RunAsync);
            return this;
        }

        public void Send(byte[] bytes)
        {
            Interlocked.Add(ref _pendingBytes, bytes.Length);
            _pending.Enqueue(bytes);
            _hasPending.Release();
        }

        public byte[]? Receive()
        {
            if (!_received.TryDequeue(out var chunk)) return null;
            Interlocked.Add(ref _receivedBytes, -chunk.Length);
            return chunk;
        }

        public Task CloseAsync(TimeSpan linger)
        {
            _pending.Enqueue(null);
            _hasPending.Release();
            _closed.TrySetResult(linger);
            return _running;
        }

        protected abstract Task ConnectAsync();

        /// <summary>Returns the number of bytes read, or 0 at the end of the stream.</summary>
        protected abstract Task<int> ReadAsync(byte[] buffer);

        protected abstract Task WriteAsync(byte[] bytes);

        /// <summary>Ends the outgoing stream after the bytes written so far.</summary>
        protected abstract Task ShutDownAsync();

        /// <summary>Releases the socket, which fails the operations in progress.</summary>
        protected abstract void Abort();

        private async Task RunAsync()
        {
            NetworkEvents.Subscribe();
            var connected = ConnectAsync();
            var (reading, writing) = (ReadAllAsync(connected), WriteAllAsync(connected));
            var linger = await _closed.Task.ConfigureAwait(false);
            if (_isConnected)
            {
                await Task.WhenAny(FlushAsync(reading, writing, linger), Task.Delay(FlushTimeout + linger)).ConfigureAwait(false);
            }
            Abort();
            await Task.WhenAny(Task.WhenAll(reading, writing), Task.Delay(FlushTimeout)).ConfigureAwait(false);
        }

        /// <summary>Waits for the server to close first: aborting during a read resets the connection, which discards unsent bytes.</summary>
        private async Task FlushAsync(Task reading, Task writing, TimeSpan linger)
        {
            try
            {
                await writing.ConfigureAwait(false);
                await Task.WhenAny(reading, Task.Delay(linger)).ConfigureAwait(false);
                await ShutDownAsync().ConfigureAwait(false);
                await reading.ConfigureAwait(false);
            }
            catch (Exception)
            {
                // The connection has already ended.
            }
        }

        private async Task ReadAllAsync(Task connected)
        {
            try
            {
                await connected.ConfigureAwait(false);
                _isConnected = true;
                var buffer = new byte[ChunkBytes];
                for (int count; (count = await ReadAsync(buffer).ConfigureAwait(false)) > 0;)
                {
                    if (_closed.Task.IsCompleted) continue;
                    Interlocked.Add(ref _receivedBytes, count);
                    _received.Enqueue(new ArraySegment<byte>(buffer, 0, count).Copy());
                    while (Interlocked.Read(ref _receivedBytes) >= ReceivedBytesMax && !_closed.Task.IsCompleted)
                    {
                        await Task.Delay(10).ConfigureAwait(false);
                    }
                }
                _failure = new EndOfStreamException("the server closed the connection");
            }
            catch (Exception error)
            {
                _failure = error;
            }
        }

        private async Task WriteAllAsync(Task connected)
        {
            try
            {
                await connected.ConfigureAwait(false);
                while (true)
                {
                    await _hasPending.WaitAsync().ConfigureAwait(false);
                    if (!_pending.TryDequeue(out var bytes) || bytes == null) return;
                    await WriteAsync(bytes).ConfigureAwait(false);
                    Interlocked.Add(ref _pendingBytes, -bytes.Length);
                }
            }
            catch (Exception)
            {
                // Reading fails too, but first delivers the server's report of the cause.
            }
        }
    }
}
