//! The table `[email]`, with the program and a real SMTP server on loopback.

use std::process::Command;
use std::time::Duration;

use expect_test::expect;
use linkstead::client::{Client, Credential, Error, Options};
use linkstead::crates::net::port;
use linkstead::testing::Result;
use linkstead_kit::accounts::{AccountError, PasswordRequests};
use linkstead_kit::messages::{DisplayName, Empty, VerificationCode};
use linkstead_kit::profiles::ProfileRequests;
use serde_json::{Value, json};
use servers::{Capture, Launcher, Process};

use crate::Folder;

const GUIDE: &str = include_str!("../../../../docs/guides/accounts.md");
const ANN: &str = "ann@example.com";
/// A password is hashed at a low priority, so a login takes seconds beside other tests.
const PATIENT: [&str; 3] = [
    "--set=linkd.auth_call_timeout=60s",
    "--set=linkd.auth_timeout=60s",
    "--set=provider.overload.threshold=2s",
];

/// A game with the guide's `[email]`, and the port and certificate of its SMTP server.
struct Site {
    folder: Folder,
    smtp_port: u16,
}

impl Site {
    fn new(security: &str) -> Result<Self> {
        let folder = Folder::new();
        let arguments = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=smtp -keyout smtp.key \
                         -out smtp.pem -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE";
        let made =
            Command::new("openssl").args(arguments.split(' ')).current_dir(folder.path("")).output()?;
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));

        let addr = port::reserve()?;
        let server = format!("'{addr}'\nsecurity = '{security}'\nca_file = 'smtp.pem'");
        let table = GUIDE.split("```").find_map(|block| block.strip_prefix("toml check-only")).unwrap();
        folder.write(&format!("name = 'game'\n{}", table.replace("\"smtp.example.com:587\"", &server)));
        Ok(Self { folder, smtp_port: addr.port() })
    }

    fn remove_lines(&self, keys: &[&str]) -> Result {
        let text = std::fs::read_to_string(self.folder.path("game.toml"))?;
        let kept: Vec<_> =
            text.lines().filter(|line| !keys.iter().any(|key| line.starts_with(key))).collect();
        self.folder.write(&kept.join("\n"));
        Ok(())
    }

    fn smtp(&self, security: &str) -> Process {
        // Only Debian's own interpreter has the package.
        let mut command = Command::new("/usr/bin/python3");
        command.args(["-c", include_str!("smtp_server.py"), &self.smtp_port.to_string(), security]);
        let mut server =
            Launcher::new(Capture::Both).start(command.current_dir(self.folder.path(""))).unwrap();
        server.wait_for("listening");
        server
    }
}

struct Game {
    process: Process,
    addr: String,
}

fn program(folder: &Folder, arguments: &str) -> Command {
    let mut command = Command::new(servers::ours::program("linkstead").unwrap());
    command.args(arguments.split(' ')).current_dir(folder.path("")).env_remove("CARGO_MANIFEST_DIR");
    command
}

impl Game {
    fn dev(folder: &Folder, password: &str) -> Self {
        let mut command = program(folder, "dev --base-port 0 --controls 0");
        command.args(PATIENT).env("SMTP_PASSWORD", password);
        let mut process = Process::spawn_with_log(command);
        let addr = process.wait_for("clients connect").rsplit(' ').next().unwrap().to_owned();
        Self { process, addr }
    }

    async fn log_in(&self, credential: Credential) -> Result<Client, Error> {
        let mut options = Options::credential(&self.addr, credential).without_reconnect();
        options.connect_timeout = Duration::from_secs(60);
        Client::connect(options).await
    }

    /// Registers an address, and requests its code.
    async fn register(&self, email: &str) -> Result<Client, Error> {
        let player =
            self.log_in(Credential::new("register").with_name(email).with_secret("forgotten")).await?;
        player.request(PasswordRequests::SEND_VERIFICATION, Empty::default()).await.map(|()| player)
    }
}

fn next_email(smtp: &mut Process) -> Value {
    serde_json::from_str(smtp.wait_for("email {").strip_prefix("email ").unwrap()).unwrap()
}

fn code_in(text: &str) -> String {
    text.split(|it: char| !it.is_ascii_digit()).rfind(|digits| digits.len() == 8).unwrap().to_owned()
}

async fn verify(player: &Client, text: &str) -> Result<(), Error> {
    player.request(PasswordRequests::VERIFY_EMAIL, VerificationCode::default().with_code(code_in(text))).await
}

/// The first name would otherwise be decoded to a line break and a header.
#[tokio::test(flavor = "multi_thread")]
async fn password_reset_needs_smtp() -> Result {
    for (security, name) in [("starttls", "=?utf-8?q?=0ABcc:x?="), ("tls", "Zoë, <b@c.d>")] {
        let site = Site::new(security)?;
        let mut smtp = site.smtp(security);
        let game = Game::dev(&site.folder, "s3cret");

        let ann = game.register(ANN).await?;
        let email = next_email(&mut smtp);
        assert_eq!(email["Subject"], "Your code to verify your email address");
        assert_eq!(email["From"], "My Game <noreply@example.com>");
        assert_eq!(email["has_login"], true);
        verify(&ann, email["body"].as_str().unwrap()).await?;

        ann.request(ProfileRequests::RENAME, DisplayName::default().with_name(name)).await?;
        let forgot = game.log_in(Credential::new("forgot").with_name(ANN)).await;
        assert!(forgot.is_err_and(|error| error.is(AccountError::CodeSent)));
        let email = next_email(&mut smtp);
        assert_eq!(email["Subject"], format!("A new password for {name}"));
        assert_eq!(email["recipients"], json!([ANN]));

        let code = code_in(email["body"].as_str().unwrap());
        assert_eq!(
            email["body"].as_str().unwrap().trim(),
            format!("Enter {code} in the game within 15 minutes.")
        );
        let reset = Credential::new("reset").with_name(ANN).with_secret("remembered").with_code(code);
        assert_eq!(game.log_in(reset).await?.account(), ann.account());
    }
    Ok(())
}

/// The SMTP server starts after several attempts, and after a restart of the game.
#[tokio::test(flavor = "multi_thread")]
async fn delivery_after_an_outage_needs_smtp() -> Result {
    let site = Site::new("starttls")?;
    let mut game = Game::dev(&site.folder, "s3cret");
    game.register(ANN).await?;
    game.process.wait_for("failed to send an email");
    game.process.signal("TERM");
    game.process.end();

    let mut game = Game::dev(&site.folder, "s3cret");
    let mut smtp = site.smtp("starttls");
    let email = next_email(&mut smtp);
    let ann = game.log_in(Credential::new("password").with_name(ANN).with_secret("forgotten")).await?;
    verify(&ann, email["body"].as_str().unwrap()).await?;

    smtp.kill();
    game.process.output();
    game.register("bob@example.com").await?;
    game.process.wait_for("failed to send an email");
    assert_eq!(next_email(&mut site.smtp("starttls"))["recipients"], json!(["bob@example.com"]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_address_in_plaintext_needs_smtp() -> Result {
    let site = Site::new("none")?;
    site.remove_lines(&["ca_file", "user", "password"])?;
    let mut smtp = site.smtp("none");
    let mut game = Game::dev(&site.folder, "");

    for (address, cause) in
        [("unknown@example.com", "ADDRESS does not exist"), ("=?x?q?a?=@example.com", "not valid")]
    {
        game.register(address).await?;
        let line = game.process.wait_for("dropping it");
        assert!(line.contains(cause), "{line}");
    }
    game.register(ANN).await?;
    assert_eq!(next_email(&mut smtp)["recipients"], json!([ANN]));
    Ok(())
}

/// The game never sends an email without its login, in plaintext, or to a server that it does not trust.
#[tokio::test(flavor = "multi_thread")]
async fn cause_of_a_failed_connection_needs_smtp() -> Result {
    for (security, password, cause) in [
        ("starttls", "not-the-password", "check email.user and email.password"),
        ("none", "s3cret", "failed to start TLS"),
        ("untrusted", "s3cret", "check email.security and email.ca_file"),
    ] {
        let site = Site::new("starttls")?;
        let mut smtp = site.smtp(security);
        if security == "untrusted" {
            std::fs::copy(Site::new("tls")?.folder.path("smtp.pem"), site.folder.path("smtp.pem"))?;
        }

        let mut game = Game::dev(&site.folder, password);
        game.register(ANN).await?;
        let line = game.process.wait_for("failed to send an email");
        assert!(line.contains(cause) && !line.contains(password), "{line}");
        assert!(!smtp.output().iter().any(|line| line.starts_with("email ")));
    }
    Ok(())
}

mod processes {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn only_dev_logs_a_code() -> Result {
        let folder = Folder::new();
        folder.write("name = 'game'\nparts = ['passwords']");
        let mut game = Game::dev(&folder, "");
        let ann = game.register(ANN).await?;
        verify(&ann, &game.process.wait_for("the code is shown here")).await?;
        drop(game);

        let addr = port::reserve()?.to_string();
        let mut command =
            program(&folder, &format!("serve --set=linkd.listen={addr} --set=linkd.ws_listen=off"));
        command.args(["--set=node.ops=127.0.0.1:0", "--set=control.http.listen=127.0.0.1:0"]);
        command.args(PATIENT);
        let mut game = Game { process: Process::spawn_with_log(command), addr };
        game.process.wait_for("game-1 ready");
        assert!(
            game.register("bob@example.com").await.is_err_and(|it| it.is(AccountError::CodesUnsupported))
        );
        Ok(())
    }
}

#[tokio::test]
async fn mistakes_name_their_lines() {
    let mut refusals = String::new();
    for keys in [
        "server = 'localhost'\nfrom = 'a@b.c'",
        "server = 'smtp.invalid:25'\nfrom = 'a@b.c'\nsecurity = 'none'",
        "server = 'localhost:25'\nfrom = 'My Game'\nsecurity = 'none'",
        "server = 'localhost:25'\nfrom = 'a@b.c'\nsecurity = 'none'\nuser = 'me'",
        "server = 'localhost:25'\nfrom = 'a@b.c'\nuser = 'me'\npassword = 's3cret'",
        "server = 'localhost:25'\nfrom = 'a@b.c'\nsecurity = 'none'\nuser = 'me'\npassword.env = 'UNSET_PASSWORD'",
        "server = 'localhost:25'\nfrom = 'a@b.c'\nverify = { subject = \"A\\nB\", body = '{code}' }\n\
         reset = { subject = 'A', body = 'B' }\nchange = { subject = '{nmae}', body = '{code}' }",
    ] {
        refusals += &(Folder::new().refusal(&format!("name = 'game'\n[email]\n{keys}")).await + "\n");
    }
    expect![[r#"
        game.toml:3: email.server: write a host and a port, as in "smtp.example.com:587"
        game.toml:5: email.security: only a server on loopback may be unencrypted; use starttls or tls
        game.toml:4: email.from: write one address, as in "My Game <noreply@example.com>"
        game.toml:6: email.user: add `password`, or remove this key
        game.toml:6: email.password: keep the secret out of this file; write either { file = "PATH" } or { env = "NAME" }
        game.toml:7: email.password: the variable UNSET_PASSWORD is not set, or not text; set it
        game.toml:5: email.verify: the subject must be one line of 1 to 200 characters
        game.toml:6: email.reset: the body needs {code}, and at most 10000 characters
        game.toml:7: email.change: {nmae} is no placeholder; use one of {code}, {minutes}, {name}
    "#]].assert_eq(&refusals);
}
