#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Linkstead
{
    /// <summary>One of the game's match types. <c>GAME types csharp</c> generates the instances.</summary>
    public sealed class MatchType<TInput, TReply, TEntity, TSummary>
        where TInput : class, IMessage where TReply : class, IMessage where TEntity : class, IMessage where TSummary : class, IMessage
    {
        /// <summary>Describes the match type.</summary>
        public MatchType(string name, int moduleId, Codec<TInput> input, Codec<TReply> reply, Codec<TEntity> entity, Codec<TSummary> summary)
        {
            (Name, ModuleId, Input, Reply, Entity, Summary) = (name, moduleId, input, reply, entity, summary);
        }

        /// <summary>The match type's name.</summary>
        public string Name { get; }

        /// <summary>The id of its module.</summary>
        public int ModuleId { get; }

        /// <summary>The codec of an input.</summary>
        public Codec<TInput> Input { get; }

        /// <summary>The codec of an input's reply.</summary>
        public Codec<TReply> Reply { get; }

        /// <summary>The codec of an entity.</summary>
        public Codec<TEntity> Entity { get; }

        /// <summary>The codec of the result's summary.</summary>
        public Codec<TSummary> Summary { get; }
    }

    /// <summary>The part of a match that this client may see after one tick.</summary>
    public sealed class MatchState<TEntity>
    {
        internal MatchState(Fields state, IReadOnlyDictionary<uint, TEntity> entities)
        {
            Epoch = state.Number(2);
            Tick = state.Number(3);
            Predicted = state.Flag(5);
            Processed = state.Number(7);
            Elapsed = TimeSpan.FromTicks((long)state.Number(8) * TimeSpan.TicksPerMillisecond);
            Entities = entities;
        }

        internal MatchState(MatchState<TEntity> earlier, TimeSpan elapsed)
        {
            Epoch = earlier.Epoch;
            Tick = earlier.Tick;
            Predicted = earlier.Predicted;
            Processed = earlier.Processed;
            Elapsed = elapsed;
            Entities = earlier.Entities;
        }

        /// <summary>The number of the match's owner. A newer epoch may repeat ticks.</summary>
        public ulong Epoch { get; }

        /// <summary>The tick.</summary>
        public ulong Tick { get; }

        /// <summary>Whether a crash may still undo the tick.</summary>
        public bool Predicted { get; }

        /// <summary>The sequence number of this player's last input that the state includes, accepted or rejected.</summary>
        public ulong Processed { get; }

        /// <summary>The clock of an event-driven match when the state was sent; otherwise zero.</summary>
        public TimeSpan Elapsed { get; }

        /// <summary>The entities by id. An unchanged one is the same object as in earlier states, so do not modify it.</summary>
        public IReadOnlyDictionary<uint, TEntity> Entities { get; }
    }

    /// <summary>The outcome of an input that has used up its sequence number.</summary>
    public sealed class InputReply<TReply> where TReply : class, IMessage
    {
        internal InputReply(Fields applied, Codec<TReply> codec)
        {
            (Tick, Code, Predicted) = (applied.Number(1), (int)Codecs.UnZigZag((uint)applied.Number(2)), applied.Flag(4));
            Reply = Code == 0 ? codec.Decode(applied.Bytes(3)) : null;
        }

        /// <summary>The tick that applied the input.</summary>
        public ulong Tick { get; }

        /// <summary>0, or the code with which the game's rules rejected the input.</summary>
        public int Code { get; }

        /// <summary>Whether a crash may still undo the input.</summary>
        public bool Predicted { get; }

        /// <summary>The reply, or null if the input was rejected.</summary>
        public TReply? Reply { get; }
    }

    /// <summary>A player in a match's result.</summary>
    public sealed class Participant
    {
        internal Participant(Fields player)
        {
            (Seat, Account, Session, Processed) = ((uint)player.Number(1), player.Text(2), player.Number(3), player.Number(4));
        }

        /// <summary>The seat.</summary>
        public uint Seat { get; }

        /// <summary>The account.</summary>
        public string Account { get; }

        internal ulong Session { get; }

        internal ulong Processed { get; }
    }

    /// <summary>The durable result of a match.</summary>
    public sealed class MatchResult<TSummary> where TSummary : class, IMessage
    {
        internal MatchResult(Fields result, Codec<TSummary> codec)
        {
            (MatchId, Tick, Aborted) = (result.Number(1), result.Number(4), result.Text(5));
            Summary = Aborted.Length == 0 ? codec.Decode(result.Bytes(6)) : null;
            Players = result.Messages(7).Select(player => new Participant(player)).ToList();
        }

        /// <summary>The match.</summary>
        public ulong MatchId { get; }

        /// <summary>The last tick.</summary>
        public ulong Tick { get; }

        /// <summary>Why the match was aborted, or empty if the game finished it.</summary>
        public string Aborted { get; }

        /// <summary>The game's summary, or null if the match was aborted.</summary>
        public TSummary? Summary { get; }

        /// <summary>The players.</summary>
        public IReadOnlyList<Participant> Players { get; }
    }
}
