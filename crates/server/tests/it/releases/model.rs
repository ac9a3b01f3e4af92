//! The rules of releases for a game of three parts, with no processes, bundles or waits.

/// The content of the code, of the prices and of the heroes.
pub type Content = [u32; 3];
pub const CODE: usize = 0;

#[derive(Debug, Clone, Copy)]
pub struct Change {
    pub part: usize,
    pub from: u32,
    pub to: u32,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Cause {
    Folder,
    Publication,
    Rollback,
}

#[derive(Debug, Clone)]
pub struct Model {
    pub versions: Vec<Content>,
    /// The released folders. The next one is compared with the last.
    pub folders: Vec<Content>,
    /// Each with its day.
    pub schedules: Vec<(u64, Change)>,
    history: Vec<(Change, Cause)>,
    /// The length of the history at the last release of a folder.
    released: usize,
}

impl Model {
    pub fn new(first: Content) -> Self {
        Self {
            versions: vec![first],
            folders: vec![first],
            schedules: Vec::new(),
            history: Vec::new(),
            released: 0,
        }
    }

    pub fn live(&self) -> Content {
        self.versions[self.versions.len() - 1]
    }

    /// `before` is the folder of the previous start.
    pub fn start(&mut self, folder: Content, before: Content, is_takeover: bool) {
        let last = self.folders[self.folders.len() - 1];
        let has_run = self.folders.contains(&folder) || self.versions.contains(&folder);
        if folder == last || folder == before || is_takeover && has_run {
            return;
        }

        let mut next = self.live();
        for part in 0..3 {
            let steps = |from: usize| self.history[from..].iter().filter(move |(step, _)| step.part == part);
            let mut since = steps(self.released);
            let was_undone = since
                .any(|(step, cause)| *cause == Cause::Publication && step.to == folder[part])
                && since.any(|(step, cause)| *cause == Cause::Rollback && step.from == folder[part]);
            let is_restored = steps(0).next_back().is_some_and(|(_, cause)| *cause == Cause::Rollback);
            let was_replaced = steps(0).any(|(step, cause)| {
                step.from == next[part]
                    && (*cause == Cause::Folder || *cause == Cause::Publication && step.to == last[part])
            });
            let has_no_conflict = part == CODE || next[part] == last[part] || is_restored && was_replaced;
            if folder[part] != last[part] && !was_undone && has_no_conflict {
                next[part] = folder[part];
            }
        }
        self.replace(next, Cause::Folder);
        self.folders.push(folder);
        self.released = self.history.len();
    }

    /// Returns `false` at a conflict.
    pub fn publish(&mut self, change: Change) -> bool {
        let mut next = self.live();
        let fits = apply(&mut next, change);
        self.replace(next, Cause::Publication);
        fits
    }

    pub fn begin_day(&mut self, day: u64) {
        while self.schedules.first().is_some_and(|(due, _)| *due <= day) {
            let (_, change) = self.schedules.remove(0);
            self.publish(change);
        }
    }

    pub fn replace(&mut self, mut next: Content, cause: Cause) {
        let live = self.live();
        let changed = (0..3).filter(|part| live[*part] != next[*part]);
        self.history.extend(changed.map(|part| (Change { part, from: live[part], to: next[part] }, cause)));
        self.versions.extend((next != live).then_some(next));
        self.schedules.retain(|(_, change)| apply(&mut next, *change));
    }
}

pub fn apply(content: &mut Content, Change { part, from, to }: Change) -> bool {
    let fits = content[part] == from || content[part] == to;
    content[part] = if fits { to } else { content[part] };
    fits
}
