//! Reads the plain values that a script passes. Nothing is converted silently: a text is no number, and a 64-bit
//! integer is exact or refused.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use linkstead::identifiers::Account;
use linkstead::settings::Time;
use rquickjs::{Array, BigInt, Coerced, Object, Value};

use crate::budget::add_work;
use crate::edition::Edition;
use crate::fault::{Fault, Result, misuse};
use crate::runtime::entry;

const SAFE_INTEGER_MAX: f64 = 9_007_199_254_740_991.0;
/// The end of the year 9999.
const MILLIS_MAX: u64 = 253_402_300_799_999;

/// The arguments of a call from a script. An absent one is `undefined`.
pub(crate) struct Arguments<'a, 'js> {
    pub ctx: &'a rquickjs::Ctx<'js>,
    pub values: &'a [Value<'js>],
}

impl<'js> Arguments<'_, 'js> {
    pub fn at(&self, index: usize) -> Value<'js> {
        self.values.get(index).cloned().unwrap_or_else(|| Value::new_undefined(self.ctx.clone()))
    }
}

/// Converts a result of Rust.
pub(crate) fn js<'js>(ctx: &rquickjs::Ctx<'js>, value: impl rquickjs::IntoJs<'js>) -> Result<Value<'js>> {
    Ok(value.into_js(ctx)?)
}

pub(crate) fn is_absent(value: &Value<'_>) -> bool {
    value.is_undefined() || value.is_null()
}

pub(crate) fn expected(what: &str, value: &Value<'_>) -> Fault {
    let kind = if value.is_number() { "a number" } else { &value.type_name().replace("big_int", "bigint") };
    misuse(format_args!("expected {what}, got {kind}"))
}

pub(crate) fn text(value: &Value<'_>) -> Result<String> {
    // A player's text that a script has cut may end in half a character.
    let string = value.as_string().ok_or_else(|| expected("a string", value))?;
    let text = string.to_string().or_else(|_| entry(value.ctx(), "wellFormed", (value.clone(),))?.get())?;
    add_work(text.len() / 256);
    Ok(text)
}

pub(crate) fn account(value: &Value<'_>) -> Result<Account> {
    Account::new(&text(value)?).map_err(|error| misuse(format_args!("expected an account: {error}")))
}

pub(crate) fn boolean(value: &Value<'_>) -> Result<bool> {
    value.as_bool().ok_or_else(|| expected("a boolean", value))
}

pub(crate) fn number(value: &Value<'_>) -> Result<f64> {
    value.as_number().ok_or_else(|| expected("a number", value))
}

/// Reads a `bigint` or a safe integer.
pub(crate) fn integer<T: TryFrom<i128>>(value: &Value<'_>) -> Result<T> {
    let outside = |shown: &dyn std::fmt::Display| {
        misuse(format_args!("{shown} is no integer in the range of {}", std::any::type_name::<T>()))
    };

    if let Some(big) = value.as_big_int() {
        // The engine's own conversion wraps around. It keeps a small number inside the value, which then is the same.
        let wrapped = big.clone().to_i64()?;
        if BigInt::from_i64(value.ctx().clone(), wrapped)? == *big {
            return T::try_from(wrapped.into()).map_err(|_| outside(&wrapped));
        }

        let Coerced::<String>(digits) = value.get()?;
        return digits
            .parse::<i128>()
            .ok()
            .and_then(|it| T::try_from(it).ok())
            .ok_or_else(|| outside(&digits));
    }

    let number = value.as_number().ok_or_else(|| expected("an integer", value))?;
    if number.is_finite() && number.abs() > SAFE_INTEGER_MAX {
        return Err(misuse(format_args!("{number} may be inexact; use a bigint")));
    }
    T::try_from(number as i128).ok().filter(|_| number.fract() == 0.0).ok_or_else(|| outside(&number))
}

/// Reads the bound of a random number. Only a list may be empty.
pub(crate) fn bound(value: &Value<'_>, is_list: Option<bool>) -> Result<u64> {
    if value.is_undefined() {
        return Err(misuse("`random.below` needs a number, and `random.pick` an array"));
    }

    let bound = integer(value)?;
    if bound == 0 && is_list.is_none() {
        refuse("no random number is below 0")?;
    }
    Ok(bound)
}

/// Fails, except in the rules of a match that has accepted this mistake before.
pub(crate) fn refuse(mistake: impl std::fmt::Display) -> Result<()> {
    if Edition::running() >= Edition::Dated { Err(misuse(mistake)) } else { Ok(()) }
}

#[allow(unsafe_code, reason = "the engine lends its buffer only to `unsafe` code")]
pub(crate) fn bytes(value: &Value<'_>) -> Result<Vec<u8>> {
    let array = value.as_object().and_then(Object::as_typed_array::<u8>);
    let array = array.ok_or_else(|| expected("a Uint8Array", value))?;
    // SAFETY: no JavaScript runs before the slice is copied, so nothing can change, resize or detach its buffer.
    let copy = unsafe { array.as_bytes() }.map(<[u8]>::to_vec);
    copy.ok_or_else(|| misuse("the buffer of the Uint8Array is detached"))
}

pub(crate) fn object<'a, 'js>(value: &'a Value<'js>) -> Result<&'a Object<'js>> {
    let object = value.as_object().filter(|_| !value.is_array() && !value.is_function());
    let object = object.ok_or_else(|| expected("an object", value))?;

    // A `Map`, a promise or a date has no properties, and so would count as empty. Most objects are plain.
    let has_class = |it: Object<'_>| it.is_proxy() || it.get_prototype().is_some();
    if (object.is_proxy() || object.get_prototype().is_some_and(has_class))
        && Edition::running() > Edition::First
        && let kind = entry(value.ctx(), "kindOf", (value.clone(),))?.get::<String>()?
        && kind != "Object"
    {
        return Err(misuse(format_args!("expected an object, got {kind}")));
    }
    Ok(object)
}

/// Reads an object that should have no other properties than `names`.
pub(crate) fn options<'a, 'js>(value: &'a Value<'js>, names: &[&str]) -> Result<&'a Object<'js>> {
    let object = object(value)?;
    for name in object.keys::<String>() {
        let name = name?;
        if !names.contains(&name.as_str()) {
            return Err(misuse(format_args!("{name:.64} is none of {}", names.join(", "))));
        }
    }
    Ok(object)
}

/// Reads an array of pairs with a text as the first of each.
pub(crate) fn pairs<'js>(list: &Value<'js>) -> Result<Vec<(String, Value<'js>)>> {
    let read = |pair: Result<Value<'js>>| match &elements(&pair?)?.take(3).collect::<Result<Vec<_>>>()?[..] {
        [name, value] => Ok((text(name)?, value.clone())),
        _ => Err(misuse("expected a name and a value")),
    };
    elements(list)?.map(read).collect()
}

pub(crate) fn elements<'js>(
    value: &Value<'js>,
) -> Result<impl Iterator<Item = Result<Value<'js>>> + use<'js>> {
    let array = value.as_array().ok_or_else(|| expected("an array", value))?;
    // `Array::len` panics beyond 2³¹ elements.
    let length: f64 = array.as_object().get("length")?;
    let array = array.as_object().clone();
    Ok((0..length as u32).inspect(|_| add_work(1)).map(move |index| Ok(array.get(index)?)))
}

pub(crate) fn array<'js>(
    ctx: &rquickjs::Ctx<'js>,
    items: impl IntoIterator<Item = Result<Value<'js>>>,
) -> Result<Value<'js>> {
    let array = Array::new(ctx.clone())?;
    for (index, item) in items.into_iter().enumerate() {
        add_work(2);
        array.set(index, item?)?;
    }
    Ok(array.into_value())
}

/// Reads a property that may be absent.
pub(crate) fn optional<'js, T>(
    object: &Object<'js>,
    name: &str,
    read: impl FnOnce(&Value<'js>) -> Result<T>,
) -> Result<Option<T>> {
    let value: Value<'js> = object.get(name)?;
    if is_absent(&value) { Ok(None) } else { read(&value).map(Some).map_err(|fault| fault.within(name)) }
}

/// Reads milliseconds since 1970.
pub(crate) fn time(value: &Value<'_>) -> Result<SystemTime> {
    let millis = number(value)?.ceil();
    if !(0.0..=MILLIS_MAX as f64).contains(&millis) {
        return Err(misuse(format_args!("{millis} is no time between 1970 and 9999, in milliseconds")));
    }
    Ok(UNIX_EPOCH + Duration::from_millis(millis as u64))
}

/// Reads milliseconds, or a time such as "1h". A negative delay has passed.
pub(crate) fn millis(delay: &Value<'_>) -> Result<Duration> {
    if let Some(text) = delay.as_string() {
        return Ok(text.to_string()?.parse::<Time>().map_err(misuse)?.0);
    }

    let millis = number(delay)?.ceil();
    if millis.is_nan() || millis > MILLIS_MAX as f64 {
        return Err(misuse(format_args!("{millis} is no delay in milliseconds")));
    }
    Ok(Duration::from_millis(millis as u64))
}

pub(crate) fn unix_millis(time: SystemTime) -> f64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as f64
}

/// Returns the date for code that has no game clock.
pub(crate) fn wall_clock_millis() -> f64 {
    (linkstead::crates::node::clock::unix_micros() / 1_000) as f64
}

pub(crate) fn random_below(bound: u64) -> u64 {
    scale(linkstead::random_number(), bound)
}

/// Maps a random number to one below `bound`.
pub(crate) fn scale(number: u64, bound: u64) -> u64 {
    ((u128::from(number) * u128::from(bound)) >> 64) as u64
}
