using System;
using System.Threading.Tasks;
using Linkstead;
using Linkstead.Generated;

namespace Tests
{
    /// <summary>Runs the guide's example of packets in a match of the conformance game. The argument is its gateway.</summary>
    internal static class Program
    {
        private static void Main(string[] args)
        {
            var loop = new GameLoop();
            var client = new ConformanceClient(new ClientOptions { Gateways = { args[0] }, Account = "ann" });
            loop.Run(PlayAsync(client), client.Poll);
            client.CloseAsync().Wait();
            Libc.Exit(0);
        }

        private static async Task PlayAsync(ConformanceClient client)
        {
            await client.ConnectAsync();
            var matchId = await StartMatchAsync(client);

            var firstLine = new TaskCompletionSource<string>();
            await PacketExample.RunAsync(client, matchId, line => firstLine.TrySetResult(line));
            Console.WriteLine(await firstLine.Task);
        }

        /// <summary>A cluster that has just started may not have a healthy host yet.</summary>
        private static async Task<ulong> StartMatchAsync(ConformanceClient client)
        {
            while (true)
            {
                try
                {
                    return (await client.RequestAsync(Probe.Start, new Note { Text = "guide", Number = 2 })).Number;
                }
                catch (LinksteadException error) when (error.Is(MatchRefusal.NoCapacity))
                {
                    await Task.Delay(100);
                }
            }
        }
    }
}
