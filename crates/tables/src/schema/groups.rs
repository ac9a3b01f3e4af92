//! Core: into how many groups something is divided, and whether a provider divides it as the storage does.
//!
//! Who finds a member's group by another count looks in the wrong place: what is there would seem to be gone. So the count is
//! set once, by whoever comes first, and another one is refused before anything is done.

use super::check::NAME_BYTES_MAX;
use super::shape::Schema;

/// Groups that one thing may have. A reader of all of them reads as many records.
pub const GROUPS_MAX: u32 = 4_096;
/// Things that are divided into groups, at one storage.
pub const GROUPED_MAX: usize = 1_000;

/// Something that is divided into groups.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grouping {
    pub name: String,
    pub count: u32,
}

impl Grouping {
    /// Errors: what is wrong with it, whatever the storage says.
    pub fn new(name: &str, count: u32) -> Result<Self, &'static str> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            return Err("a name has 1 to 64 bytes");
        }
        if !(1..=GROUPS_MAX).contains(&count) {
            return Err("there are 1 to 4,096 groups");
        }
        Ok(Self { name: name.to_owned(), count })
    }
}

/// One that can't be used, and the way out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Misfit {
    pub name: String,
    pub why: String,
}

/// Adds those that are not there yet to what is to be registered.
///
/// Errors: everything that does not fit.
pub fn merge(registered: &mut Schema, mine: &[Grouping]) -> Result<(), Vec<Misfit>> {
    let mut misfits = Vec::new();
    for Grouping { name, count } in mine {
        let why = match registered.groups.get(name) {
            Some(there) if there != count => format!(
                "`{name}` has {there} groups at the storage and {count} here; give it {there} again, or stop every provider \
                 and run `linkstead regroup --store PLACE --name {name} --groups {count}`"
            ),
            Some(_) => continue,
            None if registered.groups.len() >= GROUPED_MAX => {
                format!("`{name}` can't have groups: {GROUPED_MAX} others have")
            }
            None => {
                registered.groups.insert(name.clone(), *count);
                continue;
            }
        };
        misfits.push(Misfit { name: name.clone(), why });
    }
    if misfits.is_empty() { Ok(()) } else { Err(misfits) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grouping(name: &str, count: u32) -> Grouping {
        Grouping::new(name, count).unwrap()
    }

    /// Holds: Z-45.
    #[test]
    fn who_comes_first_says_how_many_there_are() {
        let mut schema = Schema::default();
        merge(&mut schema, &[grouping("arena", 128), grouping("Guild", 16)]).unwrap();
        merge(&mut schema, &[grouping("arena", 128)]).unwrap();
        let misfits = merge(&mut schema, &[grouping("arena", 64), grouping("Mail", 8)]).unwrap_err();
        assert_eq!(misfits.len(), 1);
        let words = "`arena` has 128 groups at the storage and 64 here; give it 128 again, or stop every provider and run \
                     `linkstead regroup --store PLACE --name arena --groups 64`";
        assert_eq!((misfits[0].name.as_str(), misfits[0].why.as_str()), ("arena", words));
        assert_eq!((schema.groups["arena"], schema.groups["Guild"]), (128, 16));
    }

    #[test]
    fn names_and_counts_are_bounded() {
        assert!(Grouping::new("", 1).is_err() && Grouping::new(&"a".repeat(65), 1).is_err());
        assert!(Grouping::new("a", 0).is_err() && Grouping::new("a", GROUPS_MAX + 1).is_err());
        let mut schema = Schema::default();
        for number in 0..GROUPED_MAX {
            merge(&mut schema, &[grouping(&number.to_string(), 1)]).unwrap();
        }
        assert!(merge(&mut schema, &[grouping("one more", 1)]).is_err());
        merge(&mut schema, &[grouping("7", 1)]).unwrap();
    }
}
