using System.Runtime.InteropServices;

namespace Tests
{
    internal static class Libc
    {
        /// <summary>Skips the runtime's shutdown, which on Mono stalls for a long time in about one process of a hundred.</summary>
        [DllImport("libc", EntryPoint = "_exit")]
        public static extern void Exit(int status);
    }
}
