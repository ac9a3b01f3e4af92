//! The test of an audience, for the parts that also work without segments.

use linkstead::prelude::*;

#[derive(Clone)]
pub(crate) struct Audiences {
    #[cfg(feature = "segments")]
    segments: Option<crate::segments::Segments>,
}

#[cfg_attr(not(feature = "segments"), allow(unused_variables))]
impl Audiences {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            #[cfg(feature = "segments")]
            segments: super::Common::open_if(setup, "segments", crate::segments::Segments::open)?,
        })
    }

    /// An empty audience has every player, and an unknown one has none.
    pub fn includes(&self, tx: &mut DbTx, player: &Account, audience: &str) -> Result<bool> {
        #[cfg(feature = "segments")]
        if let Some(segments) = &self.segments {
            return segments.includes(tx, player, audience);
        }
        Ok(audience.is_empty())
    }

    /// Checks the column `audience`.
    #[cfg(feature = "rewards")]
    pub fn check(check: &mut linkstead::data::Check<'_>, audience: Option<&str>) {
        let Some(audience) = audience else { return };
        #[cfg(feature = "segments")]
        crate::segments::check_audience(check, "audience", audience);
        #[cfg(not(feature = "segments"))]
        check.require(false, "audience", "an audience needs the kit's part `segments`");
    }
}
