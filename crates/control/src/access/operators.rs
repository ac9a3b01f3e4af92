//! Operators, custom roles and set-up links. Every change is guarded by one revision key, so two concurrent changes
//! cannot together remove the last administrator.

use std::collections::BTreeMap;
use std::net::IpAddr;

use control_store::Write;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::roles::{Grant, Permission, Principal, Role, builtin};
use super::{Access, DAY_MS, check_name, password};
use crate::api_error::{ApiError, Result};
use crate::now_ms;
use crate::secret::{random_hex, sha256_hex};

pub(super) const LINK_PREFIX: &str = "setup/";
const OPERATOR_PREFIX: &str = "operator/";
const ROLE_PREFIX: &str = "role/";
const REVISION_KEY: &str = "access-revision";
const OPERATORS_MAX: usize = 1_000;
const ROLES_MAX: usize = 100;
const GRANTS_MAX: usize = 32;
const ATTEMPTS_MAX: usize = 32;

/// An operator, as the API shows it.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Operator {
    pub name: String,
    pub roles: Vec<Grant>,
    pub disabled: bool,
    pub has_password: bool,
    pub created_ms: u64,
}

/// An operator, as it is stored.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Account {
    pub(super) name: String,
    roles: Vec<Grant>,
    pub(super) disabled: bool,
    created_ms: u64,
    pub(super) password_hash: Option<String>,
    /// A session or token is valid while it has the current stamp. A new operator of the same name has others.
    pub(super) session_stamp: String,
    pub(super) token_stamp: String,
    /// The digest and the expiry of the link that sets the password.
    link: Option<(String, u64)>,
}

/// A link that makes an administrator.
#[derive(Serialize, Deserialize)]
struct AdminLink {
    expires_ms: u64,
    /// Whether it also works when operators exist.
    recovery: bool,
}

/// All operators and roles at one revision.
struct Roster {
    accounts: BTreeMap<String, Account>,
    roles: BTreeMap<String, Role>,
    links: BTreeMap<String, AdminLink>,
}

impl Account {
    fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            roles: Vec::new(),
            disabled: false,
            created_ms: now_ms(),
            password_hash: None,
            session_stamp: random_hex(16),
            token_stamp: random_hex(16),
            link: None,
        }
    }

    fn public(&self) -> Operator {
        let Self { name, roles, disabled, created_ms, password_hash, .. } = self.clone();
        Operator { name, roles, disabled, has_password: password_hash.is_some(), created_ms }
    }

    fn set_password(&mut self, hash: &str) {
        (self.password_hash, self.session_stamp, self.link) = (Some(hash.to_owned()), random_hex(16), None);
    }

    /// Returns the token of a new link, which replaces any earlier one.
    fn issue_link(&mut self) -> String {
        let token = random_hex(32);
        self.link = Some((sha256_hex(&token), now_ms() + DAY_MS));
        token
    }
}

impl Roster {
    fn account(&mut self, name: &str) -> Result<&mut Account> {
        self.accounts.get_mut(name).ok_or_else(|| ApiError::not_found("operator", name))
    }

    fn check_grants(&self, grants: &[Grant]) -> Result<()> {
        match grants.iter().find(|grant| !self.roles.contains_key(&grant.role)) {
            Some(grant) => Err(ApiError::invalid(format!("there is no role {:?}", grant.role))),
            None => Ok(()),
        }
    }

    fn check(&self) -> Result<()> {
        let is_admin = |grant: &Grant| {
            let role = self.roles.get(&grant.role);
            grant.covers(None) && role.is_some_and(|role| role.permissions.contains(&Permission::Admin))
        };
        let mut usable = self.accounts.values().filter(|one| !one.disabled && one.password_hash.is_some());
        if !usable.any(|account| account.roles.iter().any(is_admin)) {
            return Err(ApiError::conflict(
                "this would remove the last administrator; appoint another first",
            ));
        }
        if self.accounts.len() > OPERATORS_MAX || self.roles.len() > ROLES_MAX {
            let why =
                format!("the limit is {OPERATORS_MAX} operators and {ROLES_MAX} roles; delete one first");
            return Err(ApiError::conflict(why));
        }
        Ok(())
    }

    /// Returns whether `token` is an administrator's link, or an error if it is no valid link for `name`.
    fn check_link(&self, name: &str, token: &str) -> Result<bool> {
        let (digest, now) = (sha256_hex(token), now_ms());
        let is_open = |link: &AdminLink| link.expires_ms > now && (link.recovery || self.accounts.is_empty());
        let own = self.accounts.get(name).filter(|one| !one.disabled).and_then(|one| one.link.as_ref());
        match own {
            _ if self.links.get(&digest).is_some_and(is_open) => Ok(true),
            Some((stored, expires_ms)) if *stored == digest && *expires_ms > now => Ok(false),
            _ => Err(ApiError::bad_credentials(
                "the set-up link is wrong, used or expired; ask an administrator for a new one, or start an \
                 instance with --recover",
            )),
        }
    }
}

pub(crate) fn check_grants(grants: &[Grant]) -> Result<()> {
    if grants.len() > GRANTS_MAX {
        return Err(ApiError::invalid(format!("an operator has at most {GRANTS_MAX} roles")));
    }
    grants.iter().try_for_each(Grant::check)
}

fn account_key(name: &str) -> String {
    format!("{OPERATOR_PREFIX}{name}")
}

fn put(write: Write, account: &Account) -> Write {
    write.and_put(&account_key(&account.name), account)
}

impl Access {
    pub async fn needs_setup(&self) -> Result<bool, control_store::Error> {
        Ok(self.store.get::<u64>(REVISION_KEY).await?.is_none())
    }

    pub(super) async fn account(&self, name: &str) -> Result<Option<Account>> {
        if check_name("operator", name).is_err() {
            return Ok(None);
        }
        Ok(self.store.get(&account_key(name)).await?.map(|row| row.value))
    }

    /// Resolves the roles for every request, so that a change applies at once on all instances.
    pub(super) async fn principal(&self, account: &Account) -> Result<Principal> {
        let (builtin, mut grants) = (builtin(), Vec::new());
        for grant in &account.roles {
            let role = match builtin.iter().find(|role| role.name == grant.role) {
                Some(role) => Some(role.clone()),
                None => self.store.get(&format!("{ROLE_PREFIX}{}", grant.role)).await?.map(|row| row.value),
            };
            grants.extend(role.map(|role| (grant.clone(), role)));
        }
        Ok(Principal { name: account.name.clone(), grants, ..Principal::default() })
    }

    /// Returns the current permissions of an operator; none if it is deleted or disabled.
    pub async fn permissions_of(&self, name: &str) -> Result<Principal> {
        match self.account(name).await?.filter(|account| !account.disabled) {
            Some(account) => self.principal(&account).await,
            None => Ok(Principal::default()),
        }
    }

    pub async fn operators(&self) -> Result<Vec<Operator>> {
        let rows = self.store.scan_all::<Account>(OPERATOR_PREFIX).await?;
        Ok(rows.iter().map(|row| row.value.public()).collect())
    }

    pub async fn roles(&self) -> Result<Vec<Role>> {
        let custom = self.store.scan_all::<Role>(ROLE_PREFIX).await?;
        Ok(builtin().into_iter().chain(custom.into_iter().map(|row| row.value)).collect())
    }

    async fn roster(&self) -> Result<Roster> {
        let accounts = self.store.scan_all::<Account>(OPERATOR_PREFIX).await?;
        let links = self.store.scan_all::<AdminLink>(LINK_PREFIX).await?;
        Ok(Roster {
            accounts: accounts.into_iter().map(|row| (row.value.name.clone(), row.value)).collect(),
            roles: self.roles().await?.into_iter().map(|role| (role.name.clone(), role)).collect(),
            links: links
                .into_iter()
                .map(|row| (row.key[LINK_PREFIX.len()..].to_owned(), row.value))
                .collect(),
        })
    }

    /// Applies `edit`, which changes the roster and adds the same change to the write.
    async fn change<T>(&self, edit: impl Fn(&mut Roster, Write) -> Result<(Write, T)>) -> Result<T> {
        for _ in 0..ATTEMPTS_MAX {
            let revision = self.store.get::<u64>(REVISION_KEY).await?;
            let (version, number) = revision.map_or((0, 0), |row| (row.version, row.value));
            let mut roster = self.roster().await?;
            let (write, result) = edit(&mut roster, Write::put(REVISION_KEY, version, &(number + 1)))?;
            roster.check()?;
            if self.store.commit(write).await? {
                return Ok(result);
            }
        }
        Err(ApiError::busy("too many concurrent changes of operators and roles"))
    }

    /// Returns the token of a link that makes an administrator, for 24 hours. Unless it is for `recovery`, it
    /// works only while there is no operator.
    pub async fn issue_admin_link(&self, recovery: bool) -> Result<String, control_store::Error> {
        let (token, link) = (random_hex(32), AdminLink { expires_ms: now_ms() + DAY_MS, recovery });
        self.store.commit(Write::put(&format!("{LINK_PREFIX}{}", sha256_hex(&token)), 0, &link)).await?;
        Ok(token)
    }

    /// Validates a use of a link, and returns whether it makes an administrator.
    pub async fn check_link(&self, name: &str, token: &str, password: &str, address: IpAddr) -> Result<bool> {
        check_name("operator", name)?;
        password::check(password)?;
        self.begin_attempt(None, address).await?;
        let makes_admin = self.roster().await?.check_link(name, token)?;
        self.attempt_succeeded(name, address).await?;
        Ok(makes_admin)
    }

    /// Uses up a link. The operator's sessions and tokens end, since the password may have been stolen.
    pub async fn use_link(&self, name: &str, token: &str, password: &str) -> Result<Account> {
        let hash = self.hash_password(password).await?;
        self.change(|roster, mut write| {
            let makes_admin = roster.check_link(name, token)?;
            let account = roster.accounts.entry(name.to_owned()).or_insert_with(|| Account::new(name));
            if makes_admin {
                (account.roles, account.disabled) = (vec![Grant::everywhere("admin")], false);
                for digest in roster.links.keys() {
                    write = write.and_delete(&format!("{LINK_PREFIX}{digest}"));
                }
            }
            account.set_password(&hash);
            account.token_stamp = random_hex(16);
            Ok((put(write, account), account.clone()))
        })
        .await
    }

    /// Creates an operator. Without a password, also returns the token of a link that sets one.
    pub async fn create_operator(
        &self,
        name: &str,
        roles: &[Grant],
        password: Option<&str>,
    ) -> Result<(Operator, Option<String>)> {
        let mut account = Account { roles: roles.to_vec(), ..Account::new(name) };
        let mut token = None;
        match password {
            Some(password) => account.set_password(&self.hash_password(password).await?),
            None => token = Some(account.issue_link()),
        }
        self.change(|roster, write| {
            roster.check_grants(roles)?;
            if roster.accounts.insert(name.to_owned(), account.clone()).is_some() {
                return Err(ApiError::conflict(format!("the operator {name} exists already")));
            }
            Ok((put(write, &account), (account.public(), token.clone())))
        })
        .await
    }

    pub async fn update_operator(&self, name: &str, roles: &[Grant], disabled: bool) -> Result<Operator> {
        self.change(|roster, write| {
            roster.check_grants(roles)?;
            let account = roster.account(name)?;
            (account.roles, account.disabled) = (roles.to_vec(), disabled);
            if disabled {
                (account.session_stamp, account.link) = (random_hex(16), None);
            }
            Ok((put(write, account), account.public()))
        })
        .await
    }

    pub async fn delete_operator(&self, name: &str) -> Result<()> {
        self.change(|roster, write| {
            roster.accounts.remove(name).ok_or_else(|| ApiError::not_found("operator", name))?;
            Ok((write.and_delete(&account_key(name)), ()))
        })
        .await
    }

    /// Returns the token of a link that sets a new password. The old one works until then.
    pub async fn reset_operator(&self, name: &str) -> Result<(Operator, String)> {
        self.change(|roster, write| {
            let account = roster.account(name)?;
            let token = account.issue_link();
            Ok((put(write, account), (account.public(), token)))
        })
        .await
    }

    /// Replaces the password that was `verified`, and ends the operator's sessions.
    pub async fn change_password(&self, verified: &Account, new: &str) -> Result<Account> {
        let hash = self.hash_password(new).await?;
        self.change(|roster, write| {
            let account = roster.account(&verified.name)?;
            if account.session_stamp != verified.session_stamp {
                return Err(ApiError::conflict("the password was changed in the meantime; log in again"));
            }
            account.set_password(&hash);
            Ok((put(write, account), account.clone()))
        })
        .await
    }

    pub async fn put_role(&self, role: &Role) -> Result<()> {
        self.change(|roster, write| {
            if roster.roles.insert(role.name.clone(), role.clone()).is_some_and(|old| old.builtin) {
                return Err(ApiError::conflict(format!("{} is built in; choose another name", role.name)));
            }
            Ok((write.and_put(&format!("{ROLE_PREFIX}{}", role.name), role), ()))
        })
        .await
    }

    pub async fn delete_role(&self, name: &str) -> Result<()> {
        self.change(|roster, write| {
            if roster.roles.remove(name).ok_or_else(|| ApiError::not_found("role", name))?.builtin {
                return Err(ApiError::conflict(format!("{name} is built in and cannot be deleted")));
            }
            match roster.accounts.values().find(|one| one.roles.iter().any(|grant| grant.role == name)) {
                Some(user) => {
                    Err(ApiError::conflict(format!("{} has this role; remove it first", user.name)))
                }
                None => Ok((write.and_delete(&format!("{ROLE_PREFIX}{name}")), ())),
            }
        })
        .await
    }
}
