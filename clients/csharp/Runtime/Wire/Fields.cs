#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;

namespace Linkstead
{
    /// <summary>The fields of one of the framework's own messages, by number. docs/reference/wire.md lists them.</summary>
    internal sealed class Fields
    {
        public static readonly ArraySegment<byte> NoBytes = new(Array.Empty<byte>());

        private readonly List<(int Field, ulong Number, ArraySegment<byte> Bytes)> _fields = new();

        /// <summary>Decodes a protobuf message.</summary>
        public static Fields Read(ArraySegment<byte> body)
        {
            var (fields, reader) = (new Fields(), new ProtoReader(body));
            while (reader.Next())
            {
                if (reader.WireType == WireType.Varint) fields.Add(reader.Field, reader.Varint());
                else if (reader.WireType == WireType.Fixed64) fields.Add(reader.Field, reader.Fixed(8));
                else if (reader.WireType == WireType.Bytes) fields.Add(reader.Field, reader.Delimited());
                else reader.Skip();
            }
            return fields;
        }

        /// <summary>Starts a protobuf message whose first fields are these varints, numbered from 1.</summary>
        public static ProtoWriter Write(params ulong[] numbers)
        {
            var writer = new ProtoWriter();
            for (var i = 0; i < numbers.Length; i++) writer.Write(i + 1, Codecs.Uint64, numbers[i]);
            return writer;
        }

        public void Add(int field, ulong number) => _fields.Add((field, number, NoBytes));

        public void Add(int field, ArraySegment<byte> bytes) => _fields.Add((field, 0, bytes));

        public ulong Number(int field) => Last(field).Number;

        public bool Flag(int field) => Number(field) != 0;

        public ArraySegment<byte> Bytes(int field) => Last(field).Bytes;

        public string Text(int field) => Encoding.UTF8.GetString(Bytes(field).Copy());

        public IEnumerable<Fields> Messages(int field) => _fields.Where(it => it.Field == field).Select(it => Read(it.Bytes));

        private (int Field, ulong Number, ArraySegment<byte> Bytes) Last(int field)
        {
            for (var i = _fields.Count - 1; i >= 0; i--)
            {
                if (_fields[i].Field == field) return _fields[i];
            }
            return (field, 0, NoBytes);
        }
    }
}
