#nullable enable

using System;
using System.Linq;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Linkstead
{
    /// <summary>Matches a host against a certificate. Mono does not report a wrong name once it has found an unknown CA.</summary>
    internal static class HostName
    {
        private const string SubjectAltName = "2.5.29.17";
        private const byte DnsTag = 0x82;
        private const byte AddressTag = 0x87;

        public static bool IsIn(X509Certificate2 certificate, string host)
        {
            if (certificate.Extensions[SubjectAltName] is not { } extension) return false;
            var address = IPAddress.TryParse(host, out var parsed) ? parsed.GetAddressBytes() : null;
            var names = new ProtoReader(ReadDer(new ProtoReader(new ArraySegment<byte>(extension.RawData))).Value);
            while (names.Remaining > 0)
            {
                var (tag, value) = ReadDer(names);
                var matches = address == null
                    ? tag == DnsTag && Matches(Encoding.ASCII.GetString(value.Copy()), host)
                    : tag == AddressTag && value.SequenceEqual(address);
                if (matches) return true;
            }
            return false;
        }

        /// <summary>A wildcard stands for the whole first label.</summary>
        private static bool Matches(string pattern, string host) =>
            pattern.Equals(host, StringComparison.OrdinalIgnoreCase)
            || (host.IndexOf('.') is > 0 and var dot && pattern.Equals("*" + host.Substring(dot), StringComparison.OrdinalIgnoreCase));

        private static (byte Tag, ArraySegment<byte> Value) ReadDer(ProtoReader reader)
        {
            var (tag, first) = (reader.Byte(), reader.Byte());
            var length = first < 0x80 ? first : reader.Take(first & 0x7fu).Aggregate(0UL, (sum, next) => (sum << 8) | next);
            return (tag, reader.Take(length));
        }
    }
}
