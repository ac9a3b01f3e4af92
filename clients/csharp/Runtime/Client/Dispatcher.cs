#nullable enable

using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Threading.Tasks;

namespace Linkstead
{
    /// <summary>Defers the game's callbacks and completions, so that they never run in the middle of a state change.</summary>
    internal sealed class Dispatcher
    {
        /// <summary>Callbacks may post further ones; the limit keeps a retry loop from blocking the frame.</summary>
        private const int RoundsMax = 16;

        private readonly Queue<Action> _ready = new();
        private readonly List<(double At, Action Work)> _timers = new();

        public event Action<LinksteadException>? Faulted;

        public bool IsRunning { get; private set; }

        /// <summary>Lifts the limit of a run, since the game may no longer poll.</summary>
        public bool IsClosed { get; set; }

        public void Post(Action work) => _ready.Enqueue(work);

        public void PostAfter(double delayMs, Action work) => _timers.Add((Clock.Now + delayMs, work));

        public void Complete<T>(TaskCompletionSource<T> task, T value) => Post(() => task.TrySetResult(value));

        public void Fail<T>(TaskCompletionSource<T> task, Exception error) => Post(() => task.TrySetException(error));

        /// <summary>Calls each handler of an event, even if an earlier one throws.</summary>
        public void Raise<T>(Action<T>? handlers, T value)
        {
            foreach (var handler in Each(handlers)) Post(() => ((Action<T>)handler)(value));
        }

        /// <summary>Calls each handler now, even if an earlier one throws.</summary>
        public void GuardEach(Action? handlers)
        {
            foreach (var handler in Each(handlers)) Guard((Action)handler);
        }

        /// <summary>Posts the timers that are due at <paramref name="time"/>.</summary>
        public void Expire(double time)
        {
            for (var i = 0; i < _timers.Count; i++)
            {
                if (_timers[i].At > time) continue;
                Post(_timers[i].Work);
                _timers.RemoveAt(i--);
            }
        }

        public void Run()
        {
            if (IsRunning) return;
            IsRunning = true;
            for (var round = 0; _ready.Count > 0 && (round < RoundsMax || IsClosed); round++)
            {
                for (var left = _ready.Count; left > 0; left--) Guard(_ready.Dequeue());
            }
            IsRunning = false;
        }

        /// <summary>Runs a callback, and reports its exception instead of throwing it into the game loop.</summary>
        public void Guard(Action work)
        {
            try
            {
                work();
            }
            catch (Exception error)
            {
                Report(error as LinksteadException ?? new(ErrorKind.Handler, $"a handler failed: {error.Message}", cause: error));
            }
        }

        private static Delegate[] Each(Delegate? handlers) => handlers?.GetInvocationList() ?? Array.Empty<Delegate>();

        private void Report(LinksteadException error)
        {
            foreach (var handler in Each(Faulted ?? (fault => Console.Error.WriteLine(fault))))
            {
                try
                {
                    ((Action<LinksteadException>)handler)(error);
                }
                catch (Exception nested)
                {
                    Trace.TraceError("the Faulted handler failed: {0}", nested);
                }
            }
        }
    }
}
