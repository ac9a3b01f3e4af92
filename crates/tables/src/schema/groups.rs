//! Core: checks a provider's group counts against the stored ones.
//!
//! With a different count, a provider would look for members in the wrong group and they would seem to be
//! missing. The first provider therefore sets the count, and any other count is rejected before use.

use super::check::NAME_BYTES_MAX;
use super::shape::Schema;

/// Maximum group count. Reading all groups reads that many records.
pub const GROUPS_MAX: u32 = 4_096;
/// Maximum number of partitionings in one storage.
pub(crate) const GROUPED_MAX: usize = 1_000;

/// A named partitioning and its group count.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grouping {
    pub name: String,
    pub count: u32,
}

impl Grouping {
    /// Validates the name and count, independently of the storage.
    pub fn new(name: &str, count: u32) -> Result<Self, &'static str> {
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            return Err("the name must have 1 to 64 bytes");
        }
        if !(1..=GROUPS_MAX).contains(&count) {
            return Err("the group count must be 1 to 4,096");
        }
        Ok(Self { name: name.to_owned(), count })
    }
}

/// A rejected partitioning, with the problem and its fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMismatch {
    pub name: String,
    pub why: String,
}

/// Adds new partitionings to the schema.
///
/// # Errors
///
/// All that conflict with it.
pub fn merge(registered: &mut Schema, mine: &[Grouping]) -> Result<(), Vec<GroupMismatch>> {
    let mut mismatches = Vec::new();
    for Grouping { name, count } in mine {
        let why = match registered.groups.get(name) {
            Some(there) if there != count => format!(
                "`{name}` is registered with {there} groups but declared with {count}; restore \
                     {there}, or stop every provider and run `linkstead regroup --store PLACE --name \
                     {name} --groups {count}`"
            ),
            Some(_) => continue,
            None if registered.groups.len() >= GROUPED_MAX => {
                format!(
                    "cannot register groups for `{name}`: the limit of {GROUPED_MAX} partitioned names is \
                     reached"
                )
            }
            None => {
                registered.groups.insert(name.clone(), *count);
                continue;
            }
        };
        mismatches.push(GroupMismatch { name: name.clone(), why });
    }
    if mismatches.is_empty() { Ok(()) } else { Err(mismatches) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grouping(name: &str, count: u32) -> Grouping {
        Grouping::new(name, count).unwrap()
    }

    /// Holds: Z-45.
    #[test]
    fn first_registration_fixes_the_count() {
        let mut schema = Schema::default();
        merge(&mut schema, &[grouping("arena", 128), grouping("Guild", 16)]).unwrap();
        merge(&mut schema, &[grouping("arena", 128)]).unwrap();
        let mismatches = merge(&mut schema, &[grouping("arena", 64), grouping("Mail", 8)]).unwrap_err();
        assert_eq!(mismatches.len(), 1);
        let words = "`arena` is registered with 128 groups but declared with 64; restore 128, or stop every \
             provider and run `linkstead regroup --store PLACE --name arena --groups 64`";
        assert_eq!((mismatches[0].name.as_str(), mismatches[0].why.as_str()), ("arena", words));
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
