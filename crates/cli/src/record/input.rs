//! Reads the value of `record set` from the command line, a file or standard input.

use std::path::Path;

use node::files;

use crate::Failed;

/// Size limit of the JSON. A request to an ops port may have 4 MiB.
const VALUE_BYTES_MAX: usize = 3 * 1024 * 1024;

/// Returns the JSON text. `-` stands for standard input.
pub fn value(argument: Option<&str>, file: Option<&Path>) -> Result<String, Failed> {
    let (source, read) = match (argument, file) {
        (Some(json), _) if json != "-" => return Ok(json.to_owned()),
        (_, Some(file)) if file != "-" => {
            (file.display().to_string(), files::read_text(file, VALUE_BYTES_MAX))
        }
        _ => ("standard input".to_owned(), files::read_text_from(&mut std::io::stdin(), VALUE_BYTES_MAX)),
    };
    read.map_err(|why| Failed::Usage(format!("failed to read the value: {source} {why}")))
}
