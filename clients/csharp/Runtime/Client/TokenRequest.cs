#nullable enable

using System;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>Obtains the credential of one login without blocking.</summary>
    internal sealed class TokenRequest
    {
        private readonly Task<string?> _task;
        private readonly double _deadline;

        /// <summary>Calls the token provider, unless the login is a resume, which needs no credential.</summary>
        public TokenRequest(ClientOptions options, bool isResume)
        {
            _deadline = Clock.After(options.ConnectTimeout);
            try
            {
                _task = (isResume ? null : options.TokenProvider?.Invoke()) ?? Task.FromResult<string?>(isResume ? "" : options.Token);
            }
            catch (Exception error)
            {
                _task = Task.FromException<string?>(error);
            }
        }

        public bool IsDone => _task.IsCompleted || _deadline <= Clock.Now;

        /// <summary>Returns the token once <see cref="IsDone"/> is set, or throws why there is none.</summary>
        public string Take()
        {
            if (_task.Status == TaskStatus.RanToCompletion)
            {
                return _task.Result ?? throw new LinksteadException(ErrorKind.NoToken, "failed to log in: the token provider has no token");
            }
            var cause = _task.Exception?.GetBaseException();
            throw new LinksteadException(ErrorKind.NoToken, $"failed to get a token: {cause?.Message ?? "timed out"}", Retry.After, cause)
            {
                RetryAfter = TimeSpan.FromSeconds(1),
            };
        }
    }
}
