//! Writes small XLSX files, for the cells that need an exact form.

use std::io::{Cursor, Write};

const RELATIONS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";

#[derive(Default)]
pub struct Book<'a> {
    /// The XML of each row's cells.
    pub rows: Vec<String>,
    /// The number format of the style 1, or `id ` and the number of a built-in one.
    pub format: &'a str,
    pub merged: &'a [&'a str],
    /// The attributes of the sheet and of `calcPr`.
    pub state: &'a str,
    pub calculation: &'a str,
}

/// Returns text cells. Values are separated by commas.
pub fn texts(values: &str) -> String {
    values.split(',').map(|text| format!("<c t=\"inlineStr\"><is><t>{text}</t></is></c>")).collect()
}

/// Returns a number in the book's format.
pub fn number(value: f64) -> String {
    format!("<c s=\"1\"><v>{value}</v></c>")
}

impl Book<'_> {
    pub fn bytes(&self) -> Vec<u8> {
        let Self { state, calculation, .. } = self;
        let format = self.format.replace('"', "&quot;").replace('<', "&lt;");
        let rows: String = self.rows.iter().map(|cells| format!("<row>{cells}</row>")).collect();
        let merged: String =
            self.merged.iter().map(|range| format!("<mergeCell ref=\"{range}\"/>")).collect();
        let link = |kind, target| {
            format!(
                r#"<Relationships><Relationship Id="a" Type="{RELATIONS}/{kind}" Target="{target}"/></Relationships>"#
            )
        };
        let sheets = format!(r#"<sheets><sheet name="Sheet1" sheetId="1" r:id="a" {state}/></sheets>"#);
        let formats = format!(r#"<numFmts><numFmt numFmtId="164" formatCode="{format}"/></numFmts>"#);
        let id = self.format.strip_prefix("id ").unwrap_or("164");
        let styles = format!(r#"<cellXfs><xf numFmtId="0"/><xf numFmtId="{id}"/></cellXfs>"#);
        let parts = [
            ("_rels/.rels", link("officeDocument", "xl/workbook.xml")),
            ("xl/_rels/workbook.xml.rels", link("worksheet", "worksheets/a.xml")),
            (
                "xl/workbook.xml",
                format!(r#"<workbook xmlns:r="{RELATIONS}">{sheets}<calcPr {calculation}/></workbook>"#),
            ),
            ("xl/styles.xml", format!("<styleSheet>{formats}{styles}</styleSheet>")),
            (
                "xl/worksheets/a.xml",
                format!(
                    "<worksheet><sheetData>{rows}</sheetData><mergeCells>{merged}</mergeCells></worksheet>"
                ),
            ),
        ];

        let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (name, content) in parts {
            archive.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
            archive.write_all(content.as_bytes()).unwrap();
        }
        archive.finish().unwrap().into_inner()
    }
}
