//! The keys of records and the values of indexes, in the encoding of the Rust types with the same names.

use linkstead::transactions::Key;
use rquickjs::{BigInt, Ctx, IntoJs, Value};

use crate::fault::{Fault, Result, exception, misuse};
use crate::manifest::KeyPart;
use crate::values::{account, array, boolean, elements, integer, text};

/// The types of a key's parts. A script passes one part as it is, and several as an array.
#[derive(Debug, Clone)]
pub(crate) struct KeyType(pub Vec<KeyPart>);

impl KeyType {
    /// Returns its name in the stored schema.
    pub fn shape(&self) -> String {
        let shape = |part: &KeyPart| match part {
            KeyPart::Account | KeyPart::String => String::shape(),
            KeyPart::Bool => bool::shape(),
            KeyPart::Int32 => i32::shape(),
            KeyPart::Uint32 => u32::shape(),
            KeyPart::Int64 => i64::shape(),
            KeyPart::Uint64 => u64::shape(),
        };

        let parts = self.0.iter().map(shape).collect::<Vec<_>>().join(",");
        if self.0.len() > 1 { format!("({parts})") } else { parts }
    }

    pub fn encode(&self, value: &Value<'_>) -> Result<Vec<u8>> {
        self.encode_parts(value, self.0.len())
    }

    /// Like [`encode`](Self::encode), and the last parts may be missing.
    pub fn encode_prefix(&self, value: &Value<'_>) -> Result<Vec<u8>> {
        self.encode_parts(value, 0)
    }

    fn encode_parts(&self, value: &Value<'_>, count_min: usize) -> Result<Vec<u8>> {
        let parts = match value.is_array() {
            true => elements(value)?.take(self.0.len() + 1).collect::<Result<_>>()?,
            false => vec![value.clone()],
        };
        if !(count_min..=self.0.len()).contains(&parts.len()) {
            return Err(misuse(format_args!("the key is {}", self.shape())));
        }

        let mut out = Vec::with_capacity(32);
        for (kind, part) in self.0.iter().zip(&parts) {
            encode_part(*kind, part, &mut out).map_err(|fault| fault.within("the key"))?;
        }
        Ok(out)
    }

    pub fn decode<'js>(&self, ctx: &Ctx<'js>, mut bytes: &[u8]) -> Result<Value<'js>> {
        match self.0[..] {
            [only] => decode_part(ctx, only, &mut bytes),
            _ => array(ctx, self.0.iter().map(|kind| decode_part(ctx, *kind, &mut bytes))),
        }
    }
}

fn encode_part(kind: KeyPart, value: &Value<'_>, out: &mut Vec<u8>) -> Result<()> {
    match kind {
        KeyPart::Account => account(value)?.encode(out),
        KeyPart::String => text(value)?.encode(out),
        KeyPart::Bool => boolean(value)?.encode(out),
        KeyPart::Int32 => integer::<i32>(value)?.encode(out),
        KeyPart::Uint32 => integer::<u32>(value)?.encode(out),
        KeyPart::Int64 => integer::<i64>(value)?.encode(out),
        KeyPart::Uint64 => integer::<u64>(value)?.encode(out),
    }
    Ok(())
}

fn decode_part<'js>(ctx: &Ctx<'js>, kind: KeyPart, bytes: &mut &[u8]) -> Result<Value<'js>> {
    fn take<K: Key>(bytes: &mut &[u8]) -> Result<K> {
        K::decode(bytes).ok_or_else(|| Fault::Host(exception("a stored key is invalid")))
    }

    Ok(match kind {
        KeyPart::Account | KeyPart::String => take::<String>(bytes)?.into_js(ctx)?,
        KeyPart::Bool => take::<bool>(bytes)?.into_js(ctx)?,
        KeyPart::Int32 => take::<i32>(bytes)?.into_js(ctx)?,
        KeyPart::Uint32 => f64::from(take::<u32>(bytes)?).into_js(ctx)?,
        KeyPart::Int64 => BigInt::from_i64(ctx.clone(), take(bytes)?)?.into_value(),
        KeyPart::Uint64 => BigInt::from_u64(ctx.clone(), take(bytes)?)?.into_value(),
    })
}
