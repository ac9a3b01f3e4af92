#nullable enable

using System;
using System.Globalization;

namespace Linkstead
{
    /// <summary>Why an account is banned, and for how long.</summary>
    public sealed class AccountBan
    {
        private const int UntilField = 14;
        private const int ReasonField = 15;
        private const long Permanent = -1;
        private const string TemporaryFormat = "'banned until 'yyyy-MM-dd'T'HH:mm:ss'Z'";

        private AccountBan(string reason, DateTimeOffset? until)
        {
            Reason = reason;
            Until = until;
        }

        /// <summary>The operator's text for the player.</summary>
        public string Reason { get; }

        /// <summary>The end of the ban, or null if it is permanent.</summary>
        public DateTimeOffset? Until { get; }

        /// <summary>Returns the ban in the fields of a KICKED report, or else in its text, or null.</summary>
        internal static AccountBan? Read(Fields fields, string text)
        {
            var until = unchecked((long)fields.Number(UntilField));
            if (until == Permanent) return new(fields.Text(ReasonField), null);
            if (until < 1 || until > DateTimeOffset.MaxValue.ToUnixTimeSeconds()) return Parse(text);

            return new(fields.Text(ReasonField), DateTimeOffset.FromUnixTimeSeconds(until));
        }

        /// <summary>For servers that send a ban only as text.</summary>
        private static AccountBan? Parse(string text)
        {
            var separator = text.IndexOf(": ", StringComparison.Ordinal);
            if (separator < 0) return null;
            var head = text.Substring(0, separator);
            var reason = text.Substring(separator + 2);
            if (head == "banned") return new(reason, null);
            var hasEnd = DateTimeOffset.TryParseExact(head, TemporaryFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var until);
            return hasEnd ? new(reason, until) : null;
        }
    }
}
