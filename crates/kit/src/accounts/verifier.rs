//! Login methods whose credentials another service issues.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;

use linkstead::authentication::Credential;
use linkstead::code;
use linkstead::prelude::*;

use super::AccountError;
use crate::common::error::misconfigured;
use crate::common::part::{Constructors, Make};
use crate::protection::OwnPins;

const BUILT_IN_METHODS: [&str; 6] = ["guest", "refresh", "password", "register", "forgot", "reset"];
pub(super) const SUBJECT_BYTES_MAX: usize = 768;

/// Validates the credentials of one login method. Register it with [`Kit::verifier`](crate::Kit::verifier).
pub trait Verifier: Send + Sync + 'static {
    /// Returns the user's permanent ID at the issuer, in 1 to 768 bytes. It runs outside transactions, and is dropped
    /// when the login times out.
    ///
    /// # Errors
    ///
    /// [`AccountError::WrongCredential`], [`AccountError::VerifierUnavailable`] or a code of the game.
    fn verify(&self, credential: &Credential) -> impl Future<Output = Result<String>> + Send;

    /// Makes the issuer revoke the game's authorization, for the request `Accounts.revoke_authorization`. It runs after
    /// [`verify`](Self::verify) has accepted the same credential, whose `name` is the authorization code.
    ///
    /// # Errors
    ///
    /// As `verify`, and by default [`AccountError::RevocationUnsupported`].
    fn revoke_authorization(&self, _credential: &Credential) -> impl Future<Output = Result<()>> + Send {
        std::future::ready(Err(AccountError::RevocationUnsupported.into()))
    }

    /// Returns the values that decide which player a subject is. They are stored, so their text must never change.
    #[doc(hidden)]
    fn pin(&self) -> String {
        String::new()
    }
}

type Call<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

/// [`Verifier`] as a trait object.
trait Erased: Send + Sync {
    fn verify<'a>(&'a self, credential: &'a Credential) -> Call<'a, String>;
    fn revoke_authorization<'a>(&'a self, credential: &'a Credential) -> Call<'a, ()>;
}

impl<V: Verifier> Erased for V {
    fn verify<'a>(&'a self, credential: &'a Credential) -> Call<'a, String> {
        Box::pin(Verifier::verify(self, credential))
    }

    fn revoke_authorization<'a>(&'a self, credential: &'a Credential) -> Call<'a, ()> {
        Box::pin(Verifier::revoke_authorization(self, credential))
    }
}

/// A verifier with its name, before it is built.
pub(super) struct Declared(String, Make<Box<dyn Erased>>);

/// The verifiers by name.
#[derive(Clone)]
pub(super) struct Verifiers(Arc<BTreeMap<String, Box<dyn Erased>>>);

impl Declared {
    pub fn new<V: Verifier>(name: &str, make: impl FnOnce(&Setup) -> Result<V> + Send + 'static) -> Self {
        let choice = format!("logins.{name}");
        let open = move |setup: &Setup| -> Result<Box<dyn Erased>> {
            let verifier = make(setup)?;
            OwnPins::open(setup)?.add(choice, verifier.pin());
            Ok(Box::new(verifier))
        };
        Self(name.to_owned(), Box::new(open))
    }
}

impl Verifiers {
    pub fn open(setup: &Setup, constructors: &Constructors) -> Result<Self> {
        setup.shared(|| {
            let mut verifiers = BTreeMap::new();
            for Declared(name, make) in constructors.take() {
                let is_taken = BUILT_IN_METHODS.contains(&name.as_str()) || verifiers.contains_key(&name);
                if is_taken || !(1..=32).contains(&name.len()) {
                    let why =
                        format!("a verifier cannot be named {name:?}; use an unused name of 1 to 32 bytes");
                    return Err(misconfigured("kit", why));
                }
                verifiers.insert(name, make(setup)?);
            }
            Ok(Self(Arc::new(verifiers)))
        })
    }

    pub fn names(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }

    pub async fn revoke_authorization(&self, credential: &Credential) -> Result<()> {
        let verifier = self.0.get(&credential.method).ok_or(AccountError::RevocationUnsupported)?;
        verifier.revoke_authorization(credential).await
    }

    pub async fn verify(&self, credential: &Credential) -> Result<String> {
        let verifier = self.0.get(&credential.method).ok_or(AccountError::UnknownMethod)?;
        let subject = verifier.verify(credential).await?;
        if !(1..=SUBJECT_BYTES_MAX).contains(&subject.len()) {
            tracing::error!(
                verifier = credential.method,
                bytes = subject.len(),
                "refused a credential: its verifier must return a user ID of 1 to {SUBJECT_BYTES_MAX} bytes"
            );
            return Err(Error::framework(&code::EXCEPTION, "the verifier returned an invalid user ID"));
        }
        Ok(subject)
    }
}
