using Linkstead;

namespace Tests
{
    /// <summary>A message whose field 1 is a string.</summary>
    internal sealed class Text : IMessage
    {
        public static readonly Codec<Text> Codec = Codecs.Message(() => new Text());

        public string Value { get; set; } = "";

        public void WriteTo(ProtoWriter writer) => writer.Write(1, Codecs.String, Value);

        public void MergeField(ProtoReader reader)
        {
            if (reader.Field == 1) Value = reader.Read(Codecs.String);
            else reader.Skip();
        }
    }
}
