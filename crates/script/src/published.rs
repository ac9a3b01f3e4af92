//! Adds the declarations of published code to those of a process's folder. A provider then serves that code until its
//! own is released, and the matches of a removed type go on.

use std::collections::BTreeSet;

use linkstead::raw::Published;
use linkstead::transactions::TableId;

use crate::declarations::{Declarations, MatchDeclaration, ModuleType, Origin, ROUTES};
use crate::manifest::{self, MemberKind};
use crate::matches::HOOKS;
use crate::program::Program;
use crate::records::TableType;
use crate::stored_messages;

/// Returns the declarations for a start, and why they are not the folder's. Returns `None` if the folder's are complete.
pub(crate) fn combine(
    folder: &'static Origin,
    published: &Published,
) -> Option<(Declarations, Option<String>)> {
    // The start itself reports current code that fails to load.
    let load = |files: &_| {
        if *files == folder.files { Some(folder) } else { Origin::load(Clone::clone(files)).ok() }
    };
    let current = published.current.as_ref().and_then(load);
    let others: Vec<_> = current.into_iter().chain(published.of_matches.iter().filter_map(load)).collect();

    let led_by = |leader: &'static Origin| {
        let mut all = Declarations { folder: &folder.program, ..Declarations::new(leader).ok()? };
        all.other_modules = published.other_modules.iter().map(|(id, _)| *id).collect();
        all.keep_published_fields(current.map(|it| &it.program), published);
        let mut refusals: Vec<_> =
            all.tables.iter().flat_map(|(it, _)| published.refusals(&it.schema)).collect();
        refusals
            .extend(current.iter().flat_map(|it| stored_messages::conflicts(&it.program, &leader.program)));
        // A developer would rather lose the open rooms.
        let kept = current.iter().filter(|_| !published.reloads_on_save);
        refusals.extend(kept.flat_map(|it| stored_messages::changed_ticks(&it.program, &leader.program)));

        others.iter().for_each(|other| all.add_missing(other, published));
        Some((all, refusals))
    };

    let (all, refusals) = led_by(folder)?;
    if !refusals.is_empty()
        && let Some((all, _)) = current.and_then(led_by).filter(|(_, own)| own.is_empty())
    {
        return Some((all, Some(refusals.join("\n"))));
    }

    let removes_index = all.tables.iter().any(|(it, _)| !it.schema.removed_indexes.is_empty());
    (removes_index || others.iter().any(|it| !std::ptr::eq(*it, folder))).then_some((all, None))
}

impl Declarations {
    /// An index that the folder lacks is removed, once the published code lacks it too.
    fn keep_published_fields(&mut self, current: Option<&'static Program>, published: &Published) {
        let program = self.program;
        for (declared, (kind, _)) in program.manifest.tables.iter().zip(&mut self.tables) {
            let same = current.and_then(|it| {
                Some((it.manifest.tables.iter().find(|it| it.id == declared.id)?, &it.messages))
            });
            let mut removed = published.required_indexes(TableId(declared.id));
            // Code that fails to load may still need them.
            removed.retain(|_| current.is_some());

            if let Ok(combined) = TableType::new((declared, &program.messages), same, removed) {
                *kind = Box::leak(Box::new(combined));
            }
        }
    }

    /// Leaves out what conflicts with an earlier declaration, or with the storage. [`needs`](Self::needs) lists that.
    fn add_missing(&mut self, other: &'static Origin, published: &Published) {
        let manifest = &other.program.manifest;
        let is_free = |all: &Self, id: i32, name: &str| {
            let modules = all.modules.iter().map(|it| (it.declared.id, it.raw.descriptor.name));
            let mut taken = modules.chain(all.matches.iter().map(|it| (it.raw.module, it.raw.name)));
            let clashes = |it: (i32, &str)| it.0 == id || it.1 == name;
            !taken.any(clashes) && !published.other_modules.iter().copied().any(clashes)
        };

        for module in &manifest.modules {
            let is_new = is_free(self, module.id, &module.name);
            self.add_members(module, &other.program, is_new);
        }
        for game in &manifest.matches {
            if is_free(self, game.id, &game.name) {
                self.matches.extend(MatchDeclaration::new(game, &other.program));
            } else if let Some(own) =
                self.matches.iter_mut().find(|it| it.raw.module == game.id && it.raw.name == game.name)
            {
                own.declared.push(game);
            }
        }

        for table in &manifest.tables {
            let is_taken =
                self.tables.iter().any(|(it, _)| it.schema.id.0 == table.id || it.schema.name == table.name);
            if !is_taken && let Ok(kind) = TableType::new((table, &other.program.messages), None, Vec::new())
            {
                let kind = &*Box::leak(Box::new(kind));
                self.tables.extend(published.refusals(&kind.schema).is_empty().then_some((kind, true)));
            }
        }
        for work in &manifest.work {
            if !self.has_work(work) {
                self.work.push((work, true));
            }
        }
        self.has_routes |= !manifest.routes.is_empty();
        self.hooks.extend(manifest.hooks.iter().map(|it| it.name.as_str()));
    }

    fn has_work(&self, work: &manifest::Work) -> bool {
        self.work.iter().any(|(it, _)| it.kind == work.kind && it.name == work.name)
    }

    /// A game-master function is left out, since a module in Rust may have its ID by now.
    fn add_members(&mut self, module: &'static manifest::Module, program: &'static Program, is_new: bool) {
        let members =
            module.members.iter().filter(|it| it.kind != MemberKind::Function).map(|it| (it, program));
        if is_new {
            let added = ModuleType::new(module, members.collect(), program);
            return self.modules.extend(added.map(|it| ModuleType { functions: Vec::new(), ..it }));
        }

        let Some(own) = self.modules.iter_mut().find(|it| it.declared.id == module.id) else { return };
        let missing = members.filter(|(it, _)| own.members.iter().all(|(known, _)| known.name != it.name));
        let all = own.members.iter().copied().chain(missing).collect();
        if let Ok(combined) = ModuleType::new(own.declared, all, self.program) {
            *own = ModuleType { functions: std::mem::take(&mut own.functions), ..combined };
        }
    }

    /// Returns the declarations without which this process would fail players of a version.
    pub fn needs(&self, version: &Program) -> BTreeSet<String> {
        let manifest = &version.manifest;
        let mut needs = BTreeSet::new();

        for module in manifest.modules.iter().filter(|it| !self.other_modules.contains(&it.id)) {
            let own =
                || self.modules.iter().filter(|it| it.declared.id == module.id).flat_map(|it| &it.members);
            let served = module.members.iter().filter(|it| it.kind.is_served());
            let lacking =
                served.filter(|it| !own().any(|(known, _)| known.name == it.name && known.kind == it.kind));
            needs.extend(lacking.map(|it| it.name.clone()));
        }

        for table in &manifest.tables {
            let Some(own) = self.table(&table.name).filter(|_| version.layouts.contains_key(&table.name))
            else {
                needs.insert(format!("table {}", table.name));
                continue;
            };
            let lacking = table
                .indexes
                .iter()
                .filter(|(name, it)| own.index_forms.get(*name) != Some(&format!("{it:?}")));
            needs.extend(lacking.map(|(name, _)| format!("index {}.{name}", table.name)));
        }

        needs.extend(
            manifest.work.iter().filter(|it| !self.has_work(it)).map(|it| format!("the {}", it.key())),
        );
        needs.extend(manifest.routes.first().filter(|_| !self.has_routes).map(|_| format!("the {ROUTES}")));
        let hooks = manifest.hooks.iter().filter(|it| !self.hooks.contains(it.name.as_str()));
        needs.extend(hooks.map(|it| format!("the hook {}", it.name)));

        for game in manifest.matches.iter().filter(|it| !self.other_modules.contains(&it.id)) {
            let own = self.matches.iter().find(|it| it.raw.module == game.id && it.raw.name == game.name);
            let own = own.map_or(&[][..], |it| &it.declared);
            let has_queues =
                game.queues.keys().all(|queue| own.iter().any(|it| it.queues.contains_key(queue)));
            let mut hooks = game.functions.iter().filter(|it| HOOKS.contains(&it.as_str()));

            if own.first().is_none_or(|it| it.timing() != game.timing())
                || !has_queues
                || !hooks.all(|hook| own.iter().any(|it| it.functions.contains(hook)))
            {
                needs.insert(format!("match {}", game.name));
            }
        }
        needs
    }
}
