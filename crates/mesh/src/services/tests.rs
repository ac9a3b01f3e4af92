//! Tests of service registration and argument encoding.

use super::*;
use crate::error::Failure;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wire::code;
use wire::mesh::Form;

fn names(services: &Services) -> Vec<String> {
    services.names().1.iter().map(ToString::to_string).collect()
}

/// Holds: C-19.
#[test]
fn a_registration_withdraws_itself_and_nothing_else() {
    let services = Services::default();
    let room = services.register("room", Service::new()).unwrap();
    // An initialisation that fails half-way.
    let init = || -> Result<(), BadService> {
        let _lobby = services.register("lobby", Service::new())?;
        let _twice = services.register("room", Service::new())?;
        Ok(())
    };
    assert_eq!(init(), Err(BadService::Taken("room".into())));
    assert_eq!((names(&services), services.names().0), (vec!["room".to_owned()], 4));
    drop(room);
    assert!(names(&services).is_empty());
    assert_eq!(*services.changes().borrow(), 5);
}

/// Holds: C-21.
#[test]
fn invalid_names_are_rejected() {
    let services = Services::default();
    let refused = |name: &str| services.register(name, Service::new()).unwrap_err();
    assert_eq!(refused(""), BadService::Name(String::new()));
    assert!(matches!(refused(&"x".repeat(NAME_BYTES_MAX + 1)), BadService::Name(_)));
    let service = Service::new().method("", |(): ()| async { Ok(()) });
    assert!(matches!(services.register("a", service).unwrap_err(), BadService::Method { .. }));
    let all: Vec<_> =
        (0..NAMES_MAX).map(|n| services.register(&n.to_string(), Service::new()).unwrap()).collect();
    assert_eq!(refused("one more"), BadService::Full);
    drop(all);
    assert!(services.register("one more", Service::new()).is_ok());
}

/// A task woken by a change may register again and sees that change too, because no lock is held.
/// Holds: C-20.
#[tokio::test]
async fn woken_watcher_may_register() {
    let services = Services::default();
    let mut changes = services.changes();
    let (again, done) = (services.clone(), tokio::sync::oneshot::channel());
    let woken = tokio::spawn(async move {
        let mut registered = Vec::new();
        for name in ["second", "third"] {
            changes.changed().await.unwrap();
            registered.push(again.register(name, Service::new()).unwrap());
        }
        changes.changed().await.unwrap();
        done.0.send(*changes.borrow()).unwrap();
        registered
    });
    let _first = services.register("first", Service::new()).unwrap();
    assert_eq!(done.1.await, Ok(4));
    assert_eq!(names(&services), ["first", "second", "third"]);
    drop(woken.await);
    assert_eq!(names(&services), ["first"]);
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Big {
    id: u64,
    #[serde(default)]
    note: String,
}

async fn run(
    service: &Service,
    form: Form,
    method: &str,
    arguments: &[u8],
) -> Option<Result<Bytes, Failure>> {
    Some(service.find(method, form)?.run(form, arguments).await)
}

/// Holds: C-08.
#[tokio::test]
async fn numbers_of_64_bits_and_fields_by_name_arrive_exactly() {
    let service = Service::new().operable("twice", |big: Big| async move { Ok(big) });
    for id in [(1 << 53) + 1, u64::MAX] {
        let packed = write(Form::MessagePack, &Big { id, note: "x".into() }).unwrap();
        let answer = run(&service, Form::MessagePack, "twice", &packed).await.unwrap().unwrap();
        assert_eq!(read::<Big>(Form::MessagePack, &answer), Ok(Big { id, note: "x".into() }));
        let text = format!("{{\"id\":{id}}}");
        let answer = run(&service, Form::Json, "twice", text.as_bytes()).await.unwrap().unwrap();
        assert_eq!(answer, format!("{{\"id\":{id},\"note\":\"\"}}"));
    }
    // A newer version has one more field and lacks another.
    #[derive(Serialize)]
    struct Later {
        more: u8,
        id: u64,
    }
    let packed = write(Form::MessagePack, &Later { more: 1, id: 7 }).unwrap();
    assert_eq!(read::<Big>(Form::MessagePack, &packed), Ok(Big { id: 7, note: String::new() }));
}

/// One documented reading or DECODE_ERROR.
/// Holds: BI-080.
#[tokio::test]
async fn ambiguous_json_is_rejected() {
    let service = Service::new()
        .operable("big", |big: Big| async move { Ok(big) })
        .operable("float", |x: f64| async move { Ok(x) })
        .operable("text", |text: String| async move { Ok(text) })
        .method("inner", |(): ()| async { Ok(()) });
    let service = service
        .operable("names", |names: BTreeMap<String, u8>| async move { Ok(names) })
        .operable("any", |any: serde_json::Value| async move { Ok(any) });
    let cases: [(&str, &[u8]); 11] = [
        // A parser would silently take the last duplicate.
        ("names", br#"{"a":1,"b":2,"a":3}"#),
        ("names", br#"{"a":1,"\u0061":3}"#),
        ("any", br#"[{"a":{"b":1,"b":1}}]"#),
        // The ambiguity is in a field that the type ignores.
        ("big", br#"{"id":1,"other":{"a":1,"a":2}}"#),
        ("big", br#"{"id":1,"other":[-1e400]}"#),
        ("big", br#"{"id":1,"other":"\udc00"}"#),
        ("big", br#"{"id":1,"id":2}"#),
        ("float", b"1e400"),
        ("text", br#""\ud800""#),
        ("text", b"\"a\" \"b\""),
        ("text", b"\"a"),
    ];
    for (method, text) in cases {
        let answer = run(&service, Form::Json, method, text).await.unwrap();
        assert_eq!(answer.unwrap_err().code, code::DECODE_ERROR.number, "{}", text.escape_ascii());
    }
    let answer =
        run(&service, Form::Json, "any", br#"[{"a":1.5},{"a":[null,true,-1]},"\ud83d\ude00"]"#).await;
    assert_eq!(answer.unwrap().unwrap(), "[{\"a\":1.5},{\"a\":[null,true,-1]},\"\u{1f600}\"]");
    assert!(run(&service, Form::Json, "inner", b"null").await.is_none(), "operators may not call it");
    assert!(run(&service, Form::MessagePack, "inner", &[0xc0]).await.unwrap().is_ok());
    let left_over = run(&service, Form::MessagePack, "inner", &[0xc0, 0xc0]).await.unwrap();
    assert_eq!(left_over.unwrap_err().code, code::DECODE_ERROR.number);
}
