#nullable enable

using System;

namespace Linkstead
{
    /// <summary>A protobuf message. <c>GAME types csharp</c> generates the implementations.</summary>
    public interface IMessage
    {
        /// <summary>Writes every field.</summary>
        void WriteTo(ProtoWriter writer);

        /// <summary>Reads or skips the reader's current field.</summary>
        void MergeField(ProtoReader reader);
    }

    /// <summary>A message without fields, and the reply of a handler that returns nothing.</summary>
    public sealed class Empty : IMessage
    {
        /// <summary>The message's codec.</summary>
        public static readonly Codec<Empty> Codec = Codecs.Message(() => new Empty());

        void IMessage.WriteTo(ProtoWriter writer) { }

        void IMessage.MergeField(ProtoReader reader) => reader.Skip();
    }

    internal enum WireType
    {
        Varint = 0,
        Fixed64 = 1,
        Bytes = 2,
        StartGroup = 3,
        EndGroup = 4,
        Fixed32 = 5,
    }

    /// <summary>The protobuf encoding of one type. Delegates replace reflection, which IL2CPP restricts.</summary>
    public sealed class Codec<T>
    {
        internal Codec(WireType wireType, Action<ProtoWriter, T> write, Func<ProtoReader, T> read, Func<T, bool> isDefault, Func<T> create)
        {
            (WireType, Write, Read, IsDefault, Create) = (wireType, write, read, isDefault, create);
        }

        internal WireType WireType { get; }
        internal Action<ProtoWriter, T> Write { get; }
        internal Func<ProtoReader, T> Read { get; }
        internal Func<T, bool> IsDefault { get; }
        internal Func<T> Create { get; }
    }
}
