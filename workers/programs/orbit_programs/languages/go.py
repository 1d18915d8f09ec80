import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path

from ..program import Program
from .base import Language

OPTIONS = {"compensate": "orbit.Compensate({})", "key": "orbit.Key({})", "late": "late({})", "was": "orbit.Was({})"}


class Go(Language):
    """Compiles each build into one program, which is also its own tool."""

    name = "go"
    suffix = ".go"
    indent = "\t"

    def worker_command(self, module: Path) -> list[str]:
        return [str(module.with_suffix(""))]

    def tool_command(self, subcommand: str, module: Path, address: str = "") -> list[str]:
        return ["env", f"PROGRAMS_ADDRESS={address}", *self.worker_command(module), subcommand]

    def format_options(self, options: Mapping[str, str]) -> str:
        return "".join(f", {OPTIONS[name].format(value)}" for name, value in options.items())

    def write_build(self, folder: Path, programs: Mapping[str, Program]) -> Path:
        module = super().write_build(folder, programs)
        # With the SDK's own requirements, the build needs no download.
        requirements = (self.sdk / "go.mod").read_text().replace("module orbit-sdk/orbit", "module programs")
        sdk = f'require orbit-sdk/orbit v0.0.0\nreplace orbit-sdk/orbit => "{self.sdk}"\n'
        (folder / "go.mod").write_text(requirements + sdk)
        shutil.copy(self.sdk / "go.sum", folder)
        # Optimising the programs and writing their symbols would take most of the time.
        flags = ["-buildvcs=false", "-gcflags=-N -l -dwarf=false", "-ldflags=-s -w"]
        command = ["go", "build", *flags, "-o", module.stem, "."]
        built = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        if built.returncode:
            raise RuntimeError(f"the programs do not compile:\n{built.stderr[-4000:]}")
        return module
