//! The client requests of export and erasure.

use linkstead::prelude::*;

use super::Privacy;
use super::export::Position;
use crate::common::error::KitError;
use crate::common::services::Proofs;
use crate::messages::{Empty, ExportOffset, ExportPiece, OwnProfile};

const PIECE_BYTES_MAX: usize = 256 * 1024;

/// The module `Privacy`.
pub struct PrivacyRequests(Privacy);

/// A session's export, until its last piece has been sent.
struct Export {
    /// The text from the piece that was sent last up to the end of its last chunk, and its offset in the document.
    text: String,
    offset: usize,
    /// The start of the rest.
    next: Option<Position>,
}

impl PrivacyRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Privacy::open(setup).map(Self)
    }

    /// Reads chunks until the piece is full. The session keeps it, so that the client may ask for it again.
    async fn piece(&self, cx: &Cx, mut export: Export) -> Result<ExportPiece> {
        while export.text.len() <= PIECE_BYTES_MAX
            && let Some(position) = &export.next
        {
            let (text, next) = self.0.exporter.chunk(cx.account(), position).await?;
            export.text += &text;
            export.next = next;
        }

        let json = export.text[..export.text.floor_char_boundary(PIECE_BYTES_MAX)].to_owned();
        if json.len() == export.text.len() {
            cx.remove_data::<Export>();
            return Ok(ExportPiece { json, next: 0 });
        }
        let next = u32::try_from(export.offset + json.len()).map_err(|_| KitError::DataTooLarge)?;
        cx.set_data(export)?;
        Ok(ExportPiece { json, next })
    }
}

#[module(id = 11201, name = "Privacy", choice = "hash_account", movable)]
impl PrivacyRequests {
    #[on_start]
    async fn check_tables(&self, _cx: &Cx) -> Result<()> {
        self.0.eraser.tables.start().await
    }

    /// Starts an export of the player's data, and returns its first piece.
    #[handler(level = "sheddable")]
    async fn export_data(&self, cx: &Cx, _request: Empty) -> Result<ExportPiece> {
        self.piece(cx, Export { text: String::new(), offset: 0, next: Some(Position::default()) }).await
    }

    /// Returns the piece of the export at an offset.
    #[handler]
    async fn export_more(&self, cx: &Cx, request: ExportOffset) -> Result<ExportPiece> {
        let export = cx.data::<Export>().ok_or(KitError::InvalidCursor)?;
        let offset = request.offset as usize;
        let rest = offset.checked_sub(export.offset).and_then(|sent| export.text.get(sent..));
        let text = rest.ok_or(KitError::InvalidCursor)?.to_owned();
        self.piece(cx, Export { text, offset, next: export.next.clone() }).await
    }

    /// Schedules the erasure of the player's account.
    #[handler]
    async fn request_erasure(&self, tx: &mut Tx, _request: Empty) -> Result<OwnProfile> {
        if let Some(proofs) = self.0.eraser.common.service::<dyn Proofs>()? {
            proofs.require(tx)?;
        }

        let player = tx.account().clone();
        self.0.request_erasure(tx, &player)?;
        self.0.eraser.profiles.own(tx, &player)
    }

    /// Cancels a scheduled erasure.
    #[handler]
    async fn cancel_erasure(&self, tx: &mut Tx, _request: Empty) -> Result<()> {
        let player = tx.account().clone();
        self.0.cancel_erasure(tx, &player)
    }
}
