import sys
from collections.abc import Mapping
from pathlib import Path

from .base import Language


class Python(Language):
    name = "python"
    suffix = ".py"
    indent = "    "

    def worker_command(self, module: Path) -> list[str]:
        return [sys.executable, str(module)]

    def tool_command(self, subcommand: str, module: Path, address: str = "") -> list[str]:
        flags = ["--address", address] if address else []
        return [sys.executable, "-m", "orbit_sdk._functions", subcommand, str(module), *flags]

    def format_options(self, options: Mapping[str, str]) -> str:
        return "".join(f", {name}={value}" for name, value in options.items())

    def environment(self) -> dict[str, str]:
        return super().environment() | {"PYTHONPATH": str(self.sdk / "src")}
