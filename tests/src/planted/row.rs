//! A row of the table, by whom its fault must be seen.

/// One planted fault, and the test that must see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    /// What production code asks for, and `cargo planted NAME`.
    pub name: &'static str,
    /// The package whose tests must notice.
    pub package: &'static str,
    pub breaks: &'static str,
    /// Part of the names of the tests of which at least one must fail.
    pub filter: &'static str,
}

/// A fault that the simulator of records must see, in a test of this name.
pub const fn of_records(name: &'static str, breaks: &'static str, filter: &'static str) -> Fault {
    Fault { name, package: "tests", breaks, filter }
}

/// A fault that the simulator must see.
pub const fn simulated(name: &'static str, breaks: &'static str) -> Fault {
    Fault { name, package: "tests", breaks, filter: "seeds_keep_every_promise" }
}

/// A fault that the shells in turmoil must show.
pub const fn in_turmoil(name: &'static str, breaks: &'static str, filter: &'static str) -> Fault {
    Fault { name, package: "tests", breaks, filter }
}

/// A fault in calls of methods, which the providers of `tests/tests/calls` must show.
pub const fn between_providers(name: &'static str, breaks: &'static str, filter: &'static str) -> Fault {
    Fault { name, package: "tests", breaks, filter }
}

/// A fault that a test of its own package must see.
pub const fn in_package(
    name: &'static str,
    package: &'static str,
    breaks: &'static str,
    filter: &'static str,
) -> Fault {
    Fault { name, package, breaks, filter }
}
