//! Child processes: their groups, their names, and a channel to them. The caller spawns and waits.

use std::io;
#[cfg(unix)]
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};

#[cfg(unix)]
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};

/// Whether the file of a running program can be removed or replaced.
pub const CAN_REPLACE_RUNNING: bool = cfg!(unix);

/// Gives the child a process group of its own, which the terminal's Ctrl-C does not reach.
pub fn set_own_group(command: &mut Command) -> &mut Command {
    cfg_select! {
        unix => { command.process_group(0) }
        _ => {
            const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;
            std::os::windows::process::CommandExt::creation_flags(command, CREATE_NEW_PROCESS_GROUP)
        }
    }
}

/// On Linux, makes the kernel kill the child when the thread that spawns it ends, also with its process. Elsewhere, the
/// child must watch a pipe.
#[cfg_attr(
    target_os = "linux",
    expect(unsafe_code, reason = "only the child can ask for it, before its program starts")
)]
pub fn end_with_thread(command: &mut Command) -> &mut Command {
    #[cfg(target_os = "linux")]
    // SAFETY: the closure makes one system call, which is async-signal-safe, and it allocates nothing.
    unsafe {
        command.pre_exec(|| Ok(rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?));
    }
    command
}

/// Returns the resident memory of a child that has not been reaped, or `None` on a system without `/proc`.
pub fn resident_bytes(child: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{child}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(line.trim_end_matches("kB").trim().parse::<u64>().ok()? * 1024)
}

/// Lets the child see this process's name as its own, since a program may select its game by its name.
pub fn pass_own_name(command: &mut Command) -> &mut Command {
    #[cfg(unix)]
    command.arg0(std::env::args_os().next().unwrap_or_default());
    command
}

/// Runs the command in place of this process. It returns only an error.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn exec(command: &mut Command) -> io::Error {
    cfg_select! {
        unix => { command.exec() }
        _ => { crate::needs_unix("this command") }
    }
}

/// Sends SIGTERM to the group of a child that has not been reaped.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn terminate_group(leader: u32) -> io::Result<()> {
    cfg_select! {
        unix => { Ok(kill_process_group(pid(leader)?, Signal::TERM)?) }
        _ => { Err(crate::needs_unix("a signal to a process group")) }
    }
}

/// Sends SIGKILL to the group of a child that has not been reaped.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn kill_group(leader: u32) -> io::Result<()> {
    cfg_select! {
        unix => { Ok(kill_process_group(pid(leader)?, Signal::KILL)?) }
        _ => { Err(crate::needs_unix("a signal to a process group")) }
    }
}

/// Returns whether SIGTERM has ended a process that had no handler for it.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn was_terminated(status: ExitStatus) -> bool {
    cfg_select! {
        unix => { status.signal() == Some(Signal::TERM.as_raw()) }
        _ => { false }
    }
}

/// Returns whether the kernel has stopped a child's group because one of its processes used the terminal.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn waits_for_terminal(child: u32) -> bool {
    cfg_select! {
        unix => {
            let Ok(child) = pid(child) else { return false };
            // It fails if the child has just exited.
            let status = waitid(WaitId::Pid(child), WaitIdOptions::STOPPED | WaitIdOptions::NOHANG);
            let signal = status.ok().flatten().and_then(|status| status.stopping_signal());
            matches!(signal.and_then(Signal::from_named_raw), Some(Signal::TTIN | Signal::TTOU))
        }
        _ => { false }
    }
}

#[cfg(unix)]
fn pid(id: u32) -> io::Result<Pid> {
    id.try_into().ok().and_then(Pid::from_raw).ok_or_else(|| io::ErrorKind::InvalidInput.into())
}

/// Quotes an argument for a command that a user pastes into this system's shell.
pub fn quote(word: &str) -> String {
    let plain = if cfg!(windows) { r"-_=./:\" } else { "-_=.,/:" };
    if word.chars().all(|it| it.is_ascii_alphanumeric() || plain.contains(it)) {
        return word.to_owned();
    }

    match cfg!(windows) {
        true => format!("\"{}\"", word.replace('"', "\"\"")),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

/// The parent's end of a two-way channel to a child. On Windows no value of it is made.
pub type Channel = cfg_select! {
    unix => { tokio::net::UnixStream }
    _ => { tokio::io::Empty }
};

/// Makes the child's standard input a two-way channel. `command` holds the child's end until it is dropped.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn open_channel(command: &mut Command) -> io::Result<Channel> {
    cfg_select! {
        unix => {
            let (parent_end, child_end) = std::os::unix::net::UnixStream::pair()?;
            parent_end.set_nonblocking(true)?;
            command.stdin(std::os::fd::OwnedFd::from(child_end));
            Channel::from_std(parent_end)
        }
        _ => { Err(crate::needs_unix("a channel to a child process")) }
    }
}

/// Returns the child's end of [`open_channel`], or `None` if standard input is no such channel.
pub fn channel_to_parent() -> Option<impl io::Read + io::Write> {
    cfg_select! {
        unix => {
            let input = std::os::fd::AsFd::as_fd(&io::stdin()).try_clone_to_owned().ok()?;
            Some(std::os::unix::net::UnixStream::from(input)).filter(|socket| socket.local_addr().is_ok())
        }
        _ => { None::<io::Empty> }
    }
}
