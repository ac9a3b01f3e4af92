#nullable enable

using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Threading;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>TCP, with TLS for a <c>tls://</c> address.</summary>
    [SuppressMessage("Design", "CA1001", Justification = "Abort disposes the socket.")]
    internal sealed class TcpTransport : BackgroundTransport
    {
        private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
        private const string ExtendedKeyUsage = "2.5.29.37";

        private readonly Uri _address;
        private readonly X509Certificate2? _trustedRoot;
        private readonly object _gate = new();
        private readonly CancellationTokenSource _aborted = new();
        private Socket? _socket;
        private Stream _stream = Stream.Null;
        private string? _rejection;

        public TcpTransport(Uri address, X509Certificate2? trustedRoot) => (_address, _trustedRoot) = (address, trustedRoot);

        protected override async Task ConnectAsync()
        {
            var addresses = await Dns.GetHostAddressesAsync(_address.DnsSafeHost).ConfigureAwait(false);
            var socket = await AddressRace.ConnectAsync(addresses, _address.Port, _aborted.Token).ConfigureAwait(false);
            lock (_gate)
            {
                _socket = socket;
                if (_aborted.IsCancellationRequested) socket.Dispose();
            }
            _stream = new NetworkStream(socket);
            if (_address.Scheme != "tls") return;
            var tls = _trustedRoot == null ? new SslStream(_stream) : new SslStream(_stream, false, IsTrusted);
            _stream = tls;
            try
            {
                await tls.AuthenticateAsClientAsync(_address.DnsSafeHost).ConfigureAwait(false);
            }
            catch (Exception) when (_rejection != null)
            {
                // The runtime's error only reports that the callback returned false.
                throw new AuthenticationException(_rejection);
            }
        }

        protected override Task<int> ReadAsync(byte[] buffer) => _stream.ReadAsync(buffer, 0, buffer.Length);

        protected override Task WriteAsync(byte[] bytes) => _stream.WriteAsync(bytes, 0, bytes.Length);

        protected override Task ShutDownAsync()
        {
            _socket!.Shutdown(SocketShutdown.Send);
            return Task.CompletedTask;
        }

        protected override void Abort()
        {
            _aborted.Cancel();
            lock (_gate)
            {
                _socket?.Dispose();
            }
            _stream.Dispose();
        }

        private static bool Build(X509Chain chain, X509Certificate2 leaf)
        {
            try
            {
                return chain.Build(leaf);
            }
            catch (Exception error) when (error is NotSupportedException or CryptographicException)
            {
                throw new AuthenticationException($"failed to verify the certificate: {error.Message}; on Mono, TrustedRoot needs RSA certificates");
            }
        }

        /// <summary>Mono ignores a chain's application policy.</summary>
        private static bool IsForServers(X509Certificate2 leaf) =>
            leaf.Extensions[ExtendedKeyUsage] is not { } usage
            || new X509EnhancedKeyUsageExtension(usage, usage.Critical).EnhancedKeyUsages.Cast<Oid>().Any(it => it.Value == ServerAuthentication);

        private bool IsTrusted(object sender, X509Certificate? certificate, X509Chain? presented, SslPolicyErrors errors) =>
            (_rejection = RejectionOf(certificate, presented, errors)) == null;

        /// <summary>Returns the cause and the action, or null if the certificate's only flaw is that the system lacks its root.</summary>
        private string? RejectionOf(X509Certificate? certificate, X509Chain? presented, SslPolicyErrors errors)
        {
            if (certificate == null || errors.HasFlag(SslPolicyErrors.RemoteCertificateNotAvailable))
            {
                return "the server sent no certificate; check the gateway's address";
            }
            using var leaf = new X509Certificate2(certificate);
            var host = _address.IdnHost.Trim('[', ']');
            if (errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch) || !HostName.IsIn(leaf, host))
            {
                return $"the certificate is not valid for {host}; connect to one of its subject alternative names, or reissue it with this one";
            }
            if (!IsForServers(leaf)) return "the certificate is not for servers; reissue it with the extended key usage serverAuth";
            using var chain = new X509Chain();
            chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
            chain.ChainPolicy.VerificationFlags = X509VerificationFlags.AllowUnknownCertificateAuthority;
            chain.ChainPolicy.ApplicationPolicy.Add(new Oid(ServerAuthentication));
            chain.ChainPolicy.ExtraStore.Add(_trustedRoot!);
            if (presented != null) chain.ChainPolicy.ExtraStore.AddRange(presented.ChainPolicy.ExtraStore);
            var isTrusted = Build(chain, leaf)
                && chain.ChainStatus.All(it => it.Status is X509ChainStatusFlags.NoError or X509ChainStatusFlags.UntrustedRoot)
                && chain.ChainElements[chain.ChainElements.Count - 1].Certificate.RawData.SequenceEqual(_trustedRoot!.RawData);
            if (isTrusted) return null;
            return chain.ChainStatus.Any(it => it.Status.HasFlag(X509ChainStatusFlags.NotTimeValid))
                ? "the certificate or its CA has expired or is not valid yet; renew it, or correct this device's clock"
                : "the certificate has no valid chain to TrustedRoot; set TrustedRoot to the root CA that issued it";
        }
    }
}
