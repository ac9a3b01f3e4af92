//! A schemaless parser for protobuf fields. It accepts any input, reports malformed bytes and never reads out
//! of bounds.

/// Maximum nesting depth of protobuf groups.
const GROUPS_MAX: u32 = 100;

/// A protobuf wire type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Varint(u64),
    /// Four or eight bytes.
    Fixed,
    /// Length-delimited: a string, bytes, a message or packed numbers.
    Counted,
    Group,
}

/// One field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Piece<'a> {
    pub tag: u32,
    pub form: Form,
    /// With its tag.
    pub whole: &'a [u8],
    /// Without it, and without its length.
    pub body: &'a [u8],
}

/// These bytes are no message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Malformed;

/// All fields, in order.
pub(crate) fn pieces(bytes: &[u8]) -> Result<Vec<Piece<'_>>, Malformed> {
    let (mut rest, mut all) = (bytes, Vec::new());
    while !rest.is_empty() {
        all.push(next(&mut rest, 0)?.ok_or(Malformed)?);
    }
    Ok(all)
}

/// Takes a number off the front.
pub(crate) fn varint(rest: &mut &[u8]) -> Result<u64, Malformed> {
    let mut number = 0_u64;
    for at in 0..10 {
        let byte = *rest.get(at).ok_or(Malformed)?;
        number |= u64::from(byte & 0x7f) << (7 * at);
        if byte < 0x80 {
            *rest = &rest[at + 1..];
            return Ok(number);
        }
    }
    Err(Malformed)
}

/// Takes so many bytes off the front.
pub(crate) fn take<'a>(rest: &mut &'a [u8], count: usize) -> Result<&'a [u8], Malformed> {
    let (head, tail) = rest.split_at_checked(count).ok_or(Malformed)?;
    *rest = tail;
    Ok(head)
}

/// Takes a field off the front; `None`: the end of a group.
fn next<'a>(rest: &mut &'a [u8], groups: u32) -> Result<Option<Piece<'a>>, Malformed> {
    let begin = *rest;
    let key = varint(rest)?;
    let tag = u32::try_from(key >> 3).ok().filter(|tag| *tag > 0).ok_or(Malformed)?;
    let (form, body) = match key & 7 {
        0 => {
            let from = *rest;
            let number = varint(rest)?;
            (Form::Varint(number), &from[..from.len() - rest.len()])
        }
        1 => (Form::Fixed, take(rest, 8)?),
        2 => {
            let count = usize::try_from(varint(rest)?).map_err(|_| Malformed)?;
            (Form::Counted, take(rest, count)?)
        }
        3 if groups < GROUPS_MAX => {
            while next(rest, groups + 1)?.is_some() {}
            (Form::Group, &begin[..0])
        }
        4 if groups > 0 => return Ok(None),
        5 => (Form::Fixed, take(rest, 4)?),
        _ => return Err(Malformed),
    };
    Ok(Some(Piece { tag, form, whole: &begin[..begin.len() - rest.len()], body }))
}

/// Writes a number.
pub(crate) fn put_varint(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push((number & 0x7f) as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Writes a length-delimited field.
pub(crate) fn put_counted(tag: u32, body: &[u8], out: &mut Vec<u8>) {
    put_varint(u64::from(tag) << 3 | 2, out);
    put_varint(body.len() as u64, out);
    out.extend_from_slice(body);
}
