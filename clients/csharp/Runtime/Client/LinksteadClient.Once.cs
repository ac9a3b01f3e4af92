#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Linkstead
{
    // Requests of `once` handlers, which are resent with the same id.
    public partial class LinksteadClient
    {
        private const int IdField = 19_999;

        private readonly Dictionary<int, RequestIds> _requestIds = new();

        /// <summary>
        /// Sends a request of a <c>once</c> handler; leave its id field 0. After a lost reply, a lost connection or a temporary
        /// refusal, it is resent for up to three timeouts, and committed at most once. If the error's retry advice is
        /// <see cref="Retry.Unknown"/>, it may have been executed.
        /// </summary>
        public Task<TReply> RequestOnceAsync<TRequest, TReply>(
            Rpc<TRequest, TReply> protocol, TRequest request, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
            where TRequest : class, IMessage where TReply : class, IMessage
        {
            var span = TimeoutOrDefault(timeout);
            return Start<TReply>(
                task => new OnceRequest<TRequest, TReply>(this, protocol, request.Encode(), span, task.Task, Completing(task, protocol.Reply)).Attempt(),
                cancellationToken);
        }

        /// <summary>
        /// Gives a request of a <c>once</c> handler its id, without sending it; leave its id field 0. The first call per login and
        /// module requests a range of ids from the provider.
        /// </summary>
        public Task<NumberedRequest<TReply>> NumberAsync<TRequest, TReply>(
            Rpc<TRequest, TReply> protocol, TRequest request, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
            where TRequest : class, IMessage where TReply : class, IMessage
        {
            var span = TimeoutOrDefault(timeout);
            return Start<NumberedRequest<TReply>>(
                task => Number(protocol, request.Encode(), span, numbered => Dispatcher.Complete(task, numbered), error => task.TrySetException(error)),
                cancellationToken);
        }

        /// <summary>
        /// Sends a numbered request once, from any client of its account. If it has been executed before, the reply is the stored one,
        /// or <see cref="ErrorCode.ResyncRequired"/> if later requests have replaced that.
        /// </summary>
        public Task<TReply> RequestNumberedAsync<TReply>(
            NumberedRequest<TReply> request, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
            where TReply : class, IMessage
        {
            var span = TimeoutOrDefault(timeout);
            return Start<TReply>(task => SendNumbered(request, span, Completing(task, request.Reply)), cancellationToken);
        }

        /// <summary>Returns whether a request of a <c>once</c> handler lacks its id.</summary>
        private static bool IsUnnumbered(byte[] body, int onceTag) => onceTag != 0 && Fields.Read(new(body)).Number(onceTag) == 0;

        /// <summary>Returns whether another request occupies the id's deduplication slot.</summary>
        private static bool IsSuperseded(LinksteadException? error) =>
            error?.Kind == ErrorKind.Refused && error.Code is ErrorCode.ResyncRequired or ErrorCode.IdConflict;

        /// <summary>Takes the module's next id, at once if a range is at hand. A failure is reported in the dispatcher.</summary>
        private void Number<TRequest, TReply>(
            Rpc<TRequest, TReply> protocol, byte[] body, TimeSpan timeout, Action<NumberedRequest<TReply>> succeeded, Action<LinksteadException> failed)
            where TRequest : class, IMessage where TReply : class, IMessage
        {
            LinksteadException NotOnce() => new(ErrorKind.BadMessage, $"failed to number {protocol.Name}: it has no `once` handler; use RequestAsync");
            if (!_requestIds.TryGetValue(protocol.ModuleId, out var ids) || (ids.Waiting == null && ids.Count == 0)) ids = RequestRange(protocol.ModuleId, timeout);
            if (ids.Waiting != null)
            {
                ids.Waiting.Add(error =>
                {
                    if (error == null) Number(protocol, body, timeout, succeeded, failed);
                    else failed(error.Code == ErrorCode.UnknownProtocol ? NotOnce() : error);
                });
                return;
            }
            if (!ids.Protocols.Contains(protocol.ProtocolId))
            {
                Dispatcher.Post(() => failed(NotOnce()));
                return;
            }
            var number = ids.First++;
            ids.Count--;
            var writer = new ProtoWriter();
            writer.Raw(body);
            writer.Write(IdField, Codecs.Uint64, number);
            succeeded(new NumberedRequest<TReply>(protocol, protocol.Reply, Account, number, writer.ToArray()));
        }

        private RequestIds RequestRange(int moduleId, TimeSpan timeout)
        {
            var ids = _requestIds[moduleId] = new RequestIds();
            Request(TypeIds.Of(moduleId, RequestIds.ProtocolId), Array.Empty<byte>(), timeout, (body, error) =>
            {
                error ??= ids.Fill(body);
                if (error != null) ids.Count = 0;
                var waiting = ids.Waiting!;
                ids.Waiting = null;
                waiting.ForEach(resume => resume(error));
            });
            return ids;
        }

        private void SendNumbered<TReply>(NumberedRequest<TReply> request, TimeSpan timeout, Replied replied) where TReply : class, IMessage
        {
            // Ids are unique only within an account, which is not known before the login.
            if (State == ClientState.Open && request.Account != Account)
            {
                var cause = $"failed to send {request.Protocol.Name}: it was numbered for the account {request.Account}; number it again";
                Dispatcher.Post(() => replied(Fields.NoBytes, new(ErrorKind.BadMessage, cause)));
                return;
            }
            Request(request.Protocol.Type, request.Body, timeout, (body, error) =>
            {
                if (IsSuperseded(error)) _requestIds.Remove(request.Protocol.ModuleId);
                replied(body, error);
            });
        }

        /// <summary>The unused ids that a provider has issued for one module, and the module's <c>once</c> protocols.</summary>
        private sealed class RequestIds : IMessage
        {
            public const int ProtocolId = int.MinValue + 1;

            public ulong First { get; set; }
            public ulong Count { get; set; }
            public List<int> Protocols { get; } = new();

            /// <summary>The requests that wait for the range; null once it has arrived.</summary>
            public List<Action<LinksteadException?>>? Waiting { get; set; } = new();

            public void WriteTo(ProtoWriter writer) => throw new NotSupportedException("only a provider issues request ids");

            public void MergeField(ProtoReader reader)
            {
                if (reader.Field == 1) First = reader.Read(Codecs.Uint64);
                else if (reader.Field == 2) Count = reader.Read(Codecs.Uint64);
                else if (reader.Field == 3) reader.ReadRepeated(Codecs.Int32, Protocols);
                else reader.Skip();
            }

            /// <summary>Reads the provider's reply, and returns why it is unusable, or null.</summary>
            public LinksteadException? Fill(ArraySegment<byte> body)
            {
                try
                {
                    new ProtoReader(body).MergeAll(this);
                    return Count == 0 ? LinksteadException.Malformed("the provider issued no request ids") : null;
                }
                catch (LinksteadException error)
                {
                    return error;
                }
            }
        }

        private sealed class OnceRequest<TRequest, TReply> where TRequest : class, IMessage where TReply : class, IMessage
        {
            private const int TimeoutsMax = 3;

            /// <summary>A resend resolves a commit with an unknown outcome. If EXCEPTION repeats, the handler is at fault.</summary>
            private const int ExceptionsMax = 3;

            private readonly LinksteadClient _client;
            private readonly Rpc<TRequest, TReply> _protocol;
            private readonly byte[] _body;
            private readonly TimeSpan _timeout;
            private readonly double _until;
            private readonly Task _task;
            private readonly Replied _done;
            private NumberedRequest<TReply>? _numbered;
            private int _exceptions;

            /// <summary>The error of the last attempt that may have been executed.</summary>
            private LinksteadException? _unknown;

            public OnceRequest(LinksteadClient client, Rpc<TRequest, TReply> protocol, byte[] body, TimeSpan timeout, Task task, Replied done)
            {
                (_client, _protocol, _body, _timeout, _task, _done) = (client, protocol, body, timeout, task, done);
                _until = client.ActiveClock.Now + (TimeoutsMax * timeout.TotalMilliseconds);
            }

            public void Attempt()
            {
                if (_task.IsCompleted) return;
                if (_numbered == null)
                {
                    _client.Number(_protocol, _body, _timeout, OnNumbered, OnFailed);
                    return;
                }
                _client.SendNumbered(_numbered, _timeout, (body, error) =>
                {
                    if (error == null) _done(body, null);
                    else OnFailed(error);
                });
            }

            private void OnNumbered(NumberedRequest<TReply> numbered)
            {
                _numbered = numbered;
                Attempt();
            }

            private void OnFailed(LinksteadException error)
            {
                if (error.Game != null || error.Kind == ErrorKind.BadReply)
                {
                    _done(Fields.NoBytes, error);
                    return;
                }
                // A request that has never been executed may get another id.
                var renumbers = IsSuperseded(error) && _unknown == null;
                if (renumbers) _numbered = null;
                if (error.Retry == Retry.Unknown && _numbered != null) _unknown = error;
                if (error.Code == ErrorCode.Exception) _exceptions++;
                var delayMs = (error.RetryAfter > TimeSpan.Zero ? error.RetryAfter.TotalMilliseconds : 200) * Entropy.Between(1, 1.5);
                var isFinal = (error.Retry == Retry.Never && !renumbers) || _client.State == ClientState.Closed;
                if (isFinal || _client.ActiveClock.Now + delayMs >= _until || _exceptions >= ExceptionsMax) _done(Fields.NoBytes, _unknown ?? error);
                else _client.Dispatcher.PostAfter(delayMs, Attempt);
            }
        }
    }
}
