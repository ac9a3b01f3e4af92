//! The generated codec, compared with prost.

use anyhow::{Context, Result, ensure};
use prost::{Message, encoding};

use crate::driver::Driver;
use crate::messages::Everything;
use crate::random::Generator;
use crate::setup::{Login, Setup};
use crate::{Sdk, hex};

const SEEDS: u64 = 300;

/// Checks that each seed's bytes have the same meaning after the SDK has decoded and encoded them.
async fn recode(sdk: &Sdk, generate: fn(&mut Generator) -> Vec<u8>) -> Result<()> {
    let mut driver = Driver::start(sdk).await?;
    for seed in 0..SEEDS {
        let bytes = generate(&mut Generator::new(seed));
        let id = driver.begin("recode", &hex::encode(&bytes))?;
        driver
            .expect_reply(&id, &Everything::decode(&bytes[..])?)
            .await
            .with_context(|| format!("seed {seed}"))?;
    }
    driver.finish().await
}

pub async fn random_messages(sdk: &Sdk) -> Result<()> {
    recode(sdk, |random| random.message(2).encode_to_vec()).await
}

/// Unknown fields surround the known ones, also in a nested message.
pub async fn unknown_fields(sdk: &Sdk) -> Result<()> {
    const CHILD_TAG: u32 = 31;
    recode(sdk, |random| {
        let mut padded =
            || [random.unknown_fields(), random.message(0).encode_to_vec(), random.unknown_fields()].concat();
        let mut outer = padded();
        encoding::bytes::encode(CHILD_TAG, &padded(), &mut outer);
        outer
    })
    .await
}

/// Concatenated messages merge, and a repeated number is valid both packed and unpacked.
pub async fn merged_messages(sdk: &Sdk) -> Result<()> {
    recode(sdk, |random| {
        let mut bytes = [random.message(1).encode_to_vec(), random.message(1).encode_to_vec()].concat();
        encoding::sint64::encode_repeated(19, &[-1, i64::MIN], &mut bytes);
        encoding::uint32::encode_packed(20, &[0, u32::MAX], &mut bytes);
        bytes
    })
    .await
}

pub async fn malformed_messages(sdk: &Sdk) -> Result<()> {
    let mut driver = Driver::start(sdk).await?;
    let deep = (0..1000).fold(Vec::new(), |child, _| {
        let mut parent = Vec::new();
        encoding::bytes::encode(31, &child, &mut parent);
        parent
    });
    let cases = [
        ("a truncated varint", "2080"),
        ("a varint of 11 bytes", "20ffffffffffffffffffff01"),
        ("a truncated fixed64", "51010203"),
        ("a length beyond the end", "720561"),
        ("a length of 2^63", "7280808080808080808001"),
        ("the tag 0", "0001"),
        ("the wire type 7", "a70601"),
        ("a field that ends outside its parent", "8a01020a056162636465"),
        ("1,000 nested messages", &hex::encode(deep)),
    ];
    for (case, bytes) in cases {
        ensure!(hex::decode_message::<Everything>(bytes).is_err(), "prost accepts {case}");
        let id = driver.begin("recode", bytes)?;
        driver.expect_error(&id, "decode - 0").await.context(case)?;
    }
    driver.finish().await
}

/// Printed values expose a fault that the decoder and the encoder share. The messages also pass through the cluster.
pub async fn numbers_and_unicode(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let edges = [u64::MAX, 1 << 63, (1 << 63) - 1, (1 << 53) + 1].map(|number| Everything {
        an_int64: number as i64,
        a_uint64: number,
        a_sint64: number as i64,
        a_fixed64: number,
        an_sfixed64: number as i64,
        text: "\u{feff}é\0世界🎲".into(),
        ..Everything::default()
    });
    for message in edges.into_iter().chain((0..30).map(|seed| Generator::new(seed).message(1))) {
        let id = setup.driver.begin("fields", &hex::encode_message(&message))?;
        let (fields, expected) = (setup.driver.reply(&id).await?, message.fields());
        ensure!(fields == expected, "expected the fields `{expected}`, got `{fields}`");
        setup.driver.call("echo", &message, &message).await?;
    }
    setup.finish().await
}
