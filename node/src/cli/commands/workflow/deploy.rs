//! `orbit deploy F…`: registers workflows, children first.

use std::path::PathBuf;
use std::sync::Arc;

use orbit_client::responses::RegisteredWorkflow;
use orbit_client::{self as client, Call, Client, Idempotency, Response};
use serde::Serialize;
use serde_json::value::RawValue;
use workflow::definition::Definition;
use workflow::document::{Format, Warning, registry_warnings};

use super::check::{LocalDefinitions, print_note, print_warning};
use super::order::children_first;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{help, source};
use crate::cli::output::{Output, OutputFormat, counted, wording};

/// Register workflows, children first. Each file is registered atomically; test case files are skipped.
#[derive(Debug, clap::Args)]
#[command(after_help = help::DEPLOY)]
pub(crate) struct Deploy {
    #[command(flatten)]
    files: source::Files,
    /// Register nothing if `orbit check` has warnings for these files.
    #[arg(long)]
    deny_warnings: bool,
    #[command(flatten)]
    remote: Remote,
}

/// A file that compiled without errors.
struct File {
    name: String,
    path: PathBuf,
    documents: Vec<(Arc<Definition>, Vec<Warning>)>,
}

/// The JSON output for several documents.
#[derive(Serialize)]
struct Registered {
    workflows: Vec<Box<RawValue>>,
}

impl RemoteCommand for Deploy {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let files = self.compile(output)?;
        if self.deny_warnings {
            deny_warnings(&files, output)?;
        }
        let files = children_first(files, |file| file.documents.iter().map(|(definition, _)| &**definition).collect());
        let mut responses = Vec::new();
        for file in &files {
            let response = self.register(file, client, output).await?;
            if self.remote.output == OutputFormat::Table {
                print(file, &response, output)?;
            }
            responses.push(response);
        }
        // Ask only now, because a later file may have updated the parents.
        if responses.iter().any(has_outdated_pins) {
            let documents = files.iter().flat_map(|file| &file.documents);
            let deployed = documents.map(|(one, _)| (one.name.clone(), one.version.to_string())).collect();
            super::pins::warn_after_deploy(client, &deployed, output).await;
        }
        match (self.remote.output, responses.as_slice()) {
            (OutputFormat::Table, _) => {}
            (format, [response]) => self.remote.show_text(format, &response.text, output),
            (format, responses) => {
                let mut workflows = Vec::new();
                for response in responses {
                    workflows.extend(documents(response)?);
                }
                let text = serde_json::to_string(&Registered { workflows });
                let text = text.map_err(|error| Error::System(error.to_string()))?;
                self.remote.show_text(format, &text, output);
            }
        }
        Ok(())
    }
}

impl Deploy {
    /// Compiles all files first, so that nothing is registered if any is invalid.
    fn compile(&self, output: &mut Output) -> Result<Vec<File>, Error> {
        let (mut files, mut faults, mut faulty) = (Vec::new(), 0, 0);
        for path in self.files.paths() {
            let name = path.display().to_string();
            // Skip test files, so that `orbit deploy *.yaml` works.
            if source::is_test_file(path) {
                output.note(format_args!("{name}: skipped, test cases are not deployed"));
                continue;
            }
            match source::compile(path)? {
                Ok(compiled) => {
                    compiled.iter().flat_map(|one| &one.notes).for_each(|note| print_note(&name, note, output));
                    let documents =
                        compiled.into_iter().map(|one| (Arc::new(one.compiled.definition), one.compiled.warnings));
                    files.push(File { name, path: path.clone(), documents: documents.collect() });
                }
                Err(found) => {
                    (faults, faulty) = (faults + found.list().len(), faulty + 1);
                    for fault in found.list() {
                        output.line(format_args!("{name}:{}", wording::fault(fault)));
                    }
                }
            }
        }
        if faults > 0 {
            return Err(Error::Faults { faults: counted(faults, "error"), files: counted(faulty, "file") });
        }
        if files.is_empty() {
            return Err(Error::OnlyCases);
        }
        Ok(files)
    }

    async fn register(&self, file: &File, client: &Client, output: &mut Output) -> Result<Response, Error> {
        let text = match source::read(&file.path)? {
            Ok(text) => text,
            Err(fault) => return Err(Error::Json { from: file.name.clone(), why: fault.to_string() }),
        };
        let json = source::format(&file.path) == Some(Format::Json);
        let media_type = if json { "application/json" } else { "application/yaml" };
        // The request is safe to retry: definitions are immutable, and registering the same one again changes nothing.
        let call = Call::post(["v1", "workflows"], Idempotency::Idempotent).body(media_type, text);
        let result = client.send(&call).await;
        if let Err(client::Error::Refused(refusal)) = &result
            && self.remote.output == OutputFormat::Table
        {
            for fault in refusal.faults() {
                output.line(fault.shown(&file.name));
            }
        }
        result.map_err(|error| match error {
            // Remove the validation errors from the refusal, because they were printed above with the file name.
            client::Error::Refused(mut refusal) if self.remote.output == OutputFormat::Table => {
                refusal.message = format!("{}: {}", file.name, refusal.message);
                refusal.details = serde_json::Value::Null;
                client::Error::Refused(refusal).into()
            }
            other => other.into(),
        })
    }
}

/// Fails if the files have warnings. Warnings that depend on the cluster, such as a task without a worker, are ignored.
fn deny_warnings(files: &[File], output: &mut Output) -> Result<(), Error> {
    let documents = || files.iter().flat_map(|file| file.documents.iter().map(move |document| (&file.name, document)));
    let known = LocalDefinitions(documents().map(|(_, (definition, _))| Arc::clone(definition)).collect());
    let mut count = 0;
    for (file, (definition, warnings)) in documents() {
        for warning in warnings.iter().chain(&registry_warnings(definition, &known)) {
            print_warning(file, warning, output);
            count += 1;
        }
    }
    if count == 0 { Ok(()) } else { Err(Error::Warnings(counted(count, "warning"))) }
}

/// Splits a response into one result per document.
fn documents(response: &Response) -> Result<Vec<Box<RawValue>>, client::Error> {
    #[derive(serde::Deserialize)]
    struct Several {
        workflows: Vec<Box<RawValue>>,
    }
    match response.read::<Several>() {
        Ok(several) => Ok(several.workflows),
        Err(_) => Ok(vec![response.read()?]),
    }
}

fn has_outdated_pins(response: &Response) -> bool {
    let read = |one: Box<RawValue>| serde_json::from_str::<serde_json::Value>(one.get()).ok();
    documents(response).into_iter().flatten().filter_map(read).any(|one| one["has_outdated_pins"] == true)
}

fn print(file: &File, response: &Response, output: &mut Output) -> Result<(), Error> {
    for document in documents(response)? {
        let read = serde_json::from_str(document.get());
        let registered: RegisteredWorkflow =
            read.map_err(|error| client::Error::NotUnderstood { why: error.to_string() })?;
        let RegisteredWorkflow { name, version, definition_hash, created, warnings } = registered;
        let describe = if created { wording::registered } else { wording::already_registered };
        output.line(format_args!("{}: {}", file.name, describe(format!("{name} {version}"), definition_hash)));
        for warning in warnings {
            output.line(format_args!("{}: warning: {warning}", file.name));
        }
    }
    Ok(())
}
