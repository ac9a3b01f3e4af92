#nullable enable

namespace Linkstead
{
    /// <summary>The reason why a request, a connection or a match has failed.</summary>
    public enum ErrorKind
    {
        /// <summary>The message cannot be encoded. Nothing was sent.</summary>
        BadMessage,
        /// <summary>The message exceeds the size limit. Nothing was sent.</summary>
        TooLarge,
        /// <summary>There is no connection now. Nothing was sent.</summary>
        NotConnected,
        /// <summary>Too many requests, inputs or bytes are pending. Nothing was sent.</summary>
        Busy,
        /// <summary>The client is closed. Nothing was sent.</summary>
        Closed,
        /// <summary>The server refused the request or the login with a framework code or a game code.</summary>
        Refused,
        /// <summary>The deadline passed. The outcome is unknown.</summary>
        Timeout,
        /// <summary>The connection ended before the reply. The outcome is unknown.</summary>
        Lost,
        /// <summary>A reply, a push or another message cannot be decoded.</summary>
        BadReply,
        /// <summary>One of the game's event handlers threw the inner exception.</summary>
        Handler,
        /// <summary>The server reported an error outside any request.</summary>
        Reported,
        /// <summary>The connection broke, or the server closed it without a report.</summary>
        Broken,
        /// <summary>The server did not reply to a keep-alive.</summary>
        Unresponsive,
        /// <summary>The server sent a malformed or oversized frame.</summary>
        BadFrame,
        /// <summary>The gateway or the match cannot be reached.</summary>
        Unreachable,
        /// <summary>The connection and the login took too long.</summary>
        ConnectTimeout,
        /// <summary>The token provider failed or has no token, or the login storage failed.</summary>
        NoToken,
        /// <summary>A spectator cannot send inputs or packets.</summary>
        Spectator,
        /// <summary>The match ended before the input's reply; see <see cref="LinksteadException.Applied"/>.</summary>
        MatchEnded,
        /// <summary>The client has left the match, or joined another of the same type.</summary>
        MatchLeft,
        /// <summary>The match's new owner lacks inputs that were answered as predicted.</summary>
        InputsLost,
        /// <summary>The player is in no zone; <see cref="LinksteadException.Reason"/> is empty after an ordinary logout.</summary>
        NoZone,
        /// <summary>The match's type or its host does not allow packets. Nothing was sent.</summary>
        NoPackets,
    }

    /// <summary>Specifies whether a retry can succeed.</summary>
    public enum Retry
    {
        /// <summary>The same request fails the same way.</summary>
        Never,
        /// <summary>Nothing was executed; retry at once.</summary>
        Now,
        /// <summary>Nothing was executed; retry after <see cref="LinksteadException.RetryAfter"/>.</summary>
        After,
        /// <summary>The request may have been executed; check the state first.</summary>
        Unknown,
    }
}
