#nullable enable

using System;

namespace Linkstead
{
    /// <summary>The state of a client.</summary>
    public enum ClientState
    {
        /// <summary>The first login has not succeeded yet.</summary>
        Connecting,
        /// <summary>The client is logged in.</summary>
        Open,
        /// <summary>The connection was lost, and the client is connecting again.</summary>
        Reconnecting,
        /// <summary>The client is closed for good.</summary>
        Closed,
    }

    /// <summary>A change of state. A move off a draining gateway is one more <see cref="ClientState.Open"/>.</summary>
    public sealed class StateChange
    {
        internal StateChange(ClientState state, string gateway, LinksteadException? cause, bool reconnected, bool resumed)
        {
            (State, Gateway, Cause, Reconnected, Resumed) = (state, gateway, cause, reconnected, resumed);
        }

        /// <summary>The new state.</summary>
        public ClientState State { get; }

        /// <summary>The gateway in use, or the next one to be tried.</summary>
        public string Gateway { get; }

        /// <summary>Why the connection ended; null when it is open.</summary>
        public LinksteadException? Cause { get; }

        /// <summary>Whether the client was open before. Unless it has <see cref="Resumed"/>, repeat the game's own login.</summary>
        public bool Reconnected { get; }

        /// <summary>Whether the session continues with its role and channels.</summary>
        public bool Resumed { get; }
    }

    /// <summary>A notice from the login queue.</summary>
    public sealed class QueuePosition
    {
        internal QueuePosition(uint position, TimeSpan estimatedWait) => (Position, EstimatedWait) = (position, estimatedWait);

        /// <summary>The position; 1 is next.</summary>
        public uint Position { get; }

        /// <summary>The gateway's estimate of the remaining time.</summary>
        public TimeSpan EstimatedWait { get; }
    }
}
