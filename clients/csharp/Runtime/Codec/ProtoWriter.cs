#nullable enable

using System;
using System.Collections.Generic;

namespace Linkstead
{
    /// <summary>Writes the fields of a protobuf message. Generated code calls it.</summary>
    public sealed class ProtoWriter
    {
        private byte[] _buffer = new byte[64];
        private int _length;
        private int _depth;

        internal ProtoWriter() { }

        /// <summary>Writes a field unless it has the default value.</summary>
        public void Write<T>(int field, Codec<T> codec, T value)
        {
            if (!codec.IsDefault(value)) WritePresent(field, codec, value);
        }

        /// <summary>Writes a field, even with the default value.</summary>
        public void WritePresent<T>(int field, Codec<T> codec, T value)
        {
            if (value == null) throw Invalid($"field {field} has a null element");
            Key(field, codec.WireType);
            codec.Write(this, value);
        }

        /// <summary>Writes each value as a field.</summary>
        public void WriteRepeated<T>(int field, Codec<T> codec, List<T> values)
        {
            foreach (var value in values) WritePresent(field, codec, value);
        }

        /// <summary>Writes all numbers as one field.</summary>
        public void WritePacked<T>(int field, Codec<T> codec, List<T> values)
        {
            if (values.Count == 0) return;
            Key(field, WireType.Bytes);
            var start = _length;
            foreach (var value in values) codec.Write(this, value);
            InsertLength(start);
        }

        /// <summary>Writes each entry as a field.</summary>
        public void WriteMap<TKey, TValue>(int field, Codec<TKey> keys, Codec<TValue> values, Dictionary<TKey, TValue> map)
            where TKey : notnull
        {
            foreach (var entry in map)
            {
                Key(field, WireType.Bytes);
                var start = _length;
                Write(1, keys, entry.Key);
                Write(2, values, entry.Value);
                InsertLength(start);
            }
        }

        internal static LinksteadException Invalid(string cause) => new(ErrorKind.BadMessage, $"failed to encode a message: {cause}");

        internal void Nested(IMessage message)
        {
            if (++_depth > Codecs.DepthMax) throw Invalid($"it has more than {Codecs.DepthMax} levels, or contains itself");
            var start = _length;
            message.WriteTo(this);
            InsertLength(start);
            _depth--;
        }

        internal void Byte(int value)
        {
            Reserve(1);
            _buffer[_length++] = (byte)value;
        }

        internal void Varint(ulong value)
        {
            for (; value > 0x7f; value >>= 7) Byte((int)(value & 0x7f) | 0x80);
            Byte((int)value);
        }

        internal void Fixed(ulong value, int size)
        {
            for (var i = 0; i < size; i++) Byte((byte)(value >> (8 * i)));
        }

        internal void Raw(byte[] bytes)
        {
            Reserve(bytes.Length);
            Buffer.BlockCopy(bytes, 0, _buffer, _length, bytes.Length);
            _length += bytes.Length;
        }

        internal void Delimited(byte[] bytes)
        {
            Varint((ulong)bytes.Length);
            Raw(bytes);
        }

        internal byte[] ToArray() => new ArraySegment<byte>(_buffer, 0, _length).Copy();

        private void Key(int field, WireType type) => Varint(((ulong)field << 3) | (uint)type);

        private void Reserve(int count)
        {
            if (count > _buffer.Length - _length) Array.Resize(ref _buffer, Math.Max(_length + count, _buffer.Length * 2));
        }

        /// <summary>Puts a length before the bytes written since <paramref name="start"/>.</summary>
        private void InsertLength(int start)
        {
            var (count, size) = (_length - start, 1);
            for (var rest = count >> 7; rest > 0; rest >>= 7) size++;
            Reserve(size);
            Buffer.BlockCopy(_buffer, start, _buffer, start + size, count);
            _length = start;
            Varint((ulong)count);
            _length += count;
        }
    }
}
