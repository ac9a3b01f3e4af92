#nullable enable

using System;

namespace Linkstead
{
    /// <summary>Why an account is banned, and for how long.</summary>
    public sealed class AccountBan
    {
        private const int UntilField = 14;
        private const int ReasonField = 15;
        private const long Permanent = -1;

        private AccountBan(string reason, DateTimeOffset? until)
        {
            Reason = reason;
            Until = until;
        }

        /// <summary>The operator's text for the player.</summary>
        public string Reason { get; }

        /// <summary>The end of the ban, or null if it is permanent.</summary>
        public DateTimeOffset? Until { get; }

        /// <summary>Returns the ban in the fields of a KICKED report, or null.</summary>
        internal static AccountBan? Read(Fields fields)
        {
            var until = unchecked((long)fields.Number(UntilField));
            if (until == Permanent) return new(fields.Text(ReasonField), null);
            if (until < 1 || until > DateTimeOffset.MaxValue.ToUnixTimeSeconds()) return null;

            return new(fields.Text(ReasonField), DateTimeOffset.FromUnixTimeSeconds(until));
        }
    }
}
