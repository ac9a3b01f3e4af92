#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Linkstead
{
    /// <summary>Applies state deltas to the retained baselines. docs/reference/wire.md has the format.</summary>
    internal sealed class StateDecoder<TEntity> where TEntity : class, IMessage
    {
        private const ulong BaselineAgeMax = 64;
        private const int EntityBytesMax = 4096;
        private const int EntitiesMax = 4096;

        private readonly Codec<TEntity> _codec;
        private readonly Dictionary<ulong, Dictionary<uint, Entity>> _baselines = new();
        private ulong _epoch;

        public StateDecoder(Codec<TEntity> codec) => _codec = codec;

        /// <summary>Returns the entities, or null if the baseline is missing or the delta is malformed.</summary>
        /// <exception cref="LinksteadException">An entity is not the game's message.</exception>
        public Dictionary<uint, TEntity>? Decode(ulong epoch, ulong tick, ulong age, ArraySegment<byte> delta)
        {
            if (epoch != _epoch) _baselines.Clear();
            _epoch = epoch;
            Dictionary<uint, Entity>? baseline = null;
            if (age != 0 && !_baselines.TryGetValue(tick - age, out baseline)) return null;
            var entities = baseline == null ? new() : new Dictionary<uint, Entity>(baseline);
            if (!TryApply(entities, new ProtoReader(delta))) return null;
            // The server's baseline only moves forwards.
            var retained = age is > 0 and < BaselineAgeMax ? age : BaselineAgeMax;
            foreach (var old in _baselines.Keys.Where(old => tick - old > retained).ToList()) _baselines.Remove(old);
            _baselines[tick] = entities;
            return entities.ToDictionary(it => it.Key, it => it.Value.Decoded ??= _codec.Decode(it.Value.Bytes));
        }

        private static bool TryApply(Dictionary<uint, Entity> entities, ProtoReader delta)
        {
            try
            {
                for (ulong id = 0; delta.Remaining > 0; id++)
                {
                    var head = delta.Varint();
                    if ((id += head >> 2) > uint.MaxValue) return false;
                    if (!entities.TryGetValue((uint)id, out var old) && (head & 3) != 1) return false;
                    var bytes = (head & 3) switch
                    {
                        0 => null,
                        1 => delta.Delimited().Copy(),
                        2 => Masked(old!.Bytes, delta),
                        _ => Spliced(old!.Bytes, delta),
                    };
                    if (bytes == null) entities.Remove((uint)id);
                    else entities[(uint)id] = new Entity(bytes);
                    // Additions may precede removals.
                    if (bytes?.Length > EntityBytesMax || entities.Count > 2 * EntitiesMax) return false;
                }
                return entities.Count <= EntitiesMax;
            }
            catch (LinksteadException)
            {
                return false;
            }
        }

        private static byte[] Masked(byte[] old, ProtoReader delta)
        {
            var (mask, bytes) = (delta.Take((ulong)(old.Length + 7) / 8), (byte[])old.Clone());
            for (var i = 0; i < bytes.Length; i++)
            {
                if (((mask.Array![mask.Offset + (i >> 3)] >> (i & 7)) & 1) != 0) bytes[i] = delta.Byte();
            }
            return bytes;
        }

        private static byte[] Spliced(byte[] old, ProtoReader delta)
        {
            var (prefix, suffix, middle) = (delta.Varint(), delta.Varint(), delta.Delimited());
            if (prefix > (ulong)old.Length || suffix > (ulong)old.Length - prefix) throw LinksteadException.Malformed("a splice overlaps");
            var bytes = new byte[(int)prefix + middle.Count + (int)suffix];
            Buffer.BlockCopy(old, 0, bytes, 0, (int)prefix);
            Buffer.BlockCopy(middle.Array!, middle.Offset, bytes, (int)prefix, middle.Count);
            Buffer.BlockCopy(old, old.Length - (int)suffix, bytes, (int)prefix + middle.Count, (int)suffix);
            return bytes;
        }

        private sealed class Entity
        {
            public Entity(byte[] bytes) => Bytes = bytes;

            public byte[] Bytes { get; }

            public TEntity? Decoded { get; set; }
        }
    }
}
