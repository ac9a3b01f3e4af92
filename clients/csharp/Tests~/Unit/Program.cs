using System;
using System.IO;
using System.Linq;
using System.Reflection;
using System.Threading.Tasks;
using Linkstead;

namespace Tests
{
    /// <summary>Runs every public static method of the test classes. The argument is the path of the wire vectors.</summary>
    internal static class Program
    {
        private static string[] _vectors = Array.Empty<string>();

        public static string[][] Vectors(string kind)
        {
            var rows = _vectors.Select(line => line.Split(' ')).Where(words => words[0] == kind).ToArray();
            Equal(true, rows.Length > 0);
            return rows;
        }

        public static void Equal<T>(T expected, T actual)
        {
            if (!Equals(expected, actual)) throw new InvalidOperationException($"expected {expected}, got {actual}");
        }

        public static LinksteadException ErrorOf(Task task) =>
            task.Exception?.InnerException as LinksteadException ?? throw new InvalidOperationException($"the task is {task.Status}");

        private static void Main(string[] args)
        {
            _vectors = File.ReadAllLines(args[0]);
            var classes = new[]
            {
                typeof(ClientTests), typeof(MatchTests), typeof(NumberTests), typeof(PacketTests), typeof(PauseTests),
                typeof(PredictionTests), typeof(TransportTests),
            };
            var tests = classes.SelectMany(it => it.GetMethods(BindingFlags.Public | BindingFlags.Static)).ToList();
            var passed = tests.Count(Run);
            Console.WriteLine($"{passed} of {tests.Count} tests passed");
            Libc.Exit(passed == tests.Count ? 0 : 1);
        }

        private static bool Run(MethodInfo test)
        {
            try
            {
                test.Invoke(null, null);
                return true;
            }
            catch (TargetInvocationException error)
            {
                Console.WriteLine($"FAILED {test.Name}: {error.InnerException}");
                return false;
            }
        }
    }
}
