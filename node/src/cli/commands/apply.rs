//! The common part of the `apply` commands: reading files, and one request per document.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use orbit_client::{self as client, Call, Client, Response};
use orbit_server::internal::parse_error;
use workflow::document::Format;
use workflow::internal::yaml_payloads;
use workflow::value::Payload;

use crate::cli::Error;
use crate::cli::args::remote::Remote;
use crate::cli::args::source;
use crate::cli::output::{Output, OutputFormat, counted};

/// A schedule, limit or webhook in a file.
pub(super) trait Document: Sized {
    /// The resource, in the singular.
    const NOUN: &str;
    /// The word that messages use for the resource's identifier.
    const ID_TERM: &str;

    fn parse(json: &Payload) -> Result<Self, String>;

    fn id(&self) -> &str;

    /// Resolves the document's relative paths against the directory of its file.
    fn resolve_paths(&mut self, _directory: &Path) {}

    /// The error for an invalid file or document.
    fn invalid(location: String, why: String) -> Error;
}

/// A resource that one request creates or replaces.
pub(super) trait Replaceable: Document {
    /// The outcome and the warnings in the node's response.
    fn outcome(response: &Response) -> Result<(String, Vec<String>), client::Error>;
}

/// File arguments, with or without `-f`.
#[derive(Debug, clap::Args)]
pub(super) struct Files {
    /// YAML or JSON files, or - for stdin.
    #[arg(required_unless_present = "filename", value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The same as a FILE argument; may be repeated.
    #[arg(short, long, alias = "file", value_name = "FILE")]
    filename: Vec<PathBuf>,
}

impl Files {
    /// Parses all files into `(location, document)` pairs. Reports the first error of each invalid document.
    pub(super) fn load<D: Document>(&self) -> Result<Vec<(String, D)>, Error> {
        let (mut documents, mut errors, mut locations) = (Vec::new(), Vec::new(), BTreeMap::new());
        for path in self.filename.iter().chain(&self.files) {
            let (name, values) = read::<D>(path)?;
            for (index, json) in values.iter().enumerate() {
                let location = format!("{name}, {} {}", D::NOUN, index + 1);
                let result = D::parse(json).and_then(|mut document| {
                    document.resolve_paths(path.parent().unwrap_or(Path::new("")));
                    match locations.insert(document.id().to_owned(), location.clone()) {
                        Some(other) => {
                            Err(format!("the {} `{}` is already used in {other}", D::ID_TERM, document.id()))
                        }
                        None => Ok(document),
                    }
                });
                match result {
                    Ok(document) => documents.push((location, document)),
                    Err(why) => errors.push(D::invalid(location, why)),
                }
            }
        }
        if errors.is_empty() { Ok(documents) } else { Err(Error::Several(errors)) }
    }
}

/// Reads a file or stdin. Returns its name for messages, and one JSON value per document.
fn read<D: Document>(path: &Path) -> Result<(String, Vec<Payload>), Error> {
    let (name, text) = if path == Path::new("-") {
        let mut bytes = Vec::new();
        let result = std::io::stdin().read_to_end(&mut bytes);
        result.map_err(|error| source::Error::Unreadable { path: "stdin".into(), error })?;
        ("stdin".to_owned(), source::decode(&bytes))
    } else {
        (path.display().to_string(), source::read(path)?)
    };
    match text.map_err(|fault| fault.to_string()).and_then(|text| split(&text, source::format(path))) {
        Ok(values) if values.is_empty() => Err(D::invalid(name, format!("it contains no {}", D::NOUN))),
        Ok(values) => Ok((name, values)),
        Err(why) => Err(D::invalid(name, why)),
    }
}

/// Splits a text into documents. Each top-level value is one document, a list of them, or empty.
fn split(text: &str, format: Option<Format>) -> Result<Vec<Payload>, String> {
    let json: Result<Vec<Payload>, _> = serde_json::Deserializer::from_str(text).into_iter::<Payload>().collect();
    let values = match json {
        Ok(values) => values,
        Err(error) if format == Some(Format::Json) => {
            return Err(format!("invalid JSON: {}", parse_error::of_json(&error)));
        }
        Err(_) => yaml_payloads(text).map_err(|faults| faults.to_string().replace('\n', "; "))?,
    };
    let items = |value: Payload| serde_json::from_str::<Vec<Payload>>(value.as_str()).unwrap_or_else(|_| vec![value]);
    Ok(values.into_iter().filter(|value| !value.is_null()).flat_map(items).collect())
}

/// Sends one request per document and prints the outcomes. It continues if the node refuses a single document.
pub(super) async fn send_each<D: Replaceable>(
    documents: &[(String, D)],
    call: impl Fn(&D) -> Call,
    client: &Client,
    remote: &Remote,
    output: &mut Output,
) -> Result<(), Error> {
    let (mut applied, mut errors) = (Vec::new(), Vec::new());
    for (index, (_, document)) in documents.iter().enumerate() {
        let id = document.id();
        match client.send(&call(document)).await {
            Ok(response) => {
                let (outcome, warnings) = D::outcome(&response)?;
                output.warnings(id, &warnings);
                if remote.output == OutputFormat::Table {
                    output.line(format_args!("{id} {outcome}"));
                }
                applied.push(response.text.trim_end().to_owned());
            }
            Err(client::Error::Refused(mut refusal)) if concerns_one_document(&refusal.code) => {
                refusal.message = format!("{id}: {}", refusal.message);
                errors.push(Error::from(client::Error::Refused(refusal)));
            }
            Err(error) => {
                output.note(format_args!("stopped at {id}, with {} left", counted(documents.len() - index, D::NOUN)));
                errors.push(Error::from(error).with_next_step(|| "repeat the command".to_owned()));
                break;
            }
        }
    }
    if remote.output != OutputFormat::Table {
        remote.show_text(remote.output, &format!("{{\"{}s\":[{}]}}", D::NOUN, applied.join(",")), output);
    }
    if errors.is_empty() { Ok(()) } else { Err(Error::Several(errors)) }
}

/// True if an error code concerns only one document. False if all remaining documents would get the same error.
fn concerns_one_document(code: &str) -> bool {
    !matches!(code, "NO_LEADER" | "OVERLOADED" | "UNAUTHENTICATED" | "CLUSTER_FORMAT" | "NOT_FOUND")
}
