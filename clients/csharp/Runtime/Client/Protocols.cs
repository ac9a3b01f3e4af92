#nullable enable

namespace Linkstead
{
    /// <summary>One of the game's protocols. <c>GAME types csharp</c> generates the instances.</summary>
    public abstract class Protocol
    {
        private protected Protocol(string name, int moduleId, int protocolId) => (Name, ModuleId, ProtocolId) = (name, moduleId, protocolId);

        /// <summary>A name such as <c>Rooms.say</c>.</summary>
        public string Name { get; }

        /// <summary>The module's id.</summary>
        public int ModuleId { get; }

        /// <summary>The protocol's id within the module.</summary>
        public int ProtocolId { get; }

        internal long Type => TypeIds.Of(ModuleId, ProtocolId);
    }

    /// <summary>A request with a reply.</summary>
    public sealed class Rpc<TRequest, TReply> : Protocol where TRequest : class, IMessage where TReply : class, IMessage
    {
        /// <summary>Describes the protocol.</summary>
        public Rpc(string name, int moduleId, int protocolId, Codec<TRequest> request, Codec<TReply> reply)
            : base(name, moduleId, protocolId) => (Request, Reply) = (request, reply);

        /// <summary>Describes the protocol of a <c>once</c> handler.</summary>
        public Rpc(string name, int moduleId, int protocolId, Codec<TRequest> request, Codec<TReply> reply, int onceTag)
            : this(name, moduleId, protocolId, request, reply) => OnceTag = onceTag;

        /// <summary>The tag of the request's id field, or 0 if the protocol is not marked as <c>once</c>.</summary>
        public int OnceTag { get; }

        /// <summary>The request's codec.</summary>
        public Codec<TRequest> Request { get; }

        /// <summary>The reply's codec.</summary>
        public Codec<TReply> Reply { get; }
    }

    /// <summary>A one-way message to the server.</summary>
    public sealed class Notify<T> : Protocol where T : class, IMessage
    {
        /// <summary>Describes the protocol.</summary>
        public Notify(string name, int moduleId, int protocolId, Codec<T> message) : base(name, moduleId, protocolId) => Message = message;

        /// <summary>The message's codec.</summary>
        public Codec<T> Message { get; }
    }

    /// <summary>A one-way message from the server.</summary>
    public sealed class Push<T> : Protocol where T : class, IMessage
    {
        /// <summary>Describes the protocol.</summary>
        public Push(string name, int moduleId, int protocolId, Codec<T> message) : base(name, moduleId, protocolId) => Message = message;

        /// <summary>The message's codec.</summary>
        public Codec<T> Message { get; }
    }
}
