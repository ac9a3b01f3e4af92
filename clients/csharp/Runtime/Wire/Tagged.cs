#nullable enable

using System;

namespace Linkstead
{
    /// <summary>Zeze's varints and tagged fields, which the payload head, Auth and errors use.</summary>
    internal static class Tagged
    {
        private const int DepthMax = 32;

        public static long ReadSigned(ProtoReader reader)
        {
            // A negative number is the complement of a non-negative one, including the length prefix.
            var first = reader.Byte();
            var flip = first < 0x80 ? 0 : 0xff;
            var (lead, more) = (first ^ flip, 0);
            while (more < 7 && (lead & (0x40 >> more)) != 0) more++;
            long value = lead & (0x3f >> more);
            if (more == 7)
            {
                var second = reader.Byte() ^ flip;
                (value, more) = (second & 0x7f, second < 0x80 ? 6 : 7);
            }
            for (; more > 0; more--) value = (value << 8) | (byte)(reader.Byte() ^ flip);
            return flip == 0 ? value : ~value;
        }

        public static void WriteSigned(ProtoWriter writer, long value)
        {
            var (flip, magnitude, more) = (value < 0 ? 0xff : 0, value < 0 ? ~value : value, 0);
            while (more < 8 && magnitude >> (6 + (7 * more)) != 0) more++;
            if (more == 8) magnitude |= long.MinValue;
            var prefix = 0x7f & ~(0x7f >> more);
            writer.Byte((prefix | (more == 8 ? 0 : (int)(magnitude >> (8 * more)))) ^ flip);
            for (more--; more >= 0; more--) writer.Byte((byte)(magnitude >> (8 * more)) ^ flip);
        }

        /// <summary>Encodes fewer than 15 byte strings as the fields from 1.</summary>
        public static byte[] Write(params byte[][] fields)
        {
            var (writer, previous) = (new ProtoWriter(), 0);
            for (var id = 1; id <= fields.Length; id++)
            {
                var bytes = fields[id - 1];
                if (bytes.Length == 0) continue;
                writer.Byte(((id - previous) << 4) | 3);
                var (length, more) = ((long)bytes.Length, 0);
                while (more < 4 && length >> (7 + (7 * more)) != 0) more++;
                writer.Byte((0xff00 >> more) | (int)(length >> (8 * more)));
                for (more--; more >= 0; more--) writer.Byte((int)(length >> (8 * more)));
                writer.Raw(bytes);
                previous = id;
            }
            writer.Byte(0);
            return writer.ToArray();
        }

        public static Fields Read(ArraySegment<byte> body) => Read(new ProtoReader(body), 0);

        public static Fields ReadOrEmpty(ArraySegment<byte> body)
        {
            try
            {
                return Read(body);
            }
            catch (LinksteadException)
            {
                return new Fields();
            }
        }

        private static Fields Read(ProtoReader reader, int depth)
        {
            var (fields, id) = (new Fields(), 0);
            for (var tag = reader.Byte(); tag != 0; tag = reader.Byte())
            {
                id += (int)Count(reader, tag);
                if ((tag & 15) == 0) fields.Add(id, (ulong)ReadSigned(reader));
                else if ((tag & 15) == 3) fields.Add(id, reader.Take(ReadUnsigned(reader)));
                else Skip(reader, tag & 15, depth + 1);
            }
            return fields;
        }

        private static ulong Count(ProtoReader reader, byte tag) => tag >> 4 == 15 ? ReadUnsigned(reader) + 15 : (ulong)(tag >> 4);

        private static ulong ReadUnsigned(ProtoReader reader)
        {
            var (first, more) = (reader.Byte(), 0);
            while (more < 4 && (first & (0x80 >> more)) != 0) more++;
            var value = more == 4 ? 0 : (ulong)(first & (0x7f >> more));
            for (; more > 0; more--) value = (value << 8) | reader.Byte();
            return value;
        }

        private static void Skip(ProtoReader reader, int kind, int depth)
        {
            if (depth > DepthMax) throw LinksteadException.Malformed($"it has more than {DepthMax} levels");
            switch (kind)
            {
                case 0: ReadSigned(reader); break;
                case 1: reader.Take(4); break;
                case 2 or 8: reader.Take(8); break;
                case 10: reader.Take(12); break;
                case 12: reader.Take(16); break;
                case 3: reader.Take(ReadUnsigned(reader)); break;
                case 4:
                    var list = reader.Byte();
                    for (var left = Count(reader, list); left > 0; left--) Skip(reader, list & 15, depth + 1);
                    break;
                case 5:
                    var map = reader.Byte();
                    for (var left = ReadUnsigned(reader); left > 0; left--)
                    {
                        Skip(reader, map >> 4, depth + 1);
                        Skip(reader, map & 15, depth + 1);
                    }
                    break;
                case 6 or 7:
                    if (kind == 7) ReadSigned(reader);
                    Read(reader, depth);
                    break;
                case 9 or 11:
                    for (var left = kind == 9 ? 2 : 3; left > 0; left--) ReadSigned(reader);
                    break;
                default: throw LinksteadException.Malformed($"a field has the unknown kind {kind}");
            }
        }
    }
}
