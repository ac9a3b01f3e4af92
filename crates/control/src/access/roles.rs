//! Roles, their grants per scope, and the permissions that follow for one request.

use agent::protocol::check_name as check_scope_name;
use agent::{Caller, Risk, Scope};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::api_error::{ApiError, Result};

const RULES_MAX: usize = 128;
const DESCRIPTION_BYTES_MAX: usize = 512;
const ANY: &str = "*";
/// The built-in functions whose arguments or results have addresses, players' texts, the stores' IDs of purchases,
/// saves or any record.
const PERSONAL: &[&str] = &[
    "economy.purchase.find",
    "economy.purchase.list",
    "player.lookup",
    "record.get",
    "record.history",
    "record.scan",
    "support.account.*",
    "support.erasure.*",
    "support.guild.search",
    "support.guild.show",
    "support.mail.list",
    "support.player.export",
    "support.player.search",
    "support.player.show",
    "support.report.*",
    "support.save.list",
    "support.save.show",
    "zone.events",
];

/// A named set of permissions.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Role {
    pub name: String,
    pub description: String,
    pub builtin: bool,
    pub functions: Vec<Rule>,
    pub permissions: Vec<Permission>,
}

/// Allows the matching functions up to a risk.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rule {
    /// A function id, a prefix such as `mail.*`, or `*`.
    pub pattern: String,
    pub risk: Risk,
}

/// A permission other than calling functions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Permission {
    /// Approve other operators' calls of the `danger` functions that one may call.
    Approve,
    /// Read the audit log.
    Audit,
    /// Manage operators, roles and tokens. It counts only in a grant for all scopes.
    Admin,
    /// Extend the pattern `*` to the functions that show players' personal data.
    PersonalData,
}

/// A role in some scopes.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Grant {
    pub role: String,
    /// A game, or `*`.
    #[serde(default = "any")]
    pub game: String,
    /// An environment, or `*`.
    #[serde(default = "any")]
    pub env: String,
}

fn any() -> String {
    ANY.to_owned()
}

/// Returns the roles that always exist and cannot be changed.
pub(crate) fn builtin() -> Vec<Role> {
    use Permission::{Admin, Approve, Audit, PersonalData};
    let role = |name: &str, description: &str, risk: Option<Risk>, permissions: &[Permission]| Role {
        name: name.to_owned(),
        description: description.to_owned(),
        builtin: true,
        functions: Vec::from_iter(risk.map(|risk| Rule { pattern: any(), risk })),
        permissions: permissions.to_vec(),
    };
    vec![
        role("viewer", "Calls read functions that show no personal data.", Some(Risk::Read), &[]),
        role("operator", "Calls read and write functions.", Some(Risk::Write), &[PersonalData]),
        role(
            "supervisor",
            "Calls all functions and approves danger calls.",
            Some(Risk::Danger),
            &[Approve, PersonalData],
        ),
        role("auditor", "Reads the audit log.", None, &[Audit]),
        role("admin", "Has every permission.", Some(Risk::Danger), &[Approve, Audit, Admin, PersonalData]),
    ]
}

impl Role {
    pub fn check(&self) -> Result<()> {
        super::check_name("role", &self.name)?;
        if self.functions.len() > RULES_MAX
            || self.description.len() > DESCRIPTION_BYTES_MAX
            || self.permissions.len() > 4
        {
            return Err(ApiError::invalid(format!(
                "a role has at most {RULES_MAX} function rules, 4 permissions and {DESCRIPTION_BYTES_MAX} bytes of \
                 description"
            )));
        }
        for Rule { pattern, .. } in self.functions.iter().filter(|rule| rule.pattern != ANY) {
            check_scope_name("function pattern", pattern.strip_suffix('*').unwrap_or(pattern))
                .map_err(|why| ApiError::invalid(format!("{why}; a '*' may follow")))?;
        }
        Ok(())
    }

    /// A pattern that names a function or its prefix is a choice, but `*` covers personal data only with its permission.
    fn rules_for(&self, function: &str) -> impl Iterator<Item = &Rule> {
        let is_personal = PERSONAL.iter().any(|pattern| matches(pattern, function));
        let is_covered_by_any = !is_personal || self.permissions.contains(&Permission::PersonalData);
        self.functions.iter().filter(move |rule| match rule.pattern.as_str() {
            ANY => is_covered_by_any,
            pattern => matches(pattern, function),
        })
    }
}

fn matches(pattern: &str, function: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == function, |prefix| function.starts_with(prefix))
}

impl Grant {
    pub fn everywhere(role: &str) -> Self {
        Self { role: role.to_owned(), game: any(), env: any() }
    }

    pub fn check(&self) -> Result<()> {
        super::check_name("role", &self.role)?;
        let mut names = [("game", &self.game), ("environment", &self.env)].into_iter();
        names.try_for_each(|(what, name)| match name.as_str() {
            ANY => Ok(()),
            name => check_scope_name(what, name).map_err(ApiError::invalid),
        })
    }

    /// `None` stands for all scopes.
    pub fn covers(&self, scope: Option<&Scope>) -> bool {
        (self.game == ANY || scope.is_some_and(|scope| scope.game == self.game))
            && (self.env == ANY || scope.is_some_and(|scope| scope.env == self.env))
    }
}

/// The operator of a request. The default has no name and no permissions.
#[derive(Debug, Clone, Default)]
pub(crate) struct Principal {
    pub name: String,
    pub grants: Vec<(Grant, Role)>,
    /// The name of the API token, if the request has one.
    pub token: Option<String>,
    pub read_only: bool,
    /// The CSRF token, if the request has a session cookie.
    pub csrf: Option<String>,
}

impl Principal {
    fn roles(&self, scope: Option<&Scope>) -> impl Iterator<Item = &Role> {
        self.grants.iter().filter(move |(grant, _)| grant.covers(scope)).map(|(_, role)| role)
    }

    fn rules(&self, scope: &Scope, function: &str) -> impl Iterator<Item = &Rule> {
        self.roles(Some(scope)).flat_map(move |role| role.rules_for(function))
    }

    pub fn may_view(&self, scope: &Scope) -> bool {
        self.roles(Some(scope)).next().is_some()
    }

    /// Returns whether the tasks and approvals of a function are visible.
    pub fn may_see(&self, scope: &Scope, function: &str) -> bool {
        self.rules(scope, function).next().is_some()
    }

    pub fn may_call(&self, scope: &Scope, function: &str, risk: Risk) -> bool {
        (risk == Risk::Read || !self.read_only) && self.rules(scope, function).any(|rule| rule.risk >= risk)
    }

    pub fn check_call(&self, scope: &Scope, function: &str, risk: Risk) -> Result<()> {
        if self.may_call(scope, function, risk) {
            return Ok(());
        }
        let cause = match self.read_only && risk != Risk::Read {
            true => "the token is read-only",
            false => "no role allows it; ask an administrator",
        };
        Err(ApiError::forbidden(format!("{} may not call {function} in {scope}: {cause}", self.name)))
    }

    /// `None` stands for all scopes.
    pub fn has(&self, permission: Permission, scope: Option<&Scope>) -> bool {
        self.roles(scope).any(|role| role.permissions.contains(&permission))
    }

    pub fn has_anywhere(&self, permission: Permission) -> bool {
        self.grants.iter().any(|(_, role)| role.permissions.contains(&permission))
    }

    pub fn is_admin(&self) -> bool {
        self.has(Permission::Admin, None)
    }

    /// Returns the context that a function receives.
    pub fn caller(&self, scope: &Scope, reason: &str) -> Caller {
        let mut caller = Caller::new(&self.name);
        caller.roles = self.roles(Some(scope)).map(|role| role.name.clone()).collect();
        reason.clone_into(&mut caller.reason);
        caller
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn may_read(role: Role, function: &str) -> bool {
        let principal =
            Principal { grants: vec![(Grant::everywhere(&role.name), role)], ..Principal::default() };
        let scope = Scope { game: "isles".to_owned(), env: "live".to_owned() };
        principal.may_call(&scope, function, Risk::Read)
    }

    #[test]
    fn personal_data_needs_its_permission_or_its_name() {
        let [viewer, operator, ..] = &builtin()[..] else { panic!("a role is missing") };
        for function in [
            "economy.purchase.find",
            "economy.purchase.list",
            "record.scan",
            "support.guild.search",
            "support.guild.show",
            "support.mail.list",
            "support.player.export",
            "support.report.show",
            "support.save.list",
            "zone.events",
        ] {
            assert!(!may_read(viewer.clone(), function), "{function}");
            assert!(may_read(operator.clone(), function), "{function}");
        }
        assert!(may_read(viewer.clone(), "match.list"));

        let reports = vec![Rule { pattern: "support.report.*".to_owned(), risk: Risk::Read }];
        assert!(may_read(Role { functions: reports, ..viewer.clone() }, "support.report.show"));
    }
}
