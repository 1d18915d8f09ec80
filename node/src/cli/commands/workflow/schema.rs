//! `orbit schema`: JSON Schemas for editors.

use crate::cli::Error;
use crate::cli::output::Output;

pub(super) const TEST_SCHEMA: &str = include_str!("../../../../../schemas/orbit-test.schema.json");

/// Print the JSON Schema of workflow or test files, for completion in an editor.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  orbit schema > orbit-workflow.schema.json
  orbit schema test > orbit-test.schema.json

Then begin a YAML file with the comment:
  # yaml-language-server: $schema=orbit-workflow.schema.json")]
pub(crate) struct Schema {
    /// Kind of file.
    #[arg(value_enum, default_value_t = Kind::Workflow)]
    kind: Kind,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Kind {
    /// Workflow documents.
    Workflow,
    /// Test case files (.test.yaml).
    Test,
}

impl Schema {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let schema = match self.kind {
            Kind::Workflow => workflow::document::JSON_SCHEMA,
            Kind::Test => TEST_SCHEMA,
        };
        output.data(schema.trim_end());
        Vec::new()
    }
}
