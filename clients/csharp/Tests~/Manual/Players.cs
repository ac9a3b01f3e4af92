// Logs two guests in, and runs the C# blocks of one page of the manual. clients/js/release/blocks.test.js writes the other part.

using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Linkstead;
using Linkstead.Generated;

static partial class Players
{
    static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    // Completes once the blocks have printed each promised line.
    static readonly TaskCompletionSource<bool> printed = new();

    static int Main(string[] args)
    {
        var options = new ClientOptions { Gateways = { args[0] }, Credential = LoginCredential.Guest, Storage = LoginStorage.InMemory() };
        using var client = new MyGameClient(options);
        using var other = new MyGameClient(options);
        using var output = new StringWriter();
        Console.SetOut(output);

        var page = PlayAsync(client, other);
        var missing = Promised;
        for (var clock = Stopwatch.StartNew(); !page.IsCompleted && clock.Elapsed < Patience; Thread.Sleep(5))
        {
            client.Poll();
            other.Poll();
            missing = Promised.Except(output.ToString().Split('\n')).ToArray();
            if (missing.Length == 0) printed.TrySetResult(true);
        }

        if (page.Status == TaskStatus.RanToCompletion) return 0;
        Console.Error.WriteLine($"{output}{page.Exception}\nnever printed: {string.Join("; ", missing)}");
        return 1;
    }

    static async Task PlayAsync(MyGameClient client, MyGameClient other)
    {
        await Task.WhenAll(client.ConnectAsync(), other.ConnectAsync());
        await RunAsync(client, other);
    }
}
