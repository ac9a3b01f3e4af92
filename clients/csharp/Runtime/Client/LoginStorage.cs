#nullable enable

using System;
using System.IO;

namespace Linkstead
{
    /// <summary>Keeps one short, secret text between runs. It never holds a password.</summary>
    public sealed class LoginStorage
    {
        /// <summary>The callbacks run in a poll, and must not call the client. An exception closes it with <see cref="ErrorKind.NoToken"/>.</summary>
        /// <param name="load">Returns the text that was saved last; null or empty if there is none.</param>
        /// <param name="save">Replaces the text.</param>
        public LoginStorage(Func<string?> load, Action<string> save)
        {
            Load = load ?? throw new ArgumentNullException(nameof(load));
            Save = save ?? throw new ArgumentNullException(nameof(save));
        }

        internal Func<string?> Load { get; }

        internal Action<string> Save { get; }

        /// <summary>Uses a file, which is replaced atomically. Its directory must exist, and should be private to the user.</summary>
        public static LoginStorage InFile(string path) => new(() => Read(path), text => Replace(path, text));

        /// <summary>Uses an item of the page's <c>localStorage</c>, in Unity's WebGL player, where a file may not outlast the page.</summary>
        /// <exception cref="PlatformNotSupportedException">This is another platform, or Unity's editor.</exception>
        public static LoginStorage InBrowser(string key) => Platform.LocalStorage(Codecs.Utf8(key ?? throw new ArgumentNullException(nameof(key))));

        /// <summary>Keeps the login only until the program ends, for a bot or a test.</summary>
        public static LoginStorage InMemory()
        {
            string? saved = null;
            return new(() => saved, text => saved = text);
        }

        /// <summary>File.Exists would report an unreadable file as missing.</summary>
        private static string? Read(string path)
        {
            try
            {
                return File.ReadAllText(path);
            }
            catch (IOException error) when (error is FileNotFoundException or DirectoryNotFoundException)
            {
                return null;
            }
        }

        private static void Replace(string path, string text)
        {
            var temporary = path + ".new";
            using (var file = File.Create(temporary))
            {
                var bytes = Codecs.Utf8(text);
                file.Write(bytes, 0, bytes.Length);
                file.Flush(true);
            }
            if (File.Exists(path)) File.Replace(temporary, path, null);
            else File.Move(temporary, path);
        }
    }
}
