#nullable enable

using System;

namespace Linkstead
{
    /// <summary>One row of the framework's registry of error codes.</summary>
    internal sealed partial class CodeInfo
    {
        private readonly string _name;
        private readonly Retry _retry;
        private readonly int _retryAfterMs;
        private readonly string _text;

        private CodeInfo(ErrorCode code, string name, Retry retry, int retryAfterMs, string text)
        {
            (Code, _name, _retry, _retryAfterMs, _text) = (code, name, retry, retryAfterMs, text);
        }

        public ErrorCode Code { get; }

        private long Result => Code < 0 ? (long)Code : -100 - (long)Code;

        public static CodeInfo? OfNumber(long number) => Array.Find(All, row => (long)row.Code == number);

        public static CodeInfo? OfResult(long result) => Array.Find(All, row => row.Result == result);

        public LinksteadException ToException(ErrorKind kind, long retryAfterMs = 0, string reason = "") =>
            new(kind, $"{_name} ({(int)Code}): {_text}" + (reason.Length == 0 || reason == _name ? "" : $" ({reason})"), _retry)
            {
                Reason = reason == _name ? "" : reason,
                Code = Code,
                CodeName = _name,
                RetryAfter = TimeSpan.FromMilliseconds(_retry == Retry.After && retryAfterMs > 0 ? retryAfterMs : _retryAfterMs),
            };
    }
}
