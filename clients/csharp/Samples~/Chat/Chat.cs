using System;
using System.Collections.Concurrent;
using System.Threading;
using System.Threading.Tasks;
using Linkstead;
using Linkstead.Generated;

namespace Samples
{
    /// <summary>A console client of the tavern example: <c>Chat URL ACCOUNT ROOM</c>. Each line of input is said in the room.</summary>
    internal static class Chat
    {
        private static int Main(string[] args)
        {
            if (args.Length != 3)
            {
                Console.Error.WriteLine("usage: Chat tcp://127.0.0.1:7710 ACCOUNT ROOM");
                return 2;
            }
            using var client = new LinksteadClient(new ClientOptions { Gateways = { args[0] }, Account = args[1] });
            var room = new Room(client, args[2]);
            client.On(Rooms.Said, said => Console.WriteLine($"said {said.From} {said.Text}"));

            var lines = new BlockingCollection<string>(1024);
            new Thread(() => ReadLines(lines)) { IsBackground = true }.Start();
            var work = client.ConnectAsync();
            while (client.State != ClientState.Closed && !work.IsFaulted && !(work.IsCompleted && lines.IsCompleted && room.Unsent == null))
            {
                client.Poll();
                if (work.Status == TaskStatus.RanToCompletion && client.State == ClientState.Open && room.RetryAt <= DateTime.UtcNow)
                {
                    if (!room.IsEntered) work = room.EnterAsync();
                    else if (room.Unsent != null) work = room.SayAsync(room.Unsent);
                    else if (lines.TryTake(out var line)) work = room.SayAsync(line);
                }
                Thread.Sleep(5);
            }
            var error = client.CloseCause ?? work.Exception?.InnerException;
            client.CloseAsync().Wait();
            if (error == null) return 0;
            Console.Error.WriteLine(error.Message);
            return 1;
        }

        private static void ReadLines(BlockingCollection<string> lines)
        {
            while (Console.ReadLine() is { } line) lines.Add(line);
            lines.CompleteAdding();
        }
    }
}
