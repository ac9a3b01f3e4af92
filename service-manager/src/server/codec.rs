//! The session codec: outgoing messages are already encoded, and prost decodes incoming ones.

use bytes::{BufMut, Bytes};
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, EncodeBuf, Encoder};
use tonic_prost::ProstCodec;
use wire::directory as msg;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SessionCodec;

type Incoming = ProstCodec<msg::FromDirectory, msg::ToDirectory>;

impl Codec for SessionCodec {
    type Encode = Bytes;
    type Decode = msg::ToDirectory;
    type Encoder = Self;
    type Decoder = <Incoming as Codec>::Decoder;

    fn encoder(&mut self) -> Self::Encoder {
        *self
    }

    fn decoder(&mut self) -> Self::Decoder {
        Incoming::raw_decoder(BufferSettings::default())
    }
}

impl Encoder for SessionCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(message);
        Ok(())
    }
}
