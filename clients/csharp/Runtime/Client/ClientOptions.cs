#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>The gateways, the credential and the limits of a client, which copies them.</summary>
    public sealed class ClientOptions
    {
        private int? _maxAttempts;
        private bool? _resume;

        /// <summary>Gateways as <c>tcp://host:port</c>, <c>tls://host:port</c>, <c>ws://…</c> or <c>wss://…</c>.</summary>
        public IList<string> Gateways { get; private set; } = new List<string>();

        /// <summary>The index of the gateway to try first. The default is random, which spreads the players.</summary>
        public int? FirstGateway { get; set; }

        /// <summary>The account, of at most 128 bytes. It may be empty if the token names it.</summary>
        public string Account { get; set; } = "";

        /// <summary>A credential that is valid for every login.</summary>
        public string Token { get; set; } = "";

        /// <summary>Returns a fresh credential before each login, such as a ticket. Null closes the client.</summary>
        public Func<Task<string?>>? TokenProvider { get; set; }

        /// <summary>The login to a game that keeps its own accounts, in place of an account and a token.</summary>
        public LoginCredential? Credential { get; set; }

        /// <summary>Keeps the secrets of <see cref="Credential"/>. A guest needs one; other logins otherwise last as long as the client.</summary>
        public LoginStorage? Storage { get; set; }

        /// <summary>The game's version as <c>a.b.c.d</c>, or empty for any.</summary>
        public string Version { get; set; } = "";

        /// <summary>Distinguishes an account's sessions if the game allows several. At most 64 bytes.</summary>
        public string Device { get; set; } = "";

        /// <summary>Whether to connect again after a lost connection.</summary>
        public bool Reconnect { get; set; } = true;

        /// <summary>Whether to repeat a first login that fails for a temporary cause, with backoff and up to <see cref="MaxAttempts"/>.</summary>
        public bool RetryFirstLogin { get; set; }

        /// <summary>Whether to resume the session, receive reliable pushes, and leave a draining gateway early. Until it is set, it follows <see cref="Reconnect"/>.</summary>
        public bool Resume
        {
            get => _resume ?? Reconnect;
            set => _resume = value;
        }

        /// <summary>
        /// The consecutive failed connections after which the client closes; 0 means no limit. Until it is set, its value of 20 applies
        /// only to the first login, and a reconnect has no limit.
        /// </summary>
        public int MaxAttempts
        {
            get => _maxAttempts ?? 20;
            set => _maxAttempts = value;
        }

        /// <summary>The first backoff between connections. It doubles up to <see cref="MaxBackoff"/>.</summary>
        public TimeSpan FirstBackoff { get; set; } = TimeSpan.FromMilliseconds(200);

        /// <summary>The longest backoff between connections.</summary>
        public TimeSpan MaxBackoff { get; set; } = TimeSpan.FromSeconds(10);

        /// <summary>The limit for the token provider, and for connecting and logging in. Queue notices extend it.</summary>
        public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(10);

        /// <summary>The default deadline of a request.</summary>
        public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

        /// <summary>How long a join or a rejoin of a match is retried.</summary>
        public TimeSpan MatchJoinTimeout { get; set; } = TimeSpan.FromMinutes(2);

        /// <summary>The interval after which an idle connection sends a keep-alive.</summary>
        public TimeSpan KeepAliveInterval { get; set; } = TimeSpan.FromSeconds(25);

        /// <summary>How long a request may meet silence before the client probes its connection. Zero disables probes.</summary>
        public TimeSpan ProbeInterval { get; set; } = TimeSpan.FromSeconds(1);

        /// <summary>The requests that may be in flight at once.</summary>
        public int MaxRequestsInFlight { get; set; } = 64;

        /// <summary>The bytes that may wait to be sent.</summary>
        public int MaxPendingBytes { get; set; } = 1024 * 1024;

        /// <summary>The size limit of an outgoing payload. It should equal the gateway's <c>linkd.frame_max</c>.</summary>
        public int MaxPayloadBytes { get; set; } = 64 * 1024;

        /// <summary>The only CA that <c>tls://</c> gateways may use, or null for the system's. It is an error with <c>wss://</c>.</summary>
        public X509Certificate2? TrustedRoot { get; set; }

        /// <summary>Replaces the built-in transports.</summary>
        public Func<Uri, ITransport>? TransportFactory { get; set; }

        internal int MaxReconnectAttempts => _maxAttempts ?? 0;

        internal ClientOptions ValidatedCopy()
        {
            Require(Gateways.Count > 0, "Gateways is empty");
            foreach (var gateway in Gateways)
            {
                var isValid = Uri.TryCreate(gateway, UriKind.Absolute, out var uri) && uri.Port > 0 && uri.Scheme is "tcp" or "tls" or "ws" or "wss";
                Require(isValid, $"{gateway} is not a tcp, tls, ws or wss address such as tcp://host:7710");
                Require(
                    Platform.HasTcp || uri!.Scheme is "ws" or "wss" || TransportFactory != null,
                    $"a browser cannot connect to {gateway}",
                    "use ws:// or wss:// with the gateway's WebSocket port");
                // .NET Standard 2.0's ClientWebSocket has no certificate callback.
                Require(
                    TrustedRoot == null || uri!.Scheme != "wss" || TransportFactory != null,
                    $"TrustedRoot cannot apply to {gateway}, since wss:// trusts only the system's CAs",
                    "use tls://, or add the CA to the system's and unset TrustedRoot");
            }
            Require(FirstGateway == null || (FirstGateway >= 0 && FirstGateway < Gateways.Count), "FirstGateway is not an index of Gateways");
            Require(Account != null && Token != null && Version != null && Device != null, "a string is null");
            var hasAccountOrToken = Account!.Length > 0 || Token!.Length > 0 || TokenProvider != null;
            Require(hasAccountOrToken || Credential != null, "there is neither an Account nor a token nor a Credential");
            Require(!hasAccountOrToken || (Credential == null && Storage == null), "Credential and Storage replace the Account and the token");
            Require(
                Credential != LoginCredential.Guest || Storage != null,
                "a guest needs a Storage, or the player loses the account",
                "use LoginStorage.InFile, or LoginStorage.InMemory for a bot");
            Require(Encoding.UTF8.GetByteCount(Account) <= 128 && !Account.Any(char.IsControl), "Account has over 128 bytes or a control character");
            Require(Encoding.UTF8.GetByteCount(Device!) <= 64, "Device has over 64 bytes");
            var parts = Version!.Split('.');
            Require(Version.Length == 0 || (parts.Length == 4 && parts.All(part => ushort.TryParse(part, out _))), "Version is not a.b.c.d");
            var times = new[] { FirstBackoff, MaxBackoff, ConnectTimeout, RequestTimeout, MatchJoinTimeout, KeepAliveInterval };
            Require(times.All(time => time > TimeSpan.Zero), "a time is not positive");
            Require(ProbeInterval >= TimeSpan.Zero, "ProbeInterval is negative");
            Require(MaxAttempts >= 0 && MaxRequestsInFlight > 0 && MaxPendingBytes > 0 && MaxPayloadBytes > 0, "a limit is not positive");
            var copy = (ClientOptions)MemberwiseClone();
            copy.Gateways = Gateways.ToList();
            return copy;
        }

        private static void Require(bool condition, string cause, string action = "correct the options")
        {
            if (!condition) throw new ArgumentException($"failed to create the client: {cause}; {action}");
        }
    }
}
