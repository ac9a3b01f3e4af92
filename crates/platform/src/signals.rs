//! The requests to stop and to reload that reach this process. Every listener receives every request.

pub use system::{Hangups, Stops, request_stop, survive_broken_pipes, survive_file_size_limit};

#[cfg(unix)]
mod system {
    use std::io;

    use tokio::signal::unix::{Signal, SignalKind, signal};

    /// A listener for SIGTERM and SIGINT. From the first one on, they no longer kill the process.
    #[derive(Debug)]
    pub struct Stops {
        terminate: Signal,
        interrupt: Signal,
    }

    impl Stops {
        /// Needs a runtime.
        pub fn listen() -> io::Result<Self> {
            Ok(Self {
                terminate: signal(SignalKind::terminate())?,
                interrupt: signal(SignalKind::interrupt())?,
            })
        }

        /// Waits for a request, and returns its name. Cancel-safe.
        pub async fn recv(&mut self) -> &'static str {
            tokio::select! {
                biased;
                _ = self.terminate.recv() => "SIGTERM",
                _ = self.interrupt.recv() => "SIGINT",
            }
        }
    }

    /// Sends this process a request to stop. Before the first [`Stops`], that ends it at once.
    pub fn request_stop() {
        // A process may always signal itself.
        let _ = rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::TERM);
    }

    /// A listener for SIGHUP.
    #[derive(Debug)]
    pub struct Hangups(Signal);

    impl Hangups {
        /// Needs a runtime.
        pub fn listen() -> io::Result<Self> {
            signal(SignalKind::hangup()).map(Self)
        }

        /// Waits for the signal. Returns `None` once the runtime has stopped. Cancel-safe.
        pub async fn recv(&mut self) -> Option<()> {
            self.0.recv().await
        }
    }

    /// Makes a write beyond the file size limit fail, as on a full disk. By default SIGXFSZ kills the process.
    pub fn survive_file_size_limit() {
        // The handler stays installed after the stream is dropped. Without it the default applies.
        let _ = signal(SignalKind::from_raw(rustix::process::Signal::XFSZ.as_raw()));
    }

    /// Makes a write to a closed pipe fail before `main`, as it does from `main` on.
    pub fn survive_broken_pipes() {
        let _ = signal(SignalKind::pipe());
    }
}

#[cfg(windows)]
mod system {
    use std::io;
    use std::sync::OnceLock;

    use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};
    use tokio::sync::broadcast;

    /// A console's event reaches all its processes, so a process cannot send one to itself alone.
    static OWN_REQUESTS: OnceLock<broadcast::Sender<()>> = OnceLock::new();

    /// A listener for Ctrl-C, Ctrl-Break and the closing of the console, after which Windows allows five seconds.
    #[derive(Debug)]
    pub struct Stops {
        interrupt: CtrlC,
        broken: CtrlBreak,
        closed: CtrlClose,
        own: broadcast::Receiver<()>,
    }

    impl Stops {
        /// Needs a runtime.
        pub fn listen() -> io::Result<Self> {
            // A listener that lags still receives two requests, and a third changes nothing.
            let own = OWN_REQUESTS.get_or_init(|| broadcast::Sender::new(2)).subscribe();
            Ok(Self { interrupt: ctrl_c()?, broken: ctrl_break()?, closed: ctrl_close()?, own })
        }

        /// Waits for a request, and returns its name. Cancel-safe.
        pub async fn recv(&mut self) -> &'static str {
            tokio::select! {
                biased;
                _ = self.interrupt.recv() => "Ctrl-C",
                _ = self.broken.recv() => "Ctrl-Break",
                _ = self.closed.recv() => "console closed",
                _ = self.own.recv() => "stop request",
            }
        }
    }

    /// Sends this process a request to stop. Before the first [`Stops`], that ends it at once.
    pub fn request_stop() {
        let Some(requests) = OWN_REQUESTS.get() else { std::process::exit(0) };
        // Without a listener, the process has stopped already.
        let _ = requests.send(());
    }

    /// A listener that never fires, since Windows has no SIGHUP.
    #[derive(Debug)]
    pub struct Hangups(());

    impl Hangups {
        /// Never fails.
        pub fn listen() -> io::Result<Self> {
            Ok(Self(()))
        }

        /// Never returns.
        pub async fn recv(&mut self) -> Option<()> {
            std::future::pending().await
        }
    }

    /// Does nothing, since Windows has no such signal.
    pub fn survive_file_size_limit() {}

    /// Does nothing, since Windows has no such signal.
    pub fn survive_broken_pipes() {}
}
