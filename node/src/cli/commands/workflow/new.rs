//! `orbit new`: writes a project from the files in `examples/first-workflow/`.

use std::fs;
use std::path::PathBuf;

use super::schema::TEST_SCHEMA;
use crate::cli::Error;
use crate::cli::output::Output;

const NAME_BYTES_MAX: usize = 64;

macro_rules! example {
    ($path:literal) => {
        include_str!(concat!("../../../../../examples/first-workflow/", $path))
    };
}

/// Create a project with a workflow, a worker and tests.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  orbit new signup --language python

It needs no network, and overwrites no file. The SDKs are not published, so the project's first `make test` or \
`make run` installs its SDK from the checkout of Orbit that the variable ORBIT_SOURCE names.")]
pub(crate) struct New {
    /// Directory of the project. Its last part is the project's name.
    name: PathBuf,
    /// Language of the worker.
    #[arg(long, value_enum, ignore_case = true)]
    language: Language,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Language {
    Python,
    Typescript,
    Go,
    Java,
    Rust,
}

/// The parts of a project that depend on its language.
struct Template {
    tools: &'static str,
    make_rules: &'static str,
    ignored: &'static str,
    worker: File,
    worker_test: File,
    others: &'static [File],
}

/// A path in the project, and its text.
type File = (&'static str, &'static str);

impl New {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        if let Err(error) = self.write() {
            return vec![error];
        }
        let directory = self.name.to_string_lossy();
        output.line(format_args!("Created {directory}. Next:"));
        output.line(format_args!("  cd {}", shlex::try_quote(&directory).unwrap_or_default()));
        if std::env::var_os("ORBIT_SOURCE").is_none() {
            output.line("  export ORBIT_SOURCE=…    # a checkout of Orbit, which has the SDK");
        }
        output.line("  make test");
        output.line("  make run");
        Vec::new()
    }

    fn write(&self) -> Result<(), Error> {
        let files = self.language.template().files(&self.project_name()?);
        let mut paths = files.iter().map(|(path, _)| self.name.join(path));
        if let Some(existing) = paths.find(|path| path.symlink_metadata().is_ok()) {
            return Err(Error::Usage(format!("{} exists, so nothing was written", existing.display())));
        }
        files.iter().try_for_each(|(path, text)| {
            let path = self.name.join(path);
            let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&path, text));
            written.map_err(|error| Error::Output { file: path.display().to_string(), error: error.to_string() })
        })
    }

    /// A name that the package managers of all the languages accept.
    fn project_name(&self) -> Result<String, Error> {
        let directory = std::path::absolute(&self.name).unwrap_or_default();
        let name = directory.file_name().unwrap_or_default().to_string_lossy();
        let is_valid = name.len() <= NAME_BYTES_MAX
            && name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_'));
        is_valid.then(|| name.to_ascii_lowercase()).ok_or_else(|| {
            Error::Usage(format!(
                "invalid project name {name:?}; a name begins with a letter, and has at most {NAME_BYTES_MAX} \
                 characters of A-Z a-z 0-9 _ -"
            ))
        })
    }
}

impl Template {
    fn files(&self, name: &str) -> Vec<(&'static str, String)> {
        let values = [
            ("@NAME@", name),
            ("@VERSION@", env!("CARGO_PKG_VERSION")),
            ("@TOOLS@", self.tools),
            ("@WORKER@", self.worker.0),
            ("@WORKER_TEST@", self.worker_test.0),
        ];
        let fill = |text: &str| values.iter().fold(text.to_owned(), |text, (mark, value)| text.replace(mark, value));
        let with_schema =
            |kind, text| format!("# yaml-language-server: $schema=../schemas/orbit-{kind}.schema.json\n{text}");
        let mut files = vec![
            ("README.md", fill(example!("project/README.md.in"))),
            ("Makefile", fill(&[example!("project/Makefile.in"), self.make_rules].concat())),
            (".gitignore", [example!("project/gitignore"), self.ignored].concat()),
            ("workflows/signup.yaml", with_schema("workflow", example!("signup.yaml"))),
            ("workflows/signup.test.yaml", with_schema("test", example!("signup.test.yaml"))),
            ("schemas/orbit-workflow.schema.json", workflow::document::JSON_SCHEMA.to_owned()),
            ("schemas/orbit-test.schema.json", TEST_SCHEMA.to_owned()),
        ];
        let own = [&self.worker, &self.worker_test].into_iter().chain(self.others);
        files.extend(own.map(|(path, text)| (*path, fill(text))));
        files
    }
}

impl Language {
    fn template(self) -> Template {
        match self {
            Self::Python => Template {
                tools: "Python 3.15 or later",
                make_rules: example!("python/rules.mk.in"),
                ignored: "/.venv\n__pycache__\n",
                worker: ("worker.py", example!("python/signup_worker.py")),
                worker_test: ("test_worker.py", example!("python/test_worker.py")),
                others: &[("requirements.txt", example!("python/requirements.txt.in"))],
            },
            Self::Typescript => Template {
                tools: "Node.js 26 or later",
                make_rules: example!("typescript/rules.mk.in"),
                ignored: "/node_modules\n",
                worker: ("src/worker.ts", example!("typescript/worker.ts")),
                worker_test: ("src/worker.test.ts", example!("typescript/worker.test.ts")),
                others: &[
                    ("src/main.ts", example!("typescript/main.ts")),
                    ("package.json", example!("typescript/package.json.in")),
                    ("tsconfig.json", example!("typescript/tsconfig.json.in")),
                ],
            },
            Self::Go => Template {
                tools: "Go 1.27 or later",
                make_rules: example!("go/rules.mk.in"),
                ignored: "/bin\n",
                worker: ("worker.go", example!("go/worker.go")),
                worker_test: ("worker_test.go", example!("go/worker_test.go")),
                others: &[("go.mod", example!("go/go.mod.in"))],
            },
            Self::Java => Template {
                tools: "Maven 3.10 with JDK 25 or later",
                make_rules: example!("java/rules.mk.in"),
                ignored: "/target\n",
                worker: ("src/main/java/app/Tasks.java", example!("java/Tasks.java")),
                worker_test: ("src/test/java/app/TasksTest.java", example!("java/TasksTest.java")),
                others: &[("pom.xml", example!("java/pom.xml.in"))],
            },
            Self::Rust => Template {
                tools: concat!("Rust ", env!("CARGO_PKG_RUST_VERSION"), " or later"),
                make_rules: example!("rust/rules.mk.in"),
                ignored: "/target\n",
                worker: ("src/main.rs", example!("rust/main.rs")),
                worker_test: ("src/tests.rs", example!("rust/tests.rs")),
                others: &[("Cargo.toml", example!("rust/Cargo.toml.in"))],
            },
        }
    }
}
