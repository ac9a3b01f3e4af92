//! The Rust types that a bean's fields may have.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::Hash;

use wire::varint;

use super::{Bean, BeanError, Reader, Writer, kind, write_head};

type Result<T> = std::result::Result<T, BeanError>;

/// A type that a bean's field or a container's element may have.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a field of a bean",
    note = "use bool, i8 to i64, f32, f64, String, Vec, a set, a map, a vector such as [f32; 3], Dynamic or a Bean"
)]
pub trait Value: Sized {
    #[doc(hidden)]
    const KIND: u8;

    #[doc(hidden)]
    fn zero() -> Self;

    #[doc(hidden)]
    fn write(&self, out: &mut Vec<u8>);

    #[doc(hidden)]
    fn read(reader: &mut Reader<'_>, kind: u8) -> Result<Self>;

    /// Returns whether a field with this value and encoding is left out.
    #[doc(hidden)]
    fn is_omitted(&self, encoded: &[u8]) -> bool {
        encoded.iter().all(|&byte| byte == 0)
    }
}

fn require(kind: u8, expected: u8) -> Result<()> {
    if kind == expected { Ok(()) } else { Err(BeanError::Kind(kind)) }
}

/// A length above 32 bits cannot be sent anyway: frames are far smaller.
fn count(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

fn read_integer(reader: &mut Reader<'_>, kind: u8) -> Result<i64> {
    if kind == kind::INTEGER { reader.long() } else { Ok(reader.number(kind)? as i64) }
}

fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    varint::write_uint(out, count(bytes.len()));
    out.extend_from_slice(bytes);
}

/// Implements [`Value`] for a type whose `Default` is zero.
macro_rules! value {
    (
        [$($generics:tt)*] $type:ty, $kind:expr,
        |$this:ident, $out:ident| $write:expr,
        |$reader:ident, $found:ident| $read:expr
        $(, omitted if $omitted:expr)?
    ) => {
        impl<$($generics)*> Value for $type {
            const KIND: u8 = $kind;

            fn zero() -> Self {
                Self::default()
            }

            fn write(&self, $out: &mut Vec<u8>) {
                let $this = self;
                $write;
            }

            fn read($reader: &mut Reader<'_>, $found: u8) -> Result<Self> {
                $read
            }

            $(fn is_omitted(&self, _: &[u8]) -> bool {
                let $this = self;
                $omitted
            })?
        }
    };
}

macro_rules! integers {
    ($($type:ty),*) => {$(
        value!([] $type, kind::INTEGER, |it, out| varint::write_long(out, (*it).into()), |reader, kind| {
            read_integer(reader, kind).and_then(|number| Self::try_from(number).map_err(|_| BeanError::Range(number)))
        });
    )*};
}

macro_rules! vectors {
    ($($kind:ident: [$component:ty; $count:literal]),*) => {$(
        value!([] [$component; $count], kind::$kind, |it, out| it.iter().for_each(|part| part.write(out)), |reader, kind| {
            reader.vector(kind).map(|vector| std::array::from_fn(|at| vector[at] as $component))
        });
    )*};
}

macro_rules! lists {
    ($($type:ident: [$($bounds:tt)*]),*) => {$(
        value!([T: $($bounds)*] $type<T>, kind::LIST, |it, out| {
            write_head(out, count(it.len()), T::KIND);
            it.iter().for_each(|element| element.write(out));
        }, |reader, kind| {
            require(kind, kind::LIST)?;
            let mut list = Self::new();
            reader.list(size_of::<T>(), |reader, kind| T::read(reader, kind).map(|element| list.extend([element])))?;
            Ok(list)
        }, omitted if it.is_empty());
    )*};
}

macro_rules! maps {
    ($($type:ident: [$($bounds:tt)*]),*) => {$(
        value!([K: $($bounds)*, V: Value] $type<K, V>, kind::MAP, |it, out| {
            out.push(K::KIND << 4 | V::KIND);
            varint::write_uint(out, count(it.len()));
            for (key, value) in it {
                key.write(out);
                value.write(out);
            }
        }, |reader, kind| {
            require(kind, kind::MAP)?;
            let mut map = Self::new();
            reader.map(size_of::<(K, V)>(), |reader, key, value| {
                map.insert(K::read(reader, key)?, V::read(reader, value)?);
                Ok(())
            })?;
            Ok(map)
        }, omitted if it.is_empty());
    )*};
}

integers!(i8, i16, i32);
vectors!(VECTOR2: [f32; 2], VECTOR3: [f32; 3], VECTOR4: [f32; 4], VECTOR2_INT: [i32; 2], VECTOR3_INT: [i32; 3]);
lists!(Vec: [Value], BTreeSet: [Value + Ord], HashSet: [Value + Eq + Hash]);
maps!(BTreeMap: [Value + Ord], HashMap: [Value + Eq + Hash]);

value!([] i64, kind::INTEGER, |it, out| varint::write_long(out, *it), |reader, kind| read_integer(reader, kind));
value!([] bool, kind::INTEGER, |it, out| out.push((*it).into()), |reader, kind| Ok(reader.number(kind)? != 0.0));
value!([] f32, kind::FLOAT, |it, out| out.extend(it.to_le_bytes()), |reader, kind| {
    Ok(reader.number(kind)? as f32)
}, omitted if *it == 0.0);
value!([] f64, kind::DOUBLE, |it, out| out.extend(it.to_le_bytes()), |reader, kind| {
    reader.number(kind)
}, omitted if *it == 0.0);
value!([] Vec<u8>, kind::BYTES, |it, out| write_bytes(it, out), |reader, kind| {
    require(kind, kind::BYTES).and_then(|()| reader.bytes()).map(<[u8]>::to_vec)
});
value!([] String, kind::BYTES, |it, out| write_bytes(it.as_bytes(), out), |reader, kind| {
    Self::from_utf8(Value::read(reader, kind)?).map_err(|_| BeanError::Utf8)
});

#[diagnostic::do_not_recommend]
impl<B: Bean> Value for B {
    const KIND: u8 = kind::BEAN;

    fn zero() -> Self {
        Self::zeroed()
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.write_fields(&mut Writer { out, previous_id: 0 });
        out.push(0);
    }

    fn read(reader: &mut Reader<'_>, kind: u8) -> Result<Self> {
        read_type_id(reader, kind)?;
        let mut bean = Self::zeroed();
        reader.fields(|reader, id, kind| bean.read_field(id.ok_or(BeanError::Inherited)?, kind, reader))?;
        Ok(bean)
    }
}

/// Reads the type id of a dynamic bean. A plain bean converts to one of type 0.
fn read_type_id(reader: &mut Reader<'_>, kind: u8) -> Result<i64> {
    if kind == kind::DYNAMIC { reader.long() } else { require(kind, kind::BEAN).map(|()| 0) }
}

/// Zeze's `dynamic`: an encoded bean and the id of its type. The default is the empty bean, of type 0.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Dynamic {
    type_id: i64,
    /// Without the closing zero.
    fields: Vec<u8>,
}

impl Dynamic {
    /// Encodes `bean`. The type id is the schema's, or else [`Dynamic::type_id_of`] the bean's full name.
    pub fn new(type_id: i64, bean: &impl Bean) -> Self {
        let mut fields = bean.to_bytes();
        fields.pop();
        Self { type_id, fields }
    }

    /// Returns the default type id of the bean with this full name.
    pub const fn type_id_of(full_name: &str) -> i64 {
        base::hash::hash64(full_name).cast_signed()
    }

    /// Returns the id of the bean's type.
    pub fn type_id(&self) -> i64 {
        self.type_id
    }

    /// Decodes the bean. The caller chooses `B` by [`Dynamic::type_id`].
    ///
    /// # Errors
    ///
    /// Fails if the fields do not fit `B`, or exceed a limit.
    pub fn decode<B: Bean>(&self) -> Result<B> {
        B::from_bytes(&[&self.fields[..], &[0]].concat())
    }
}

value!([] Dynamic, kind::DYNAMIC, |it, out| {
    varint::write_long(out, it.type_id);
    out.extend_from_slice(&it.fields);
    out.push(0);
}, |reader, kind| {
    let type_id = read_type_id(reader, kind)?;
    let start = reader.rest;
    reader.skip(kind::BEAN)?;
    Ok(Self { type_id, fields: start[..start.len() - reader.rest.len() - 1].to_vec() })
});
