//! Receives a designer's files from the console in pieces, checks them, and stores them as a bundle. Until the check,
//! the files are only in the memory of the provider that has received them.

use std::collections::BTreeMap;
use std::time::Duration;

use agent::protocol::{Caller, truncated};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use game_data::{Built, Problem, Problems};
use node::lock::Mutex;
use node::task::Boxed;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::declarations::Content;
use crate::error::{Result, invalid};
use crate::files::FilesConfig;
use crate::in_background;
use crate::operations::name_of;
use crate::subject::Subject;

/// A further upload replaces the one that has been idle for longest.
const UPLOADS_MAX: usize = 4;
const UPLOAD_BYTES_MAX: usize = 32 * 1024 * 1024;
const FILES_MAX: usize = 1_000;
const NAME_BYTES_MAX: usize = 256;
const IDLE_MAX: Duration = Duration::from_secs(600);
/// These limits keep a report within the size of a function's result.
const LISTED_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 1_000;
const INTERRUPTED: &str = "this provider lacks a part of the upload; upload the files again";

#[derive(Deserialize, JsonSchema)]
pub struct Piece {
    /// Any text that identifies the upload. Send all its calls to one provider.
    upload: String,
    /// The file's name or relative path.
    file: String,
    /// The number of the file's bytes before this piece.
    offset: usize,
    base64: String,
}

#[derive(Deserialize, JsonSchema)]
pub struct Finish {
    upload: String,
    /// The number of files that were sent.
    files: usize,
}

/// The result of the check of an upload.
#[derive(Default, Serialize, JsonSchema)]
pub struct Report {
    /// The stored bundle; absent if the files have errors.
    hash: Option<String>,
    error_count: usize,
    /// The first 100.
    errors: Vec<Finding>,
    warnings: Vec<Finding>,
    /// How cells are understood, such as the next times of a schedule.
    notes: Vec<Finding>,
    /// The files and sheets that belong to no table.
    ignored: Vec<String>,
    /// The tables without a file, which have the rows of the current version.
    kept: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
struct Finding {
    file: String,
    sheet: String,
    /// 0 for none.
    row: u32,
    column: String,
    text: String,
}

/// The unfinished uploads, by operator and id.
#[derive(Default)]
pub struct Staging {
    uploads: Mutex<BTreeMap<(String, String), Upload>>,
    /// A check of a large workbook takes much memory.
    checking: tokio::sync::Mutex<()>,
}

struct Upload {
    files: BTreeMap<String, Vec<u8>>,
    last_piece: Instant,
}

impl Staging {
    /// Receives a piece of a file.
    ///
    /// # Errors
    ///
    /// Fails if an earlier piece is missing, or the upload exceeds a limit.
    pub fn add(&self, piece: Piece, caller: &Caller) -> Result<()> {
        let Piece { upload, file, offset, base64 } = piece;
        if upload.len().max(file.len()) > NAME_BYTES_MAX {
            return Err(invalid(format_args!("a name exceeds {NAME_BYTES_MAX} bytes; shorten it")));
        }
        let piece = BASE64_STANDARD.decode(base64).map_err(invalid)?;
        let key = (name_of(caller), upload);

        let mut uploads = self.uploads.lock();
        uploads.retain(|_, it| it.last_piece.elapsed() < IDLE_MAX);
        // After an error, the upload stays removed.
        let mut files = uploads.remove(&key).map(|it| it.files).unwrap_or_default();
        let bytes = files.entry(file).or_default();
        if offset > bytes.len() {
            return Err(invalid(INTERRUPTED));
        }
        bytes.truncate(offset);
        bytes.extend(piece);
        if files.len() > FILES_MAX || files.values().map(Vec::len).sum::<usize>() > UPLOAD_BYTES_MAX {
            return Err(invalid(format_args!(
                "an upload has at most {FILES_MAX} files and 32 MiB; upload only the changed tables, or use `data upload`"
            )));
        }

        let oldest = uploads.iter().min_by_key(|(_, it)| it.last_piece).map(|(key, _)| key.clone());
        if let Some(oldest) = oldest.filter(|_| uploads.len() == UPLOADS_MAX) {
            uploads.remove(&oldest);
        }
        uploads.insert(key, Upload { files, last_piece: Instant::now() });
        Ok(())
    }

    /// Checks an upload, and stores its bundle if it has no errors.
    pub fn finish<'a>(
        &'a self,
        subject: &'a Subject,
        request: Finish,
        caller: &'a Caller,
    ) -> Boxed<'a, Result<Report>> {
        Box::pin(async move { self.check(subject, &name_of(caller), request).await })
    }

    async fn check(&self, subject: &Subject, operator: &str, request: Finish) -> Result<Report> {
        let Content::Tables(declared) = &subject.content else {
            return Err(invalid("only tables are uploaded"));
        };

        let _alone = self.checking.lock().await;
        let upload = self.uploads.lock().remove(&(operator.to_owned(), request.upload));
        let upload =
            upload.filter(|it| it.files.len() == request.files).ok_or_else(|| invalid(INTERRUPTED))?;
        let files: Vec<_> =
            upload.files.into_iter().map(|(name, bytes)| (name, Bytes::from(bytes))).collect();

        let schema = declared.schema.clone().context(subject.provider.clock.now());
        let options = FilesConfig::of(&subject.provider.settings).options().map_err(invalid)?;
        let current = subject.download(subject.read_catalog().await?.current()).await?;
        let base = current.hash().to_owned();
        let check = move || {
            Ok(schema.build_upload(&files, &current, &options).map(|it| (Report::of(&it), it.bundle)))
        };

        match in_background(check).await? {
            Ok((report, bundle)) => {
                subject.upload(&bundle, operator).await?;
                subject.note_kept(bundle.hash(), &report.kept, &base).await.map(|()| report)
            }
            Err(problems) => Ok(Report::of_errors(&problems)),
        }
    }
}

impl Report {
    fn of(built: &Built) -> Self {
        Self {
            hash: Some(built.bundle.hash().to_owned()),
            warnings: findings(&built.warnings),
            notes: findings(&built.notes),
            ignored: built
                .ignored
                .iter()
                .take(LISTED_MAX)
                .map(|place| short(place, NAME_BYTES_MAX))
                .collect(),
            kept: built.kept.clone(),
            ..Self::default()
        }
    }

    fn of_errors(problems: &Problems) -> Self {
        Self { error_count: problems.count(), errors: findings(problems.list()), ..Self::default() }
    }
}

fn findings(problems: &[Problem]) -> Vec<Finding> {
    let finding = |it: &Problem| Finding {
        file: it.file.clone(),
        sheet: short(&it.sheet, NAME_BYTES_MAX),
        row: it.row,
        column: it.column.clone(),
        text: short(&it.text, TEXT_BYTES_MAX),
    };
    problems.iter().take(LISTED_MAX).map(finding).collect()
}

fn short(text: &str, bytes_max: usize) -> String {
    truncated(text, bytes_max).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn displaced_upload_cannot_be_continued() {
        let staging = Staging::default();
        let add = |upload: usize, offset| {
            let piece = Piece { upload: upload.to_string(), file: "a".into(), offset, base64: "YQ==".into() };
            staging.add(piece, &Caller::new("ann")).map_err(|error| error.to_string())
        };
        (0..=UPLOADS_MAX).for_each(|upload| add(upload, 0).unwrap());
        assert_eq!(add(0, 1).unwrap_err(), INTERRUPTED);
        add(1, 1).unwrap();
        assert_eq!(add(1, 3).unwrap_err(), INTERRUPTED);
    }
}
