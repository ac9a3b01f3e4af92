//! Interprets a `mongodb://` or `mongodb+srv://` URL. Parameters that would weaken a guarantee are refused.

use std::fmt::Write;

use mongodb::options::ConnectionString;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::super::settings::DatabaseSettings;
use super::super::url::{Host, Parameter, Url};

const DEFAULT_PORT: u16 = 27_017;
/// The server's limit.
const NAME_BYTES_MAX: usize = 63;

/// The parameters that the driver interprets.
const PASSED: &str = "replicaset authsource authmechanism directconnection srvservicename srvmaxhosts \
    connecttimeoutms serverselectiontimeoutms heartbeatfrequencyms localthresholdms maxidletimems \
    tlscertificatekeyfile";
/// The parameters for which Linkstead has its own retries, pool, timeouts and encoding.
const IGNORED: &str = "appname retrywrites retryreads maxpoolsize minpoolsize maxconnecting waitqueuetimeoutms \
    sockettimeoutms wtimeoutms timeoutms compressors zlibcompressionlevel uuidrepresentation";

/// A validated URL. No file has been read yet.
pub(in crate::database) struct Options {
    pub connection: ConnectionString,
    pub database: String,
    pub ca_path: Option<String>,
}

impl Options {
    pub fn parse(settings: &DatabaseSettings) -> Result<Self, String> {
        let url = Url::parse(&settings.url, DEFAULT_PORT)?;
        let database =
            url.database.clone().ok_or("the URL names no database; end its hosts with /DATABASE")?;
        if database.len() > NAME_BYTES_MAX || database.contains(['/', '\\', '.', ' ', '"', '$', '\0']) {
            return Err(format!(
                "a database's name has at most {NAME_BYTES_MAX} bytes, and no space or /\\.\"$"
            ));
        }
        if ["admin", "config", "local"].contains(&database.as_str()) {
            return Err(format!(
                "the database {database} is MongoDB's own; name another, and set authSource if needed"
            ));
        }
        let is_srv = settings.url.trim_start().to_ascii_lowercase().starts_with("mongodb+srv:");
        let mut query = String::new();
        let mut ca_path = None;
        let mut tls = None;
        let mut implies_tls = is_srv || !url.hosts.iter().all(Host::is_local);
        for parameter in &url.parameters {
            let is_in = |list: &str| list.split(' ').any(|key| key == parameter.key);
            implies_tls |= parameter.key.starts_with("tls");
            match parameter.key.as_str() {
                "tls" | "ssl" => tls = tls.max(Some(parameter.flag()?)),
                "tlscafile" => ca_path = Some(parameter.value.clone()),
                "tlsinsecure" | "tlsallowinvalidcertificates" => {
                    if parameter.flag()? && settings.ca.is_none() {
                        query.push_str("&tlsAllowInvalidCertificates=true");
                    }
                }
                "authmechanism" if parameter.value.eq_ignore_ascii_case("MONGODB-AWS") => {
                    return Err(parameter.refused("selects AWS IAM, which is not supported; use a password"));
                }
                key if is_in(PASSED) => _ = write!(query, "&{key}={}", escaped(&parameter.value)),
                _ if is_in(IGNORED) => {}
                _ => check_concern(parameter)?,
            }
        }
        let tls = settings.ca.is_some() || tls.unwrap_or(implies_tls);
        // The driver's errors quote the URL, so it never sees the password in one.
        let text = format!("{}/{}?tls={tls}{query}", authority(&url, is_srv)?, escaped(&database));
        let mut connection = ConnectionString::parse(text).map_err(|error| error.kind.to_string())?;
        if let Some(credential) = &mut connection.credential {
            credential.password = settings.password.clone().or(url.password);
        }
        Ok(Self { connection, database, ca_path })
    }
}

/// Returns the scheme, the user and the hosts.
fn authority(url: &Url, is_srv: bool) -> Result<String, String> {
    let user = url.user.as_deref().map(|user| format!("{}@", escaped(user))).unwrap_or_default();
    let address = |host: &Host| match host {
        _ if host.is_socket() => escaped(&host.name),
        Host { name, port, .. } if name.contains(':') => format!("[{name}]:{port}"),
        Host { name, port, .. } => format!("{name}:{port}"),
    };
    match &url.hosts[..] {
        [Host { name, port: DEFAULT_PORT, .. }] if is_srv => Ok(format!("mongodb+srv://{user}{name}")),
        _ if is_srv => Err("a mongodb+srv URL has one host name and no port".to_owned()),
        hosts => Ok(format!("mongodb://{user}{}", hosts.iter().map(address).collect::<Vec<_>>().join(","))),
    }
}

/// Accepts a read or write concern only with the value that Linkstead uses anyway.
fn check_concern(parameter: &Parameter) -> Result<(), String> {
    let (required, risk) = match parameter.key.as_str() {
        "w" => ("majority", "a failover would lose acknowledged commits"),
        "journal" | "j" => ("true", "a power failure would lose acknowledged commits"),
        "readpreference" => ("primary", "a provider could load an old record"),
        "readconcernlevel" => ("linearizable", "a provider could load an old record"),
        _ => return Err(parameter.unsupported()),
    };
    if parameter.word() == required {
        return Ok(());
    }
    Err(parameter.refused(&format!("must be {required}, or {risk}; remove it")))
}

fn escaped(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

#[cfg(test)]
mod tests {
    use mongodb::options::Tls;

    use super::*;

    #[test]
    fn usual_urls_keep_their_password_and_select_tls() {
        for (url, has_tls) in [
            (
                "mongodb+srv://u:p@w/1@c0.ab.example.net/game?retryWrites=true&w=majority&appName=Cluster0",
                true,
            ),
            ("mongodb+srv://u:p%40w%2F1@c0.ab.example.net/game?tls=false", false),
            (" MongoDB://u:p@w/1@a:1,b,[::1]:2/game?replicaSet=rs-0&authSource=admin\n", true),
            ("mongodb://u:p@w/1@localhost,[::1]:2/game", false),
            ("mongodb://u:p@w/1@a/game?tls=false", false),
            ("mongodb://u:p@w/1@a/game?ssl=true&authMechanism=SCRAM-SHA-256&readPreference=primary", true),
            ("mongodb://u:p@w/1@a/game?tlsCAFile=ca.pem", true),
        ] {
            let settings = DatabaseSettings::new(url);
            assert_eq!(settings.check_url(), Ok(()));
            let Options { connection, database, .. } = Options::parse(&settings).unwrap();
            assert_eq!(database, "game");
            assert_eq!(matches!(connection.tls, Some(Tls::Enabled(_))), has_tls, "{url}");
            assert_eq!(connection.credential.unwrap().password.unwrap(), "p@w/1");
        }
    }

    #[test]
    fn refusals_name_the_cause_and_no_password() {
        for (rest, cause) in [
            ("/d?w=1", "`w` must be majority"),
            ("/d?journal=false", "`journal` must be true"),
            ("/d?readPreference=secondaryPreferred", "`readPreference` must be primary"),
            ("/d?readConcernLevel=majority", "`readConcernLevel` must be linearizable"),
            ("/d?authSource=$external&authMechanism=MONGODB-AWS", "AWS IAM, which is not supported"),
            ("/d?colour=blue", "`colour` is not supported"),
            ("/d?tlsCertificateKeyFilePassword=plum", "is not supported"),
            ("/d?connectTimeoutMS=soon", "connecttimeoutms"),
            ("/d?tlsCAFile=not-there", "tlsCAFile not-there"),
            ("/d?tlsCertificateKeyFile=not-there", "not-there"),
            ("/?w=majority", "names no database"),
            ("/admin", "MongoDB's own"),
            ("/a.b", "no space or"),
        ] {
            let error =
                DatabaseSettings::new(&format!("mongodb://u:plum@a{rest}")).check().unwrap_err().to_string();
            assert!(error.contains(cause) && !error.contains("plum"), "{error}");
        }
    }
}
