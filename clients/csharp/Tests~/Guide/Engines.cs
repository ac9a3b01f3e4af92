// Runs the code of docs/guides/csharp.md. The engines' base classes are stand-ins, since neither engine is installed.
using System;
using System.Reflection;
using System.Threading;

namespace Godot
{
    internal class Node
    {
        public virtual void _Ready() { }

        public virtual void _Process(double delta) { }

        public virtual void _ExitTree() { }
    }

    internal static class GD
    {
        public static void Print(string text) => Tests.Engines.Print(text);
    }
}

namespace Tests
{
    internal static class Engines
    {
        private static bool _isDone;

        public static void Print(object text)
        {
            Console.WriteLine(text);
            _isDone = $"{text}".StartsWith("received", StringComparison.Ordinal);
        }

        private static void Main(string[] args)
        {
            LobbyChat.Gateway = args[1];
            UnityEngine.Debug.Logged = Print;
            if (args[0] == "unity") Play(new ChatBehaviour(), null, "Start", "Update", "OnDestroy");
            else if (args[0] == "godot") Play(new ChatNode(), new object[] { 0.016 }, "_Ready", "_Process", "_ExitTree");
            else Program.Main();
            Libc.Exit(0);
        }

        private static void Play(object script, object[]? frame, string start, string update, string end)
        {
            void Call(string name, object[]? args) =>
                script.GetType().GetMethod(name, BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic).Invoke(script, args);
            for (Call(start, null); !_isDone; Thread.Sleep(16)) Call(update, frame);
            Call(end, null);
        }
    }
}
