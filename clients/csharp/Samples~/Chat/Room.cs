using System;
using System.Threading.Tasks;
using Linkstead;
using Linkstead.Generated;

namespace Samples
{
    /// <summary>The membership in one room, which must be renewed after a new session or a new provider.</summary>
    internal sealed class Room
    {
        private readonly LinksteadClient _client;
        private readonly string _name;

        public Room(LinksteadClient client, string name)
        {
            (_client, _name) = (client, name);
            client.StateChanged += change => IsEntered &= change.State != ClientState.Open || change.Resumed;
            client.Reported += report => IsEntered &= report.Code != ErrorCode.ProviderBroken;
        }

        public bool IsEntered { get; private set; }

        /// <summary>A text that the server has not executed, to be said again.</summary>
        public string? Unsent { get; private set; }

        public DateTime RetryAt { get; private set; }

        public async Task EnterAsync()
        {
            try
            {
                await _client.RequestAsync(Tavern.Login, new Login());
                await _client.RequestAsync(Rooms.Enter, new Enter { Room = _name });
                IsEntered = true;
                Console.WriteLine("ready");
            }
            catch (LinksteadException error) when (error.Retry != Retry.Never)
            {
                RetryAt = DateTime.UtcNow + error.RetryAfter;
            }
        }

        public async Task SayAsync(string text)
        {
            Unsent = null;
            try
            {
                await _client.RequestAsync(Rooms.Say, new Say { Room = _name, Text = text });
                Console.WriteLine($"sent {text}");
            }
            catch (LinksteadException error) when (error.Is(Rooms.Errors.NotInRoom))
            {
                (Unsent, IsEntered) = (text, false);
            }
            catch (LinksteadException error) when (error.Retry is Retry.Now or Retry.After)
            {
                (Unsent, RetryAt) = (text, DateTime.UtcNow + error.RetryAfter);
            }
            catch (LinksteadException error)
            {
                Console.Error.WriteLine(error.Message);
            }
        }
    }
}
