#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Linkstead
{
    /// <summary>A resumable session, which outlasts its connections: its secrets and its reliable pushes.</summary>
    internal sealed class Session
    {
        public const int SecretBytes = 32;
        private const int SecretsMax = 8;
        private const double SyncDelayMs = 1000;
        private const double SyncTimeoutMs = 5000;

        /// <summary>After this many pushes the acknowledgement is immediate, so that a burst fits the provider's queue.</summary>
        private const ulong UnacknowledgedMax = 32;

        // Early pushes beyond these limits are dropped, and arrive again in the replay.
        private const int EarlyMax = 1024;
        private const int EarlyBytesMax = 1024 * 1024;

        private readonly LinksteadClient _client;

        /// <summary>Every secret that may be current, newest first.</summary>
        private readonly List<byte[]> _secrets = new();
        private readonly Dictionary<ulong, (long Type, byte[] Body)> _early = new();
        private int _earlyBytes;
        private ulong _received;
        private ulong _acknowledged;
        private ulong _highest;
        private bool _hasReusedSecret;
        private double _rotateEveryMs;
        private double _rotateAt;
        private double _acknowledgeAt = Clock.Never;
        private double _replayAt = Clock.Never;
        private double _notBefore;

        /// <summary>Counts Syncs and resumes. Each makes the reply to an earlier Sync irrelevant.</summary>
        private int _generation;
        private (Connection? Connection, long Id) _sync;

        public Session(LinksteadClient client, Fields login)
        {
            (_client, Id, Account) = (client, login.Number(1), login.Text(6));
            _secrets.Add(login.Bytes(2).Copy());
        }

        public ulong Id { get; }

        public string Account { get; }

        /// <summary>Encodes one resume attempt. Later attempts also offer its new secret, since its reply may be lost.</summary>
        public byte[] NextResume()
        {
            var writer = new ProtoWriter();
            writer.Write(1, Codecs.Fixed64, Id);
            writer.WriteRepeated(2, Codecs.Bytes, _secrets);
            _hasReusedSecret = _secrets.Count == SecretsMax;
            if (!_hasReusedSecret) _secrets.Insert(0, Entropy.Bytes(SecretBytes));
            writer.Write(3, Codecs.Bytes, _secrets[0]);
            writer.Write(4, Codecs.Uint64, _received);
            // A Sync on the old connection would race with the resume for the secret.
            (_notBefore, _generation) = (Clock.Never, _generation + 1);
            return writer.ToArray();
        }

        /// <summary>Returns whether another attempt may succeed: a reused secret is refused as the next one if it is current.</summary>
        public bool OnRefused()
        {
            var mayRetry = _hasReusedSecret;
            _hasReusedSecret = false;
            KeepNewestSecret();
            return mayRetry;
        }

        public void OnLoggedIn(Fields login)
        {
            _rotateEveryMs = login.Flag(5) ? login.Number(5) / 2.0 : Clock.Never;
            _rotateAt = _secrets.Count == SecretsMax ? 0 : Clock.Now + _rotateEveryMs;
            (_acknowledgeAt, _replayAt, _notBefore) = (Clock.Never, Clock.Never, 0);
            KeepNewestSecret();
        }

        /// <summary>Makes a failed attempt's secret current on the old connection, which voids the attempt if it is only delayed.</summary>
        public void OnMoveFailed() => (_rotateAt, _notBefore) = (0, 0);

        /// <summary>Returns false for an ordinary push.</summary>
        public bool Receive(long type, ArraySegment<byte> body)
        {
            if (type == TypeIds.Reliable) Buffer(Fields.Read(body));
            else if (type == TypeIds.Resync) SkipTo(Fields.Read(body).Number(1));
            else return false;
            while (_early.TryGetValue(_received + 1, out var push))
            {
                Remove(++_received);
                _replayAt = Clock.Never;
                _client.Deliver(push.Type, new ArraySegment<byte>(push.Body));
            }
            return true;
        }

        /// <summary>Sends a Sync if an acknowledgement, a replay or a new secret is due.</summary>
        public void Poll(Connection connection)
        {
            var (now, received) = (Clock.Now, _received);
            var delayMs = received - _acknowledged >= UnacknowledgedMax ? 0 : SyncDelayMs;
            _acknowledgeAt = received > _acknowledged ? Math.Min(_acknowledgeAt, now + delayMs) : Clock.Never;
            _replayAt = _highest > received ? Math.Min(_replayAt, now + SyncDelayMs) : Clock.Never;
            var (replays, rotates) = (_replayAt <= now, _rotateAt <= now);
            if (now < _notBefore || !(replays || rotates || _acknowledgeAt <= now)) return;
            if (rotates && _secrets.Count == 1) _secrets.Insert(0, Entropy.Bytes(SecretBytes));
            if (replays) _replayAt = Clock.Never;
            (_acknowledgeAt, _notBefore) = (Clock.Never, now + SyncTimeoutMs);
            var sync = Fields.Write(received, replays ? 1UL : 0);
            if (rotates) sync.Write(3, Codecs.Bytes, _secrets[0]);
            var generation = ++_generation;
            _sync.Connection?.Abandon(_sync.Id);
            _sync = (connection, connection.Request(TypeIds.Sync, sync.ToArray(), Clock.Never, (_, error) =>
            {
                if (generation != _generation) return;
                _notBefore = error == null ? 0 : Clock.Now + SyncDelayMs;
                if (error != null) return;
                _acknowledged = received;
                if (!rotates) return;
                KeepNewestSecret();
                _rotateAt = now + _rotateEveryMs;
            }));
        }

        private void KeepNewestSecret() => _secrets.RemoveRange(1, _secrets.Count - 1);

        private void Buffer(Fields push)
        {
            var (number, body) = (push.Number(1), push.Bytes(3));
            _highest = Math.Max(_highest, number);
            var fits = _early.Count < EarlyMax && _earlyBytes + body.Count <= EarlyBytesMax;
            if (number <= _received || _early.ContainsKey(number) || !(fits || number == _received + 1)) return;
            _early.Add(number, ((long)push.Number(2), body.Copy()));
            _earlyBytes += body.Count;
        }

        private void Remove(ulong number)
        {
            _earlyBytes -= _early[number].Body.Length;
            _early.Remove(number);
        }

        private void SkipTo(ulong dropped)
        {
            if (dropped <= _received) return;
            _received = dropped;
            _early.Keys.Where(number => number <= dropped).ToList().ForEach(Remove);
            _client.OnResync();
        }
    }
}
