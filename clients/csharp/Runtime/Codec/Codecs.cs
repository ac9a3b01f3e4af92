#nullable enable

using System;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using System.Text;

namespace Linkstead
{
    /// <summary>The codecs of protobuf's types, and the conversion of messages to and from bytes.</summary>
    [SuppressMessage("Naming", "CA1720", Justification = "The members are named after protobuf's types.")]
    public static class Codecs
    {
        /// <summary>The codec of <c>int32</c>.</summary>
        public static readonly Codec<int> Int32 =
            new(WireType.Varint, (w, v) => w.Varint((ulong)v), r => (int)r.Varint(), v => v == 0, () => 0);

        /// <summary>The codec of <c>int64</c>.</summary>
        public static readonly Codec<long> Int64 =
            new(WireType.Varint, (w, v) => w.Varint((ulong)v), r => (long)r.Varint(), v => v == 0, () => 0);

        /// <summary>The codec of <c>uint32</c>.</summary>
        public static readonly Codec<uint> Uint32 =
            new(WireType.Varint, (w, v) => w.Varint(v), r => (uint)r.Varint(), v => v == 0, () => 0);

        /// <summary>The codec of <c>uint64</c>.</summary>
        public static readonly Codec<ulong> Uint64 =
            new(WireType.Varint, (w, v) => w.Varint(v), r => r.Varint(), v => v == 0, () => 0);

        /// <summary>The codec of <c>sint32</c>.</summary>
        public static readonly Codec<int> Sint32 =
            new(WireType.Varint, (w, v) => w.Varint(ZigZag(v)), r => (int)UnZigZag((uint)r.Varint()), v => v == 0, () => 0);

        /// <summary>The codec of <c>sint64</c>.</summary>
        public static readonly Codec<long> Sint64 =
            new(WireType.Varint, (w, v) => w.Varint(ZigZag(v)), r => UnZigZag(r.Varint()), v => v == 0, () => 0);

        /// <summary>The codec of <c>fixed32</c>.</summary>
        public static readonly Codec<uint> Fixed32 =
            new(WireType.Fixed32, (w, v) => w.Fixed(v, 4), r => (uint)r.Fixed(4), v => v == 0, () => 0);

        /// <summary>The codec of <c>fixed64</c>.</summary>
        public static readonly Codec<ulong> Fixed64 =
            new(WireType.Fixed64, (w, v) => w.Fixed(v, 8), r => r.Fixed(8), v => v == 0, () => 0);

        /// <summary>The codec of <c>sfixed32</c>.</summary>
        public static readonly Codec<int> Sfixed32 =
            new(WireType.Fixed32, (w, v) => w.Fixed((ulong)v, 4), r => (int)r.Fixed(4), v => v == 0, () => 0);

        /// <summary>The codec of <c>sfixed64</c>.</summary>
        public static readonly Codec<long> Sfixed64 =
            new(WireType.Fixed64, (w, v) => w.Fixed((ulong)v, 8), r => (long)r.Fixed(8), v => v == 0, () => 0);

        /// <summary>The codec of <c>float</c>.</summary>
        public static readonly Codec<float> Float =
            new(WireType.Fixed32, (w, v) => w.Fixed(new FloatBits { Value = v }.Bits, 4), r => new FloatBits { Bits = (uint)r.Fixed(4) }.Value, v => v == 0, () => 0);

        /// <summary>The codec of <c>double</c>.</summary>
        public static readonly Codec<double> Double =
            new(WireType.Fixed64, (w, v) => w.Fixed((ulong)BitConverter.DoubleToInt64Bits(v), 8), r => BitConverter.Int64BitsToDouble((long)r.Fixed(8)), v => v == 0, () => 0);

        /// <summary>The codec of <c>bool</c>.</summary>
        public static readonly Codec<bool> Bool =
            new(WireType.Varint, (w, v) => w.Varint(v ? 1UL : 0), r => r.Varint() != 0, v => !v, () => false);

        /// <summary>The codec of <c>string</c>.</summary>
        public static readonly Codec<string> String =
            new(WireType.Bytes, (w, v) => w.Delimited(Utf8(v)), r => Text(r.Delimited()), string.IsNullOrEmpty, () => "");

        /// <summary>The codec of <c>bytes</c>.</summary>
        public static readonly Codec<byte[]> Bytes =
            new(WireType.Bytes, (w, v) => w.Delimited(v), r => r.Delimited().Copy(), v => v == null || v.Length == 0, Array.Empty<byte>);

        /// <summary>The nesting limit, which is the server's too.</summary>
        internal const int DepthMax = 100;

        private static readonly UTF8Encoding StrictUtf8 = new(false, true);

        /// <summary>Returns the codec of an enum, which preserves unknown numbers.</summary>
        public static Codec<T> Enum<T>(Func<int, T> fromNumber, Func<T, int> toNumber) =>
            new(WireType.Varint, (w, v) => w.Varint((ulong)toNumber(v)), r => fromNumber((int)r.Varint()), v => toNumber(v) == 0, () => fromNumber(0));

        /// <summary>Returns the codec of a message.</summary>
        public static Codec<T> Message<T>(Func<T> create) where T : class, IMessage =>
            new(WireType.Bytes, (w, v) => w.Nested(v), r => r.Nested(create()), _ => false, create);

        /// <summary>Encodes a message.</summary>
        /// <exception cref="LinksteadException">It has a null element, invalid UTF-16 or too many levels.</exception>
        public static byte[] Encode(this IMessage message)
        {
            var writer = new ProtoWriter();
            (message ?? throw new ArgumentNullException(nameof(message))).WriteTo(writer);
            return writer.ToArray();
        }

        /// <summary>Decodes a message, and skips unknown fields.</summary>
        /// <exception cref="LinksteadException">The bytes are malformed.</exception>
        public static T Decode<T>(this Codec<T> codec, byte[] bytes) where T : class, IMessage =>
            codec.Decode(new ArraySegment<byte>(bytes));

        internal static T Decode<T>(this Codec<T> codec, ArraySegment<byte> bytes) where T : class, IMessage
        {
            try
            {
                return new ProtoReader(bytes).MergeAll(codec.Create());
            }
            catch (Exception error) when (error is not LinksteadException)
            {
                // A message class may contain the game's code, whose exception must still fail the request.
                throw LinksteadException.Malformed(error.Message, error);
            }
        }

        internal static byte[] Copy(this ArraySegment<byte> bytes)
        {
            var copy = new byte[bytes.Count];
            Buffer.BlockCopy(bytes.Array!, bytes.Offset, copy, 0, copy.Length);
            return copy;
        }

        internal static byte[] Utf8(string text)
        {
            try
            {
                return StrictUtf8.GetBytes(text);
            }
            catch (EncoderFallbackException)
            {
                throw ProtoWriter.Invalid("a string contains half of a surrogate pair");
            }
        }

        internal static long UnZigZag(ulong value) => (long)(value >> 1) ^ -(long)(value & 1);

        private static ulong ZigZag(long value) => (ulong)((value << 1) ^ (value >> 63));

        private static string Text(ArraySegment<byte> bytes)
        {
            try
            {
                return StrictUtf8.GetString(bytes.Array!, bytes.Offset, bytes.Count);
            }
            catch (DecoderFallbackException)
            {
                throw LinksteadException.Malformed("a string is not UTF-8");
            }
        }

        /// <summary>.NET Standard 2.0 has no conversion between a float and its bits.</summary>
        [StructLayout(LayoutKind.Explicit)]
        private struct FloatBits
        {
            [FieldOffset(0)] public float Value;
            [FieldOffset(0)] public uint Bits;
        }
    }
}
