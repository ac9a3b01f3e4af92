//! The parts of the standard library that Rust computes. None depends on the host, and none has a state.

use jiff::Timestamp;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use ring::{digest, hmac};
use rquickjs::function::Rest;
use rquickjs::object::Property;
use rquickjs::{Coerced, Ctx, Function, Object, TypedArray, Value};
use url::{Url, form_urlencoded, quirks};

use crate::budget::add_work;
use crate::fault::{Result, misuse};
use crate::host_calls::StandardCall;
use crate::values::{array, bytes, js, number, pairs, text};

/// The range of a `Date` around 1970.
const DATE_MILLIS_MAX: f64 = 8.64e15;
/// The period of the calendar, including its days of the week.
const CYCLE_YEARS: i64 = 400;
const CYCLE_MILLIS: i64 = 146_097 * 86_400_000;

type Unary = fn(f64) -> f64;
type Compute = Box<dyn Fn(&[Coerced<f64>]) -> f64 + Send>;

/// The engine takes these from the system's library, whose last bit depends on the processor.
const UNARY: [(&str, Unary); 19] = {
    use libm::*;
    [
        ("acos", acos),
        ("acosh", acosh),
        ("asin", asin),
        ("asinh", asinh),
        ("atan", atan),
        ("atanh", atanh),
        ("cbrt", cbrt),
        ("cos", cos),
        ("cosh", cosh),
        ("exp", exp),
        ("expm1", expm1),
        ("log", log),
        ("log10", log10),
        ("log1p", log1p),
        ("log2", log2),
        ("sin", sin),
        ("sinh", sinh),
        ("tan", tan),
        ("tanh", tanh),
    ]
};

/// Replaces the functions of `Math` whose results are not exact.
pub(crate) fn replace_math(ctx: &Ctx<'_>) -> rquickjs::Result<()> {
    let math: Object<'_> = ctx.globals().get("Math")?;
    let replace = |name: &str, compute: Compute| {
        let function = Function::new(ctx.clone(), move |values: Rest<Coerced<f64>>| compute(&values))?;
        math.prop(name, Property::from(function).writable().configurable())
    };
    let at = |values: &[Coerced<f64>], index: usize| values.get(index).map_or(f64::NAN, |value| value.0);

    for (name, compute) in UNARY {
        replace(name, Box::new(move |values| compute(at(values, 0))))?;
    }
    replace("atan2", Box::new(move |values| libm::atan2(at(values, 0), at(values, 1))))?;
    replace("hypot", Box::new(|values| values.iter().fold(0.0, |sum, value| libm::hypot(sum, value.0))))?;
    replace("pow", Box::new(move |values| pow(at(values, 0), at(values, 1))))
}

/// JavaScript differs from C for a base of 1 or -1.
fn pow(base: f64, power: f64) -> f64 {
    if base.abs() == 1.0 && !power.is_finite() { f64::NAN } else { libm::pow(base, power) }
}

pub(crate) fn call<'js>(ctx: &Ctx<'js>, call: StandardCall<'js>) -> Result<Value<'js>> {
    let copy = |bytes: &[u8]| js(ctx, TypedArray::<u8>::new_copy(ctx.clone(), bytes)?);

    match call {
        StandardCall::EncodeUtf8 { text } => copy(text.as_bytes()),
        StandardCall::DecodeUtf8 { bytes, is_fatal: true } => {
            js(ctx, String::from_utf8(read(&bytes)?).map_err(misuse)?)
        }
        StandardCall::DecodeUtf8 { bytes, .. } => js(ctx, &*String::from_utf8_lossy(&read(&bytes)?)),
        StandardCall::AreEqual { one, other } => js(ctx, bytes(&one)? == bytes(&other)?),
        StandardCall::Sha256 { data } => copy(digest::digest(&digest::SHA256, &read(&data)?).as_ref()),
        StandardCall::HmacSha256 { key, data } => {
            copy(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &read(&key)?), &read(&data)?).as_ref())
        }
        StandardCall::TimingSafeEqual { one, other } => {
            // ring compares only tags in constant time.
            let key = hmac::Key::new(hmac::HMAC_SHA256, &[]);
            js(ctx, hmac::verify(&key, &read(&one)?, hmac::sign(&key, &read(&other)?).as_ref()).is_ok())
        }
        StandardCall::ParseUrl { address, base } => {
            let url = base.map_or_else(|| Url::parse(&address), |base| Url::parse(&base)?.join(&address));
            js(ctx, url.ok().map(|url| url_parts(ctx, &url)).transpose()?)
        }
        StandardCall::ChangeUrl { address, part, value } => {
            let mut url = Url::parse(&address).map_err(misuse)?;
            change_url(&mut url, &part, &value);
            url_parts(ctx, &url)
        }
        StandardCall::ParseQuery { query } => array(
            ctx,
            form_urlencoded::parse(query.as_bytes()).map(|(name, value)| js(ctx, vec![&*name, &*value])),
        ),
        StandardCall::FormatQuery { pairs: list } => {
            let mut query = form_urlencoded::Serializer::new(String::new());
            for (name, value) in pairs(&list)? {
                query.append_pair(&name, &text(&value)?);
            }
            js(ctx, query.finish())
        }
        StandardCall::Zoned { millis, zone } => js(ctx, zoned(ctx, number(&millis)?, &zone)?),
    }
}

/// Reads bytes, or a text as UTF-8.
fn read(value: &Value<'_>) -> Result<Vec<u8>> {
    let data = if value.is_string() { text(value)?.into_bytes() } else { bytes(value)? };
    add_work(data.len() / 32);
    Ok(data)
}

fn url_parts<'js>(ctx: &Ctx<'js>, url: &Url) -> Result<Value<'js>> {
    let parts = Object::new(ctx.clone())?;
    for (name, part) in [
        ("href", quirks::href(url)),
        ("origin", &quirks::origin(url)),
        ("protocol", quirks::protocol(url)),
        ("username", quirks::username(url)),
        ("password", quirks::password(url)),
        ("host", quirks::host(url)),
        ("hostname", quirks::hostname(url)),
        ("port", quirks::port(url)),
        ("pathname", quirks::pathname(url)),
        ("search", quirks::search(url)),
        ("hash", quirks::hash(url)),
    ] {
        parts.set(name, part)?;
    }
    Ok(parts.into_value())
}

/// The standard ignores a value that does not fit.
fn change_url(url: &mut Url, part: &str, value: &str) {
    match part {
        "protocol" => _ = quirks::set_protocol(url, value),
        "username" => _ = quirks::set_username(url, value),
        "password" => _ = quirks::set_password(url, value),
        "host" => _ = quirks::set_host(url, value),
        "hostname" => _ = quirks::set_hostname(url, value),
        "port" => _ = quirks::set_port(url, value),
        "pathname" => quirks::set_pathname(url, value),
        "search" => quirks::set_search(url, value),
        _ => quirks::set_hash(url, value),
    }
}

/// Returns the fields of a time in a zone, or `None` if either is invalid. The host's own zones may be of another year.
fn zoned<'js>(ctx: &Ctx<'js>, millis: f64, zone: &str) -> Result<Option<Object<'js>>> {
    let Some((name, zone)) = zone_of(zone).filter(|_| millis.abs() <= DATE_MILLIS_MAX) else {
        return Ok(None);
    };

    // A `Date` reaches further than a `Timestamp`. The calendar, and the rules of a zone so far away, repeat in cycles.
    let millis = millis as i64;
    let cycles = (millis / CYCLE_MILLIS) - (millis / CYCLE_MILLIS).clamp(-10, 10);
    let time = Timestamp::from_millisecond(millis - cycles * CYCLE_MILLIS).map_err(misuse)?;
    let local = zone.to_datetime(time);
    let info = zone.to_offset_info(time);

    let fields = Object::new(ctx.clone())?;
    fields.set("name", name)?;
    fields.set("offset", info.offset().seconds())?;
    fields.set("abbreviation", info.abbreviation())?;
    fields.set("year", i64::from(local.year()) + cycles * CYCLE_YEARS)?;
    for (name, value) in [
        ("month", local.month()),
        ("day", local.day()),
        ("hour", local.hour()),
        ("minute", local.minute()),
        ("second", local.second()),
        ("weekday", local.weekday().to_sunday_zero_offset()),
    ] {
        fields.set(name, value)?;
    }
    Ok(Some(fields))
}

/// Returns a zone with its usual name. An offset is written as `+08`, `+0800` or `+08:00`.
fn zone_of(text: &str) -> Option<(String, TimeZone)> {
    if !text.starts_with(['+', '-']) {
        let zone = TimeZoneDatabase::bundled().get(text).ok()?;
        return Some((zone.iana_name()?.to_owned(), zone));
    }

    let offset = DateTimeParser::new().parse_time_zone(text).ok()?.to_fixed_offset().ok()?;
    let minutes = offset.seconds().abs() / 60;
    let sign = if offset.is_negative() { '-' } else { '+' };
    let is_allowed = offset.seconds() % 60 == 0 && minutes < 24 * 60;
    is_allowed.then(|| (format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60), TimeZone::fixed(offset)))
}
