#nullable enable

using System;
using System.Linq;

namespace Linkstead
{
    /// <summary>An error code of one of the game's modules.</summary>
    public sealed class GameCode
    {
        /// <summary>Describes a code. Generated code calls this.</summary>
        public GameCode(int moduleId, int number, string name) => (ModuleId, Number, Name) = (moduleId, number, name);

        /// <summary>The module, or 0 if the game closed the connection with this code.</summary>
        public int ModuleId { get; }

        /// <summary>The code's number within the module.</summary>
        public int Number { get; }

        /// <summary>A name such as <c>NO_GOLD</c>, or empty if the module does not list the code.</summary>
        public string Name { get; }
    }

    /// <summary>The failure of a request, a connection or a match.</summary>
    public sealed class LinksteadException : Exception
    {
        private const int RetryField = 2;
        private const int NameField = 4095;
        private const long RetryMaxMs = 60_000;

        /// <summary>The result of the kit's RATE_LIMITED, the only code of a game after which a retry helps.</summary>
        private const long KitRateLimited = (11_200L << 32) | 1_120_002L;

        internal LinksteadException(ErrorKind kind, string message, Retry retry = Retry.Never, Exception? cause = null)
            : base(message, cause)
        {
            (Kind, Retry) = (kind, retry);
            RetryAfter = TimeSpan.FromMilliseconds(retry == Retry.After ? 200 : 0);
        }

        /// <summary>The reason for the failure.</summary>
        public ErrorKind Kind { get; }

        /// <summary>Whether a retry can succeed.</summary>
        public Retry Retry { get; }

        /// <summary>The delay before a retry: the time in the reply, or else the code's default.</summary>
        public TimeSpan RetryAfter { get; internal set; }

        /// <summary>The framework's code, if one is involved.</summary>
        public ErrorCode Code { get; internal set; }

        /// <summary>The name of <see cref="Code"/> in the error reference, such as <c>NO_PROVIDER</c>, or empty.</summary>
        public string CodeName { get; internal set; } = "";

        /// <summary>The game's code, if the game refused.</summary>
        public GameCode? Game { get; internal set; }

        /// <summary>The server's own text, such as an operator's reason for a kick, or empty.</summary>
        public string Reason { get; internal set; } = "";

        /// <summary>The ban that refused the login or closed the connection, or null.</summary>
        public AccountBan? Ban { get; private set; }

        /// <summary>For <see cref="ErrorKind.MatchEnded"/>, whether the match applied the input.</summary>
        public bool Applied { get; internal set; }

        /// <summary>Returns whether the game refused with this code.</summary>
        public bool Is(GameCode code) => Game != null && Game.ModuleId == code?.ModuleId && Game.Number == code.Number;

        /// <summary>Returns whether a match refused for this reason.</summary>
        public bool Is(MatchRefusal refusal) => Game?.Number == (int)refusal;

        internal static LinksteadException NotConnected() =>
            new(ErrorKind.NotConnected, "failed to send: there is no connection now; retry", Retry.After);

        internal static LinksteadException Busy(string cause) =>
            new(ErrorKind.Busy, $"failed to send: {cause}; retry after a delay", Retry.After);

        internal static LinksteadException Malformed(string cause, Exception? inner = null) =>
            new(ErrorKind.BadReply, $"failed to decode a message: {cause}", Retry.Unknown, inner);

        internal static LinksteadException ClosedByGame() => new(ErrorKind.Closed, "the game closed the client");

        /// <summary>Decodes an error response. Its body is optional, so a malformed one is ignored.</summary>
        internal static LinksteadException Refusal(long result, ArraySegment<byte> body)
        {
            var fields = Tagged.ReadOrEmpty(body);
            return Refusal(result, (long)fields.Number(RetryField), fields.Text(NameField));
        }

        internal static LinksteadException Refusal(long result, long retryAfterMs, string name)
        {
            var (module, number) = ((int)(result >> 32), unchecked((int)result));
            if (module <= 0)
            {
                return CodeInfo.OfResult(result)?.ToException(ErrorKind.Refused, Math.Min(retryAfterMs, RetryMaxMs))
                    ?? new(ErrorKind.Refused, $"the server refused with the unknown result {result}; update the SDK");
            }
            name = name.Length <= 64 && name.All(c => c == '_' || (c < 128 && char.IsLetterOrDigit(c))) ? name : "";
            var isRateLimited = result == KitRateLimited;
            return new(ErrorKind.Refused, $"module {module} refused with its code {number} {name}".TrimEnd(), isRateLimited ? Retry.After : Retry.Never)
            {
                RetryAfter = TimeSpan.FromSeconds(isRateLimited ? 1 : 0),
                Game = new GameCode(module, number, name),
            };
        }

        /// <summary>Decodes a ReportError. A provider's code is the game's, unless it ends a session.</summary>
        internal static LinksteadException Report(ArraySegment<byte> body, bool hasSession)
        {
            var fields = Tagged.Read(body);
            var (source, number) = (fields.Number(1), unchecked((int)fields.Number(2)));
            var endsSession = hasSession && source == 1 && (ErrorCode)number is ErrorCode.SessionReplaced or ErrorCode.SessionEnded;
            var isFramework = source == 0 || endsSession || (ErrorCode)number == ErrorCode.Kicked;
            var report = (isFramework ? CodeInfo.OfNumber(number)?.ToException(ErrorKind.Reported, reason: fields.Text(3)) : null)
                ?? new(ErrorKind.Reported, $"the server reported the code {number}: {fields.Text(3)}")
                {
                    Game = isFramework ? null : new GameCode(0, number, ""),
                    Reason = fields.Text(3),
                };

            if (report.Code == ErrorCode.Kicked) report.Ban = AccountBan.Read(fields);
            return report;
        }

        /// <summary>Returns another failure that this one has caused.</summary>
        internal LinksteadException Causing(ErrorKind kind, string message, Retry retry) =>
            new(kind, $"{message}: {Message}", retry, this) { Code = Code, CodeName = CodeName, Reason = Reason, Ban = Ban };
    }
}
