//! The ZIP archive of a workbook, and the XML of its parts.

use std::io::{self, BufReader, Cursor, Read};

use base::error::chain;
use bytes::Bytes;
use quick_xml::XmlVersion;
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::unreadable;

const UNPACKED_BYTES_MAX: u64 = 1024 * 1024 * 1024;

pub(super) struct Package {
    archive: ZipArchive<Cursor<Bytes>>,
    /// The path of each part, as `normal_path` returns it.
    paths: Vec<String>,
}

/// A piece of XML. Names have no prefix.
pub(super) enum Node<'a> {
    Start(&'a str, Attributes<'a>),
    End(&'a str),
    Text(&'a str),
}

#[derive(Clone, Copy)]
pub(super) struct Attributes<'a>(&'a BytesStart<'a>);

impl Package {
    pub fn open(bytes: Bytes) -> Result<Self, String> {
        let mut archive = ZipArchive::new(Cursor::new(bytes)).map_err(unreadable)?;
        let mut paths = Vec::new();
        let mut bytes_left = UNPACKED_BYTES_MAX;
        for index in 0..archive.len() {
            let entry = archive.by_index(index).map_err(unreadable)?;
            let size = entry.size();
            paths.push(normal_path(&String::from_utf8_lossy(entry.name_raw())));
            bytes_left =
                bytes_left.checked_sub(size).ok_or("the workbook exceeds 1 GiB unpacked; split it")?;
            // A stated size can be wrong.
            if io::copy(&mut entry.take(size + 1), &mut io::sink()).map_err(unreadable)? > size {
                return Err(unreadable("a part is larger than its stated size"));
            }
        }
        Ok(Self { archive, paths })
    }

    pub fn is_ods(&self) -> bool {
        self.paths.iter().any(|path| path == "/content.xml")
    }

    /// Passes the XML of a part to `visit`. `path` may be relative to any directory.
    pub fn read(
        &mut self,
        path: &str,
        mut visit: impl FnMut(Node<'_>) -> Result<(), String>,
    ) -> Result<(), String> {
        let end = normal_path(path);
        let found = self.paths.iter().enumerate().filter(|(_, path)| path.ends_with(&end));
        let (index, _) = found
            .min_by_key(|(_, path)| path.len())
            .ok_or_else(|| unreadable(format_args!("it lacks the part {path:?}")))?;
        let part = self.archive.by_index(index).map_err(unreadable)?;

        let mut reader = quick_xml::Reader::from_reader(BufReader::new(part));
        reader.config_mut().expand_empty_elements = true;
        let mut buffer = Vec::new();
        let mut depth = 0_usize;
        loop {
            buffer.clear();
            match reader.read_event_into(&mut buffer).map_err(|error| unreadable(chain(&error)))? {
                Event::Start(start) => {
                    depth += 1;
                    visit(Node::Start(start.local_name().into_inner(), Attributes(&start)))?;
                }
                Event::End(end) => {
                    depth = depth.saturating_sub(1);
                    visit(Node::End(end.local_name().into_inner()))?;
                }
                Event::Text(text) => visit(Node::Text(&text))?,
                Event::CData(text) => visit(Node::Text(&text))?,
                Event::GeneralRef(name) => {
                    let letter =
                        name.resolve_char_ref().map_err(|error| unreadable(chain(&error)))?.map(String::from);
                    let text = letter.as_deref().or_else(|| resolve_predefined_entity(&name));
                    visit(Node::Text(text.ok_or_else(|| unreadable("it has an unknown XML entity"))?))?;
                }
                Event::Eof if depth == 0 => return Ok(()),
                Event::Eof => return Err(unreadable(format_args!("the part {path:?} is cut off"))),
                _ => {}
            }
        }
    }
}

impl Attributes<'_> {
    /// Returns the first attribute with this name, which may have a prefix.
    pub fn get(self, name: &str) -> Option<String> {
        let mut all = self.0.attributes();
        let mut all = all.with_checks(false).flatten();
        let found = all.find(|it| it.key.local_name().into_inner() == name || it.key.into_inner() == name)?;
        Some(found.normalized_value(XmlVersion::Implicit1_0).ok()?.into_owned())
    }

    pub fn flag(self, name: &str) -> Option<bool> {
        self.get(name).map(|value| value == "1" || value == "true")
    }

    pub fn number(self, name: &str) -> Option<u32> {
        self.get(name)?.parse().ok()
    }
}

/// Programs differ in letter case and separators.
fn normal_path(path: &str) -> String {
    format!("/{}", path.replace('\\', "/").trim_start_matches(['.', '/']).to_lowercase())
}
