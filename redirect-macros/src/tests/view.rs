//! Tests `#[view]`.

use super::errors;

fn view_errors(module: &str, method: &str) -> String {
    errors(module, &format!("impl Town {{ {method} -> Result<Guild> {{ x }} }}")).join("\n")
}

#[test]
fn views_with_and_without_a_subscriber_are_valid() {
    for method in [
        "#[view] fn own(&self, tx: &mut DbTx, subscriber: &Subscriber, _: ())",
        "#[view(id = 5, authorize = is_member)] fn guild(&self, tx: &mut DbTx, id: u64)",
    ] {
        assert_eq!(view_errors("id = 7", method), "");
    }
}

#[test]
fn wrong_views_get_an_error_with_the_remedy() {
    for (module, method, expected) in [
        ("id = 7", "#[view] async fn a(&self, tx: &mut DbTx, id: u64)", "remove `async`"),
        ("id = 7", "#[view] fn a(&self, tx: &mut Tx, id: u64)", "`tx: &mut DbTx`"),
        ("id = 7", "#[view] fn a(&self, tx: &mut DbTx, subscriber: &Subscriber)", "and one message"),
        ("id = 7", "#[view] fn a(&self, tx: &mut DbTx, id: u64, more: u64)", "takes one message"),
        ("id = 7", "#[view] fn a(&mut self, tx: &mut DbTx, id: u64)", "write `&self`"),
        ("id = 7", "#[view(once = 1)] fn a(&self, tx: &mut DbTx, id: u64)", "Unknown field"),
        ("id = 7, dynamic", "#[view] fn a(&self, tx: &mut DbTx, id: u64)", "cannot have views"),
    ] {
        let found = view_errors(module, method);
        assert!(found.contains(expected), "{method}: {found}");
    }
}
