#nullable enable

namespace Linkstead
{
    /// <summary>A live view, for <see cref="LinksteadClient.Subscribe{TArguments, TValue}"/>.</summary>
    public sealed class View<TArguments, TValue> : Protocol where TArguments : class, IMessage where TValue : class, IMessage
    {
        /// <summary>Describes the view.</summary>
        public View(string name, int moduleId, int protocolId, Codec<TArguments> arguments, Codec<TValue> value)
            : base(name, moduleId, protocolId) => Request = new(name, moduleId, protocolId, arguments, value);

        /// <summary>The request that returns the current value once.</summary>
        public Rpc<TArguments, TValue> Request { get; }
    }

    /// <summary>The protocols of subscriptions, in every module with a view.</summary>
    internal enum ViewProtocol
    {
        Subscribe = int.MinValue + 2,
        Acknowledge,
        Unsubscribe,
        Update,
        Ended,
    }
}
