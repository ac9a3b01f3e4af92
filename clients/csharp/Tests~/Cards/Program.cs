using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using Linkstead;
using Linkstead.Generated;
using Duel = Linkstead.Match<Linkstead.Generated.PlayCard, Linkstead.Empty, Linkstead.Generated.DuelState, Linkstead.Generated.DuelSummary>;

namespace Tests
{
    /// <summary>
    /// Two guests load the game's data, buy cards and play a turn-based duel, through a pause and a resume.
    /// The argument is the address of a gateway of the cards example. With a second one, OpenSSL must stay unloaded.
    /// </summary>
    internal static class Program
    {
        private static readonly List<LinksteadClient> Clients = new();
        private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

        private static void Main(string[] args)
        {
            new GameLoop().Run(PlayAsync(args[0]), () => Clients.ForEach(client => client.Poll()));
            Clients.ForEach(client => client.CloseAsync().Wait());
            if (args.Length > 1)
            {
                Require(!HasOpenSsl(), "the SDK does not load OpenSSL");
                RandomNumberGenerator.Create().GetBytes(new byte[1]);
                Require(HasOpenSsl(), "the runtime's generator loads OpenSSL, and this check sees it");
            }
            Libc.Exit(0);
        }

        private static async Task PlayAsync(string gateway)
        {
            var duels = await Task.WhenAll(JoinAsync(gateway), JoinAsync(gateway));
            for (var move = 0; move < 6; move++)
            {
                foreach (var duel in duels) await AwaitMoveAsync(duel, move);
                var player = duels.Single(duel => duel.Seat == StateOf(duel).Turn);
                var input = player.SendInputAsync(new PlayCard { Name = StateOf(player).Sides[(int)player.Seat!].Hand[0].Name });
                if (move == 2) await PauseAsync(Clients[0]);
                if (move == 4) await ResumeAsync(Clients[Array.IndexOf(duels, player)]);
                Require((await input).Code == 0, $"move {move} is accepted");
            }
            var results = await Task.WhenAll(duels.Select(duel => duel.Ended));
            Require(results.All(result => result.Summary != null && result.Summary.Winner == results[0].Summary!.Winner), "both players get one result");
        }

        private static async Task<Duel> JoinAsync(string gateway)
        {
            var client = new LinksteadClient(new ClientOptions { Gateways = { gateway }, Credential = LoginCredential.Guest, Storage = LoginStorage.InMemory() });
            client.Faulted += error => Environment.FailFast(error.ToString());
            Clients.Add(client);
            await client.ConnectAsync();
            Require((await LoadCardNamesAsync(client)).Contains("Ember"), "the data has a known card");
            var deck = await BuyDeckAsync(client);
            await client.RequestOnceAsync(Duels.Enqueue, new EnterQueue { Queue = "live", Deck = deck });
            return await client.JoinMatchWithTicketAsync(Matches.Duel, await client.GetMatchTicketAsync(Matches.Duel));
        }

        /// <summary>The fields of a data table have large tags.</summary>
        private static async Task<List<string>> LoadCardNamesAsync(LinksteadClient client)
        {
            using var current = client.Subscribe(GameData.Current, new Empty());
            var version = await current.ReadyAsync();
            var names = new List<string>();
            for (var page = 0u; page < version.Pages; page++)
            {
                var rows = await client.RequestAsync(GameData.Fetch, new DataFetch { Hash = version.Hash, Page = page });
                names.AddRange(rows.Cards.Select(card => card.Name));
            }
            return names;
        }

        private static async Task<Deck> BuyDeckAsync(LinksteadClient client)
        {
            var inbox = await client.RequestAsync(Mail.Inbox.Request, new KitPaging());
            await client.RequestAsync(Mail.Claim, new KitLetterId { Id = inbox.Letters[0].Id });
            var purchase = await client.NumberAsync(Cards.OpenPack, new OpenPack());
            var pack = await client.RequestNumberedAsync(purchase);
            await client.RequestNumberedAsync(purchase);
            var collection = await client.RequestAsync(Cards.Collection.Request, new Empty());
            Require(collection.Cards.Sum(card => card.Count) == 3, "a purchase that is sent twice runs once");
            var deck = new Deck();
            deck.Names.AddRange(pack.Names);
            return deck;
        }

        /// <summary>Blocks the game for longer than a request's timeout.</summary>
        private static async Task PauseAsync(LinksteadClient client)
        {
            var changes = 0;
            client.StateChanged += _ => changes++;
            var collection = client.RequestAsync(Cards.Collection.Request, new Empty(), RequestTimeout);
            Thread.Sleep(RequestTimeout + TimeSpan.FromSeconds(1));
            await collection;
            await client.RequestAsync(Cards.Collection.Request, new Empty());
            Require(changes == 0, "a pause keeps the connection");
        }

        private static async Task ResumeAsync(LinksteadClient client)
        {
            var opened = new TaskCompletionSource<bool>();
            client.StateChanged += change => _ = change.State == ClientState.Open && opened.TrySetResult(change.Resumed);
            client.Reconnect();
            Require(await opened.Task, "the session is resumed");
        }

        private static async Task AwaitMoveAsync(Duel duel, int move)
        {
            while (duel.State == null || StateOf(duel).Sides.Sum(side => side.Played.Count) < move) await Task.Yield();
        }

        private static DuelState StateOf(Duel duel) => duel.State!.Entities.Values.Single();

        private static bool HasOpenSsl() => File.ReadAllText("/proc/self/maps").Contains("/libssl.");

        private static void Require(bool condition, string expectation)
        {
            if (!condition) throw new InvalidOperationException($"failed to confirm that {expectation}");
        }
    }
}
