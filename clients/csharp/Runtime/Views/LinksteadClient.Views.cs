#nullable enable

using System;
using System.Collections.Generic;

namespace Linkstead
{
    // The client's subscriptions to views.
    public partial class LinksteadClient
    {
        /// <summary>The most that a Subscribe adds to its arguments.</summary>
        private const int SubscribeHeadMax = 23;

        private readonly List<ISubscription> _views = new();
        private readonly HashSet<int> _viewModules = new();
        private ulong _lastViewNumber;

        /// <summary>Subscribes to a view at the next poll on an open connection, until the result is disposed.</summary>
        /// <exception cref="LinksteadException">The client is closed, or the arguments are invalid or too large.</exception>
        public Subscription<TValue> Subscribe<TArguments, TValue>(View<TArguments, TValue> view, TArguments arguments)
            where TArguments : class, IMessage where TValue : class, IMessage
        {
            if (State == ClientState.Closed) throw ClosedError();
            var body = arguments.Encode();
            var limit = Options.MaxPayloadBytes - PayloadHeadMax - SubscribeHeadMax;
            if (body.Length > limit) throw new LinksteadException(ErrorKind.TooLarge, $"failed to subscribe with {body.Length} bytes of arguments: the limit is {limit}");
            if (_viewModules.Count == 0)
            {
                StateChanged += _ => PollViews();
                Reported += RestartViews;
            }
            if (_viewModules.Add(view.ModuleId))
            {
                Route(view.ModuleId, ViewProtocol.Update, (subscription, push) => subscription.OnUpdate(push));
                Route(view.ModuleId, ViewProtocol.Ended, (subscription, push) => subscription.OnEnded(push));
            }
            var created = new Subscription<TValue>(this, view, body, view.Request.Reply);
            _views.Add(created);
            return created;
        }

        internal ulong NextViewNumber() => ++_lastViewNumber;

        private void Route(int moduleId, ViewProtocol protocol, Action<ISubscription, Fields> handler) =>
            Subscribe(TypeIds.Of(moduleId, (int)protocol), body =>
            {
                var push = Fields.Read(body);
                var number = push.Number(1);
                if (number != 0 && _views.Find(it => it.Number == number) is { } subscription) handler(subscription, push);
            });

        private void RestartViews(LinksteadException report)
        {
            if (report.Code == ErrorCode.ProviderBroken) _views.ForEach(subscription => subscription.Restart());
        }

        private void PollViews()
        {
            _views.RemoveAll(subscription => subscription.Error != null);
            foreach (var subscription in _views)
            {
                if (State == ClientState.Closed) subscription.End(ClosedError());
                else subscription.Poll();
            }
        }
    }
}
