//! Passes values of every class to each parameter of the kit's functions.

use proptest::prelude::*;
use rquickjs::Value;

use super::functions;
use crate::budget::LOAD;
use crate::fault::Fault;
use crate::vm::{NoHost, Vm};

/// Each value has the number `#`, which a conversion must keep.
const VALUES: &[&str] = &[
    "#",
    "#n",
    "'#'",
    "[#]",
    "['#']",
    "new Set(['#'])",
    "new Map([['coins', #]])",
    "new Map([['coins', '#']])",
    "new Map([[#, 1]])",
    "new WeakMap([[{}, #]])",
    "new Date(#)",
    "new Number(#)",
    "new String('#')",
    "new Uint32Array([#])",
    "new Uint32Array([#]).buffer",
    "new Error('#')",
    "/#/",
    "Symbol('#')",
    "Promise.resolve({ coins: # })",
    "() => ({ coins: # })",
    "[['coins', #]].values()",
    "(function* () { yield #; })()",
    "new Proxy(new Set([#]), {})",
];
/// Objects whose properties `Amounts` reads, and the types of the namespace `Kit` read or refuse.
const AMOUNTS: &[&str] = &[
    "{ coins: # }",
    "{ coins: '#' }",
    "{ coins: [#] }",
    "{ coins: () => # }",
    "{ coins: NaN }",
    "Object.create({ coins: # })",
    "new (class { get coins() { return #; } })()",
    "new (class { coins = #; total() {} })()",
];

/// The same for those types alone. Some are right for one of them.
const STRUCTURES: &[&str] = &[
    "{ guild: # }",
    "{ guild: '#' }",
    "{ escrow: # }",
    "{ escrow: '#' }",
    "{ guild: 1, escrow: '#' }",
    "{ escrow: 'pot', guild: # }",
    "{ room: 'hall', party: # }",
    "{ kind: 0, id: # }",
    "{ kind: 0, id: 'hall', room: '#' }",
    "{ count: # }",
    "{ count: '#' }",
    "{ cuont: # }",
    "{ after: # }",
    "{ season: #n }",
    "Object.create({ count: # })",
    "{ name: 'Owls', descripton: '#' }",
    "[{ name: 'Elder', canKick: # }]",
    "[{ asset: 'sword', item: # }]",
    "[{ asset: 'sword', item: #, amount: 0 }]",
    "[{ asset: 'sword', id: #, amount: 1 }]",
    "[{ asset: 'sword', amount: 1, data: # }]",
    "[{ asset: '#' }]",
    "[{ from: 'ann', to: 'bob', goods: { coins: # } }]",
    "[{ from: 'ann', to: 'bob', goods: {}, coins: # }]",
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4))]

    #[test]
    fn wrong_value_is_converted_or_refused(number in 1_001_u32..10_000) {
        let lost = Vm::empty().enter(&mut NoHost, LOAD, |ctx| {
            let mut lost = Vec::new();
            let parameters = functions::all().flat_map(|it| it.parameters.iter().map(|parameter| (it.name, parameter)));
            for (function, (type_name, read)) in parameters {
                let kind = type_name();
                let objects = AMOUNTS.iter().filter(|_| kind == "Amounts" || kind.contains("Kit."));
                for code in VALUES.iter().chain(objects).chain(STRUCTURES.iter().filter(|_| kind.contains("Kit."))) {
                    let code = code.replace('#', &number.to_string());
                    let value: Value<'_> = ctx.eval(format!("({code})"))?;

                    // A time is shown in seconds and nanoseconds, and a date as a text.
                    let has_number = |shown: &str| shown.contains(&(number % 1_000).to_string());
                    match read(&value) {
                        Ok(shown) if has_number(&shown) => {}
                        Err(Fault::Misuse(_)) => {}
                        Err(Fault::Engine(_)) if ctx.catch().get::<rquickjs::Coerced<String>>()?.starts_with("TypeError") => {}
                        other => lost.push(format!("{function}: {code} as {kind} is {other:?}")),
                    }
                }
            }
            Ok(lost)
        });
        prop_assert_eq!(lost.unwrap(), Vec::<String>::new());
    }
}
