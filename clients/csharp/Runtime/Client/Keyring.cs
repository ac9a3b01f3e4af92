#nullable enable

using System;
using System.Globalization;
using System.Linq;

namespace Linkstead
{
    /// <summary>Chooses the credential of each login, and keeps the secrets that the server issues.</summary>
    internal sealed class Keyring
    {
        private const string Guest = "guest";
        private const string Refresh = "refresh";

        private readonly LoginStorage? _storage;
        private readonly string _device;

        /// <summary>The game's credential, until the server issues a refresh token.</summary>
        private LoginCredential? _given;
        private string _deviceSecret = "";
        private string _refreshToken = "";

        /// <summary>The token and the device secret belong to one account.</summary>
        private bool _isGuest;
        private bool _isLoaded;

        public Keyring(LoginCredential given, ClientOptions options)
        {
            _given = given == LoginCredential.Guest ? null : given;
            _device = given.Device.Length > 0 ? given.Device : options.Device;
            _storage = options.Storage;
        }

        public bool IsNewAccount { get; private set; }

        private string Method => _given?.Method ?? (_refreshToken.Length > 0 ? Refresh : Guest);

        private string Secret => _given?.Secret is { Length: > 0 } given ? given : Method switch { Guest => _deviceSecret, Refresh => _refreshToken, _ => "" };

        private bool RefreshesGuest => _isGuest && Method == Refresh && Secret == _refreshToken;

        /// <summary>Returns the credential for the next login, or throws why there is none.</summary>
        public byte[] Token()
        {
            // Another client may have replaced the token. Only the server knows whether the stored one belongs to the same account.
            var storedToken = Load();
            return Texts(Method, _given?.Name ?? "", Secret, _given?.Code ?? "", _device, storedToken == Secret ? "" : storedToken).ToArray();
        }

        /// <summary>Saves an Issued, and returns the failure or null. A device secret is never replaced: it may be the only way into its account.</summary>
        public LinksteadException? Accept(Fields issued)
        {
            if (Method == Guest)
            {
                var secret = Secret.Length > 0 ? Secret : issued.Text(1);
                if (_deviceSecret.Length == 0) _deviceSecret = secret;
                _isGuest = secret.Length > 0 && secret == _deviceSecret;
            }
            else
            {
                _isGuest = RefreshesGuest;
            }
            _refreshToken = issued.Text(2);
            if (_refreshToken.Length > 0) _given = null;
            IsNewAccount |= issued.Flag(3);
            return Save();
        }

        /// <summary>Handles a failed login. Returns whether the next one uses the device secret instead.</summary>
        public bool FallsBack(LinksteadException cause)
        {
            var fallsBack = cause.Game?.Name == "REFRESH_REFUSED" && RefreshesGuest;
            if (fallsBack) _given = new LoginCredential(Guest);
            return fallsBack;
        }

        private static ProtoWriter Texts(params string[] texts)
        {
            var writer = new ProtoWriter();
            for (var i = 0; i < texts.Length; i++) writer.Write(i + 1, Codecs.String, texts[i]);
            return writer;
        }

        /// <summary>Reads the storage, and returns its refresh token. Only the first call adopts that token.</summary>
        private string Load()
        {
            try
            {
                var text = _storage?.Load()?.Trim() ?? "";
                if (text.Length % 2 != 0 || !text.All(Uri.IsHexDigit)) throw new FormatException("it is damaged");
                var bytes = Enumerable.Range(0, text.Length / 2).Select(i => Convert.ToByte(text.Substring(i * 2, 2), 16));
                var saved = Fields.Read(new ArraySegment<byte>(bytes.ToArray()));
                if (_deviceSecret.Length == 0) _deviceSecret = saved.Text(1);
                if (_isLoaded) return saved.Text(2);

                _refreshToken = saved.Text(2);
                _isGuest = saved.Flag(3);
                _isLoaded = true;
                return _refreshToken;
            }
            catch (Exception) when (_isLoaded)
            {
                // The client's own secrets still serve.
                return "";
            }
            catch (Exception error)
            {
                throw new LinksteadException(ErrorKind.NoToken, $"failed to load the saved login: {error.Message}; restore or delete it", cause: error);
            }
        }

        private LinksteadException? Save()
        {
            var saved = Texts(_deviceSecret, _refreshToken);
            saved.Write(3, Codecs.Bool, _isGuest);
            try
            {
                _storage?.Save(string.Concat(saved.ToArray().Select(value => value.ToString("x2", CultureInfo.InvariantCulture))));
                return null;
            }
            catch (Exception error)
            {
                return new(ErrorKind.NoToken, $"failed to save the login: {error.Message}", cause: error);
            }
        }
    }
}
