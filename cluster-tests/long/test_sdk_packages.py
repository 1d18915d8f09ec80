"""Runs the install commands and the first example of each SDK's README in an empty project."""

import filecmp
import os
import re
import subprocess
import tomllib
from pathlib import Path

import pytest
from orbit_nodes.sandbox import ROOT, open_sandbox

VERSION = subprocess.check_output([ROOT / "scripts/version"], text=True).strip()
COMMIT = subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=ROOT, text=True).strip()
BUILD_TIMEOUT_S = 1800
POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>shop</artifactId><version>1</version>
  <properties><maven.compiler.release>25</maven.compiler.release></properties>
  <dependencies>{}</dependencies>
</project>"""


class Project:
    def __init__(self, sandbox, language, origin):
        self.sandbox, self.node = sandbox, sandbox.dev()
        self.readme = (ROOT / "workers" / language / "README.md").read_text()
        (self.install,) = [block for block in self.blocks("sh") if block.startswith(f"# From {origin}")]
        # Users have none of the workspace's settings.
        hidden = r"PYTHONPATH|NODE_PATH|RUSTC_WORKSPACE_WRAPPER|.*RUSTFLAGS|ORBIT_(?!DIST).*"
        self.env = {name: value for name, value in os.environ.items() if not re.fullmatch(hidden, name)}
        self.env |= {"ORBIT_GIT": ROOT.as_uri(), "ORBIT_COMMIT": COMMIT}

    def blocks(self, syntax):
        return re.findall(rf"```{syntax}\n(.*?)```", self.readme, re.DOTALL)

    def write_examples(self, syntax, *names):
        for name, code in zip(names, self.blocks(syntax), strict=False):
            self.sandbox.write(name, code.replace("127.0.0.1:7401", self.node.address("grpc")))

    def run(self, script, timeout_s=60):
        options = {"cwd": self.sandbox.directory, "env": self.env, "timeout": timeout_s}
        return subprocess.check_output(["bash", "-ec", script], text=True, **options).strip()

    def build(self, *commands):
        self.run("\n".join(commands), BUILD_TIMEOUT_S)


def python(project):
    project.write_examples("python", "shop.py", "pay.py")
    project.build("python3 -m venv venv", "source venv/bin/activate", project.install, "orbit-functions --help")
    project.sandbox.spawn("worker", ["venv/bin/python", "shop.py"])
    assert project.run("venv/bin/python pay.py") == "charged 500 on attempt 1"


def go(project):
    # Go accepts no file URL, so git maps the module's host to the repository.
    project.env |= {
        "ORBIT_REPOSITORY": "127.0.0.1/orbit.git",
        "GOPRIVATE": "127.0.0.1",
        "GONOPROXY": "127.0.0.1",
        "GIT_CONFIG_COUNT": "1",
        "GIT_CONFIG_KEY_0": f"url.{ROOT.as_uri()}.insteadOf",
        "GIT_CONFIG_VALUE_0": "https://127.0.0.1/orbit",
        "GIT_ALLOW_PROTOCOL": "https:file",
    }
    project.write_examples("go", "main.go")
    project.build("go mod init shop", project.install, "go build")
    assert project.run("./shop") == "charged 500 cents"


def typescript(project):
    project.write_examples("ts", "worker.mjs", "start.mjs")
    project.build("npm init --yes", project.install)
    project.sandbox.spawn("worker", ["node", "worker.mjs"])
    assert project.run("node start.mjs") == "charged 4500"


def java(project):
    project.write_examples("java", "Payments.java", "Start.java")
    project.sandbox.write("pom.xml", POM.format(project.blocks("xml")[0]))
    copy = "mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"
    project.build(project.install, f"{copy} -DoutputDirectory=lib", "javac -cp 'lib/*' *.java")
    # Maven's cache may have held another build of this version.
    jar = f"orbit-sdk-{VERSION}.jar"
    assert filecmp.cmp(project.sandbox.directory / "lib" / jar, Path(os.environ["ORBIT_DIST"], jar), shallow=False)
    project.sandbox.spawn("worker", ["java", "-cp", ".:lib/*", "Payments"])
    assert project.run("java -cp '.:lib/*' Start") == "charged 4500"


def rust(project):
    project.env |= {
        "RUSTUP_TOOLCHAIN": tomllib.loads((ROOT / "rust-toolchain.toml").read_text())["toolchain"]["channel"],
        "CARGO_TARGET_DIR": str(Path(os.environ["CARGO_TARGET_DIR"], "sdk-install").resolve()),
        "CARGO_PROFILE_DEV_DEBUG": "false",
        "CARGO_INCREMENTAL": "0",
    }
    project.build("cargo init --vcs none --name shop")
    project.write_examples("rust", "src/main.rs")
    other_dependencies = project.blocks("sh")[0].splitlines()[1:]
    project.build(project.install, *other_dependencies, "cargo build --quiet")
    assert project.run('"$CARGO_TARGET_DIR/debug/shop"') == "charged 500 cents"


# npm cannot install a subdirectory of a repository, and Maven has no git dependencies.
CASES = [(sdk, "the package") for sdk in (python, go, typescript, java, rust)]
CASES += [(sdk, "git") for sdk in (python, go, rust)]


@pytest.mark.parametrize("sdk, origin", [case for case in CASES if case[0].__name__ in os.environ["LANGUAGES"].split()])
def test_the_installed_sdk_runs_a_workflow(tmp_path, sdk, origin):
    with open_sandbox(tmp_path) as sandbox:
        project = Project(sandbox, sdk.__name__, origin)
        sdk(project)
        # The workers of the other examples have unregistered by now.
        if sdk in (python, typescript, java):
            (worker,) = project.node.call("/v1/workers").json()["workers"]
            assert worker["sdk"] == f"orbit-sdk-{sdk.__name__}/{VERSION}"
