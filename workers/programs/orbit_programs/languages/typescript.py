from collections.abc import Mapping
from pathlib import Path

from ..program import Program
from .base import Language


class TypeScript(Language):
    """Emits JavaScript, so that no compiler runs. The SDK must be built."""

    name = "typescript"
    suffix = ".mjs"
    indent = "  "

    def worker_command(self, module: Path) -> list[str]:
        return ["node", str(module)]

    def tool_command(self, subcommand: str, module: Path, address: str = "") -> list[str]:
        flags = ["--addresses", address] if address else []
        return ["node", str(self.sdk / "dist/src/functions/cli.js"), subcommand, str(module), *flags]

    def format_options(self, options: Mapping[str, str]) -> str:
        fields = ", ".join(f"{name}: {value}" for name, value in options.items())
        return fields and f", {{ {fields} }}"

    def write_build(self, folder: Path, programs: Mapping[str, Program]) -> Path:
        module = super().write_build(folder, programs)
        (folder / "package.json").write_text("{}")
        (folder / "node_modules").mkdir()
        (folder / "node_modules/orbit-sdk").symlink_to(self.sdk)
        (folder / "node_modules/zod").symlink_to(self.sdk / "node_modules/zod")
        return module
