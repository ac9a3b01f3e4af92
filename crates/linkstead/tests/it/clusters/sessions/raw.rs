//! A client that sends the session protocol's messages itself, and does nothing on its own.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use linkstead::identifiers::TypeId;
use linkstead::requests::{Push, Rpc};
use linkstead::testing::{Cluster, PATIENCE};
use net::Network;
use net::machine::Stream;
use prost::Message;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use wire::auth::{AUTH, Auth};
use wire::payload::{self, Family, Head};
use wire::session::message::{LoginOptions, LoginResult, Resume};

pub struct Raw {
    stream: Stream,
    pushes: VecDeque<(TypeId, Vec<u8>)>,
}

pub fn secret(byte: u8) -> Bytes {
    vec![byte; wire::session::SECRET_BYTES].into()
}

pub fn ticket(session: u64, current: &Bytes, next: u8, received: u64) -> LoginOptions {
    let resume = Resume { session, secrets: vec![current.clone()], next_secret: secret(next), received };
    LoginOptions { resume: Some(resume), ..resumable("") }
}

pub fn resumable(device: &str) -> LoginOptions {
    LoginOptions { resumable: true, device: device.to_owned(), ..LoginOptions::default() }
}

/// Returns the name of a result code.
fn name(result: i64) -> &'static str {
    wire::code::ALL.iter().find(|code| code.result() == result).map_or("unknown", |code| code.name)
}

impl Raw {
    /// Logs in or resumes on the linkd with this index. An error is the name of the code.
    pub async fn connect(
        cluster: &Cluster,
        linkd: usize,
        account: &str,
        options: &LoginOptions,
    ) -> Result<(Self, LoginResult), &'static str> {
        let stream = Network::machine().connect(&cluster.options(account).addrs[linkd]).await.unwrap();
        let (mut raw, mut body) = (Self { stream, pushes: VecDeque::new() }, Vec::new());
        wire::session::encode_auth(
            &Auth { account: account.as_bytes(), ..Auth::default() },
            options,
            &mut body,
        );
        let reply = raw.call(AUTH, &body).await?;
        Ok((raw, wire::session::decode_result(&reply).unwrap()))
    }

    pub async fn request<Q: Message, A: Message + Default>(
        &mut self,
        rpc: Rpc<Q, A>,
        request: Q,
    ) -> Result<A, &'static str> {
        Ok(A::decode(&*self.call(rpc.type_id, &request.encode_to_vec()).await?).unwrap())
    }

    /// Returns the next push of this type.
    pub async fn push<P: Push>(&mut self) -> P {
        loop {
            if let Some(at) = self.pushes.iter().position(|(type_id, _)| *type_id == P::TYPE_ID) {
                return P::decode(&*self.pushes.remove(at).unwrap().1).unwrap();
            }
            let (type_id, _, body) = self.read().await.unwrap();
            self.pushes.push_back((type_id, body));
        }
    }

    pub async fn expect_closed(&mut self) {
        while self.read().await.is_some() {}
    }

    async fn call(&mut self, type_id: TypeId, body: &[u8]) -> Result<Vec<u8>, &'static str> {
        let mut frame = BytesMut::new();
        payload::encode_frame(&mut frame, type_id, Head::request(1), |out| out.extend_from_slice(body));
        self.stream.write_all(&frame).await.map_err(|_| "closed")?;
        loop {
            match self.read().await.ok_or("closed")? {
                (_, Head { family: Family::Response, code: 0, .. }, body) => return Ok(body),
                (_, Head { family: Family::Response, code, .. }, _) => return Err(name(code)),
                (type_id, _, body) => self.pushes.push_back((type_id, body)),
            }
        }
    }

    async fn read(&mut self) -> Option<(TypeId, Head, Vec<u8>)> {
        let frame = async {
            let (module, protocol) =
                (self.stream.read_i32_le().await.ok()?, self.stream.read_i32_le().await.ok()?);
            let mut bytes = vec![0; self.stream.read_u32_le().await.ok()? as usize];
            self.stream.read_exact(&mut bytes).await.ok()?;
            let (head, body) = payload::decode(&bytes).unwrap();
            Some((linkstead::private::type_id(module, protocol), head, body.to_vec()))
        };
        tokio::time::timeout(PATIENCE, frame).await.expect("a frame or the end of the connection")
    }
}
