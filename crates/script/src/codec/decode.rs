//! Builds the object of a decoded message.

use prost_reflect::{DynamicMessage, MapKey, ReflectMessage, Value as Field};
use rquickjs::function::Constructor;
use rquickjs::object::Property;
use rquickjs::{BigInt, Ctx, IntoJs, Object, TypedArray, Value};

use crate::fault::Result;
use crate::values::{array, kind_of};

pub(super) fn message<'js>(ctx: &Ctx<'js>, message: &DynamicMessage) -> Result<Value<'js>> {
    let object = Object::new(ctx.clone())?;
    for field in message.descriptor().fields() {
        let name = field.json_name();
        let value = if !field.supports_presence() || message.has_field(&field) {
            value(ctx, &message.get_field(&field))?
        } else if object.contains_key(name)? && kind_of(&object)?.is_some() {
            // An absent `constructor` must not be that of `Object`, except in the first edition.
            Value::new_undefined(ctx.clone())
        } else {
            continue;
        };
        object.prop(name, Property::from(value).writable().enumerable().configurable())?;
    }
    Ok(object.into_value())
}

fn value<'js>(ctx: &Ctx<'js>, field: &Field) -> Result<Value<'js>> {
    Ok(match field {
        Field::Bool(it) => it.into_js(ctx)?,
        Field::I32(it) | Field::EnumNumber(it) => it.into_js(ctx)?,
        // The engine's own conversion wraps around at 2³¹.
        Field::U32(it) => f64::from(*it).into_js(ctx)?,
        Field::I64(it) => BigInt::from_i64(ctx.clone(), *it)?.into_value(),
        Field::U64(it) => BigInt::from_u64(ctx.clone(), *it)?.into_value(),
        Field::F32(it) => Value::new_float(ctx.clone(), f64::from(*it)),
        Field::F64(it) => Value::new_float(ctx.clone(), *it),
        Field::String(it) => it.as_str().into_js(ctx)?,
        Field::Bytes(it) => TypedArray::<u8>::new_copy(ctx.clone(), it)?.into_value(),
        Field::Message(it) => message(ctx, it)?,
        Field::List(items) => array(ctx, items.iter().map(|item| value(ctx, item)))?,
        Field::Map(entries) => {
            // A script must not see the order of a hash map.
            let mut entries: Vec<(&MapKey, &Field)> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| *key);

            let pair = |(key, item): (&MapKey, &Field)| {
                array(ctx, [value(ctx, &key.clone().into()), value(ctx, item)])
            };
            let pairs = array(ctx, entries.into_iter().map(pair))?;
            ctx.globals().get::<_, Constructor<'js>>("Map")?.construct((pairs,))?
        }
    })
}
