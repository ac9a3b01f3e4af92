using System;
using System.IO;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Threading;
using System.Threading.Tasks;
using Linkstead;
using static Tests.Program;

namespace Tests
{
    /// <summary>Certificate validation, with the certificates that test.sh puts beside the program.</summary>
    internal static class TlsTests
    {
        public static void TheTrustedRootIsAccepted() => Equal(null, Connect("localhost", "ca.pem"));

        public static void AnotherRootOfTheSameNameIsRejected() => Equal(ErrorKind.Unreachable, Connect("localhost", "other.pem"));

        public static void AnUnknownRootIsRejected() => Equal(ErrorKind.Unreachable, Connect("localhost", null));

        public static void AnotherHostNameIsRejected() => Equal(ErrorKind.Unreachable, Connect("127.0.0.1", "ca.pem"));

        private static X509Certificate2 Load(string name) => new(Path.Combine(AppContext.BaseDirectory, name), "test");

        private static ErrorKind? Connect(string host, string? root)
        {
            var listener = new TcpListener(IPAddress.Loopback, 0);
            listener.Start();
            var server = Task.Run(() => Serve(listener));
            var client = new LinksteadClient(new ClientOptions
            {
                Gateways = { $"tls://{host}:{((IPEndPoint)listener.LocalEndpoint).Port}" },
                Account = "ann",
                ConnectTimeout = TimeSpan.FromSeconds(60),
                TrustedRoot = root == null ? null : Load(root),
            });
            for (var login = client.ConnectAsync(); !login.IsCompleted; Thread.Sleep(1)) client.Poll();
            var failure = client.CloseCause?.Kind;
            client.CloseAsync().Wait();
            listener.Stop();
            Task.WaitAny(server);
            return failure;
        }

        /// <summary>Accepts one login, and reads to the end. It fails if the client rejects the certificate.</summary>
        private static void Serve(TcpListener listener)
        {
            using var socket = listener.AcceptTcpClient();
            using var stream = new SslStream(socket.GetStream());
            using var certificate = Load("gateway.pfx");
            stream.AuthenticateAsServer(certificate);
            stream.Write(FakeServer.Bytes("10270000364285c403000000000100"));
            stream.CopyTo(Stream.Null);
        }
    }
}
