using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Linkstead;

namespace Tests
{
    /// <summary>A client whose transport is in memory. Frames are hex, and arrive one byte at a time.</summary>
    internal sealed class FakeServer : ITransport, IDisposable
    {
        public const int Auth = -997899722;
        public static readonly Rpc<Empty, Empty> Ping = new("Test.ping", 1, 5, Empty.Codec, Empty.Codec);

        /// <summary>A LoginResult with session 7 and a secret.</summary>
        public static readonly string SessionLogin = "132b" + "090700000000000000" + "1220" + new string('a', 64) + "00";

        private readonly Queue<byte> _incoming = new();
        private readonly List<byte[]> _sent = new();

        public FakeServer(ClientOptions? options = null, string? login = "00")
        {
            options ??= new ClientOptions { Account = "ann", Reconnect = false };
            options.Gateways.Add("tcp://127.0.0.1:1");
            options.TransportFactory = _ =>
            {
                (Failure, Dials) = (null, Dials + 1);
                return this;
            };
            Client = new LinksteadClient(options);
            Client.Faulted += Faults.Add;
            Client.ConnectAsync();
            if (login != null) Reply(10000, Auth, login);
        }

        public LinksteadClient Client { get; }
        public List<LinksteadException> Faults { get; } = new();
        public int Dials { get; private set; }
        public bool IsConnected => true;
        public Exception? Failure { get; private set; }
        public long PendingBytes { get; set; }

        public static byte[] Bytes(string hex) => Enumerable.Range(0, hex.Length / 2).Select(i => Convert.ToByte(hex.Substring(2 * i, 2), 16)).ToArray();

        public static string Hex(IEnumerable<byte> bytes) => BitConverter.ToString(bytes.ToArray()).Replace("-", "").ToLowerInvariant();

        public void Send(byte[] bytes) => _sent.Add(bytes);

        public byte[]? Receive() => _incoming.Count > 0 ? new[] { _incoming.Dequeue() } : null;

        public Task CloseAsync(TimeSpan linger)
        {
            _incoming.Clear();
            return Task.CompletedTask;
        }

        public void Dispose() => Client.Dispose();

        public void Feed(string hex)
        {
            foreach (var next in Bytes(hex)) _incoming.Enqueue(next);
            Client.Poll();
        }

        public void Frame(int module, int protocol, string payload) =>
            Feed(Hex(new[] { module, protocol, payload.Length / 2 }.SelectMany(BitConverter.GetBytes)) + payload);

        public void Disconnect()
        {
            Failure = new EndOfStreamException();
            Client.Poll();
        }

        /// <summary>Removes and returns the frames of a module that the client has sent, without a poll.</summary>
        public List<(int Protocol, byte[] Payload)> Take(int module)
        {
            var frames = _sent.FindAll(it => BitConverter.ToInt32(it, 0) == module);
            _sent.RemoveAll(frames.Contains);
            return frames.ConvertAll(it => (BitConverter.ToInt32(it, 4), it.Skip(12).ToArray()));
        }

        /// <summary>Polls until the client has sent a frame of this protocol, and returns its payload.</summary>
        public string Expect(int module, int protocol)
        {
            for (var watch = Stopwatch.StartNew(); watch.Elapsed < TimeSpan.FromSeconds(60); Thread.Sleep(1))
            {
                Client.Poll();
                var frame = _sent.Find(it => BitConverter.ToInt32(it, 0) == module && BitConverter.ToInt32(it, 4) == protocol);
                if (frame != null && _sent.Remove(frame)) return Hex(frame.Skip(12));
            }
            throw new TimeoutException($"the client did not send {module}:{protocol}");
        }

        /// <summary>Replies to the next request of a protocol, and returns its body. Its id must have one byte.</summary>
        public string Reply(int module, int protocol, string body, string head = "00")
        {
            var request = Expect(module, protocol);
            Frame(module, protocol, head + request.Substring(2, 2) + body);
            return request.Substring(4);
        }
    }
}
