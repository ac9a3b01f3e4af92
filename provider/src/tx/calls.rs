//! Redirect calls made in a transaction, which are queued until it commits.

use super::Tx;
use crate::redirect::{Argument, Caller, Queued, Request, sealed};
use crate::shared::error::Result;

impl sealed::Sealed for Tx {}

impl Caller for Tx {
    type Answer<A: Argument> = Result<()>;
    type Answers<A: Argument> = Result<()>;

    fn one<A: Argument>(&self, request: Result<Request>) -> Result<()> {
        self.queue(Queued::new(request?));
        Ok(())
    }

    fn each<A: Argument>(&self, request: Result<Request>) -> Result<()> {
        let request = request?;
        for place in 0..request.method.groups().unwrap_or(0) {
            self.one::<A>(Ok(Request { place, ..request.clone() }))?;
        }
        Ok(())
    }
}
