#nullable enable

using System;
using System.Collections.Generic;

namespace Linkstead
{
    /// <summary>Reads the fields of a protobuf message. Generated code calls it.</summary>
    public sealed class ProtoReader
    {
        private readonly byte[] _bytes;
        private int _position;
        private int _end;
        private int _depth;

        internal ProtoReader(ArraySegment<byte> bytes) => (_bytes, _position, _end) = (bytes.Array!, bytes.Offset, bytes.Offset + bytes.Count);

        /// <summary>The number of the current field.</summary>
        public int Field { get; private set; }

        internal WireType WireType { get; private set; }

        internal int Remaining => _end - _position;

        /// <summary>Reads the current field's value.</summary>
        public T Read<T>(Codec<T> codec)
        {
            Expect(codec.WireType);
            return codec.Read(this);
        }

        /// <summary>Merges the current field into a message.</summary>
        public void Merge(IMessage message)
        {
            Expect(WireType.Bytes);
            Nested(message);
        }

        /// <summary>Appends the current field's values, packed or not.</summary>
        public void ReadRepeated<T>(Codec<T> codec, List<T> values)
        {
            if (WireType != WireType.Bytes || codec.WireType == WireType.Bytes)
            {
                values.Add(Read(codec));
                return;
            }
            var outerEnd = Limit();
            while (Remaining > 0) values.Add(codec.Read(this));
            _end = outerEnd;
        }

        /// <summary>Adds the current field's entry to a map.</summary>
        public void ReadMap<TKey, TValue>(Codec<TKey> keys, Codec<TValue> values, Dictionary<TKey, TValue> map)
            where TKey : notnull
        {
            Expect(WireType.Bytes);
            var (outerEnd, key, value) = (Limit(), keys.Create(), values.Create());
            while (Next())
            {
                if (Field == 1) key = Read(keys);
                else if (Field != 2) Skip();
                else if (value is IMessage message) Merge(message);
                else value = Read(values);
            }
            _end = outerEnd;
            map[key] = value;
        }

        /// <summary>Skips the current field.</summary>
        public void Skip()
        {
            switch (WireType)
            {
                case WireType.Varint: Varint(); break;
                case WireType.Fixed64: Take(8); break;
                case WireType.Fixed32: Take(4); break;
                case WireType.Bytes: Delimited(); break;
                case WireType.StartGroup: SkipGroup(Field); break;
                default: throw LinksteadException.Malformed($"field {Field} has the wire type {(int)WireType}");
            }
        }

        internal bool Next()
        {
            if (Remaining == 0) return false;
            var key = Varint();
            if (key is < 8 or > uint.MaxValue) throw LinksteadException.Malformed("a field number is out of range");
            (Field, WireType) = ((int)(key >> 3), (WireType)(key & 7));
            return true;
        }

        internal T MergeAll<T>(T message) where T : class, IMessage
        {
            while (Next()) message.MergeField(this);
            return message;
        }

        internal T Nested<T>(T message) where T : class, IMessage
        {
            Descend();
            var outerEnd = Limit();
            MergeAll(message);
            _end = outerEnd;
            _depth--;
            return message;
        }

        internal byte Byte() => Remaining > 0 ? _bytes[_position++] : throw Truncated();

        internal ArraySegment<byte> Take(ulong count)
        {
            if (count > (ulong)Remaining) throw Truncated();
            _position += (int)count;
            return new ArraySegment<byte>(_bytes, _position - (int)count, (int)count);
        }

        internal ArraySegment<byte> Delimited() => Take(Varint());

        internal ulong Varint()
        {
            ulong value = 0;
            for (var shift = 0; ; shift += 7)
            {
                var next = Byte();
                if (shift == 63 && next > 1) throw LinksteadException.Malformed("a number has more than 64 bits");
                value |= (ulong)(next & 0x7f) << shift;
                if (next < 0x80) return value;
            }
        }

        internal ulong Fixed(int size)
        {
            ulong value = 0;
            for (var i = 0; i < size; i++) value |= (ulong)Byte() << (8 * i);
            return value;
        }

        private static LinksteadException Truncated() => LinksteadException.Malformed("it is truncated");

        private void Expect(WireType type)
        {
            if (WireType != type) throw LinksteadException.Malformed($"field {Field} has another type; regenerate the game's types");
        }

        private void Descend()
        {
            if (++_depth > Codecs.DepthMax) throw LinksteadException.Malformed($"it has more than {Codecs.DepthMax} levels");
        }

        /// <summary>Restricts reading to the next delimited value, and returns the previous end.</summary>
        private int Limit()
        {
            var (inner, outerEnd) = (Delimited(), _end);
            (_position, _end) = (inner.Offset, inner.Offset + inner.Count);
            return outerEnd;
        }

        private void SkipGroup(int field)
        {
            Descend();
            while (true)
            {
                if (!Next()) throw Truncated();
                if (WireType == WireType.EndGroup && Field == field) break;
                Skip();
            }
            _depth--;
        }
    }
}
