//! The verifiers of identity providers, against a mock on loopback. No test contacts a real service.

mod open_id;
mod platforms;

use std::fmt::Display;
use std::sync::Arc;

use axum::Router;
use axum::http::{StatusCode, Uri};
use linkstead::authentication::Credential;
use linkstead::crates::net::Tcp;
use linkstead_kit::accounts::{AccountError, Verifier};
use linkstead_kit::external::Endpoint;
use tokio::sync::watch;

const WRONG: &str = "wrong credential";
const NO_NONCE: &str = "nonce missing";
const UNAVAILABLE: &str = "unavailable";
/// The game's secret at the service, which no error may contain.
const SECRET: &str = "s3cret";

/// A service that records the queries and forms, and sends a prepared response. Without one, it lets the requests wait.
struct Mock {
    url: String,
    response: watch::Sender<Option<(StatusCode, String)>>,
    queries: watch::Sender<Vec<String>>,
}

impl Mock {
    fn start() -> Arc<Self> {
        let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
        let url = format!("http://{}/api", listener.local_addr().unwrap());
        let mock =
            Arc::new(Self { url, response: watch::Sender::default(), queries: watch::Sender::default() });
        let served = mock.clone();
        let handler = move |uri: Uri, form: String| async move {
            let query = uri.query().unwrap_or_default().to_owned();
            let request = if form.is_empty() { query } else { format!("{} {form}", uri.path()) };
            served.queries.send_modify(|queries| queries.push(request));
            served.response.subscribe().wait_for(Option::is_some).await.unwrap().clone().unwrap()
        };
        let router = Router::new()
            .route("/api", axum::routing::get(handler.clone()))
            .route("/api/{step}", axum::routing::post(handler));
        tokio::spawn(axum::serve(listener, router).into_future());
        mock
    }

    fn endpoint(&self) -> Endpoint {
        Endpoint::new(&self.url).unwrap().timeout(linkstead::testing::PATIENCE)
    }

    fn respond(&self, body: impl Display) {
        self.response.send_replace(Some((StatusCode::OK, body.to_string())));
    }

    fn fail(&self, status: StatusCode) {
        self.response.send_replace(Some((status, SECRET.to_owned())));
    }

    fn queries(&self) -> Vec<String> {
        self.queries.borrow().clone()
    }

    async fn requested(&self, count: usize) {
        self.queries.subscribe().wait_for(|queries| queries.len() >= count).await.unwrap();
    }
}

/// Returns the subject, or the kind of refusal.
async fn verify(verifier: &impl Verifier, secret: &str, code: &str) -> String {
    match verifier.verify(&Credential::new("test").with_secret(secret).with_code(code)).await {
        Ok(subject) => subject,
        Err(error) if error.to_string().contains(SECRET) => panic!("the error reveals the secret: {error}"),
        Err(error) if error.is(AccountError::WrongCredential) => WRONG.to_owned(),
        Err(error) if error.is(AccountError::NonceMissing) => NO_NONCE.to_owned(),
        Err(error) if error.is(AccountError::VerifierUnavailable) => UNAVAILABLE.to_owned(),
        Err(error) => panic!("unexpected error: {error}"),
    }
}
