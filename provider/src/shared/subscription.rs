//! Values derived from a service list of the service manager.

use net::InOrder;
use node::{Directory, Services};
use tokio::sync::watch;

/// Watches a value derived from a service list. The updating task ends with the last receiver.
pub(crate) fn follow<T: PartialEq + Send + Sync + 'static>(
    service_manager: &Directory,
    service: &str,
    read: impl Fn(&Services) -> T + Send + 'static,
) -> watch::Receiver<T> {
    let mut services = service_manager.subscribe(service);
    let (sender, receiver) = watch::channel(read(&services.borrow_and_update()));
    node::task::spawn(async move {
        loop {
            tokio::select! {
                biased;
                changed = services.changed().in_order() => if changed.is_err() { return },
                () = sender.closed() => return,
            }
            let now = read(&services.borrow_and_update());
            sender.send_if_modified(|last| {
                let changed = *last != now;
                *last = now;
                changed
            });
        }
    });
    receiver
}
