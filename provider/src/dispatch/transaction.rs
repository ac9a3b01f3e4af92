//! Runs a client's request whose handler is a transaction. The handler's types stay in two closures.

use prost::DecodeError;
use tables::Durability;
use wire::code;

use super::module::{Start, count_one_way};
use super::replier::Replier;
use crate::gateway::commit_queue::ReplyOrder;
use crate::gateway::send::Body;
use crate::shared::error::Error;
use crate::tx::drive::{RunOptions, Running, drive};
use crate::tx::{Tx, once};

/// Validates a request, and returns its handler.
pub(super) type Decode = Box<dyn Fn(&[u8]) -> Result<RequestHandler, DecodeError> + Send + Sync>;

/// Starts one attempt on the request, whose bytes it decodes again for each retry.
pub(super) type RequestHandler = Box<dyn FnMut(Tx, &[u8]) -> Result<Running, DecodeError> + Send>;

/// Returns the table's entry for a handler. `field` is the tag of the request id, or 0.
pub(super) fn start(replier: Replier, field: u32, decode: Decode) -> Start {
    Box::new(move |cx, answer, body| {
        let body = once::Body::new(field, body);
        let mut handler = decode(&body.bytes)?;
        let replier = replier.clone();
        let one_way = count_one_way(&cx, answer);

        Ok(Box::pin(async move {
            let _one_way = one_way;
            let protocol = replier.protocol;
            let order = ReplyOrder::new(answer, protocol.parallel, replier.interceptors.is_some());
            let mut attempt = |tx| {
                handler(tx, &body.bytes)
                    .map_err(|error| Error::framework(&code::DECODE_ERROR, error.to_string()))
            };

            let result = match once::of(protocol.name, field, &cx, &body) {
                Ok(once) => {
                    let options = RunOptions {
                        protocol: protocol.name,
                        handler: answer.handler,
                        once,
                        durability: Durability::Memory,
                        order: Some(&order),
                    };
                    drive(&cx, &options, &mut attempt).await
                }
                Err(error) => Err(error),
            };
            if order.is_encoded() {
                return;
            }

            if let Some(session) = cx.session() {
                order.wait(session).await;
            }
            let later = replier.reply(&cx, answer, result.as_deref().map(Body::Encoded));
            if let Some(later) = later {
                drop(result);
                later.await;
            }
        }))
    })
}
