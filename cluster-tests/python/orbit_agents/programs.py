"""Runs the test agent of one adapter against a node and a provider."""

import shlex
import subprocess
import sys
from pathlib import Path

from orbit_nodes.sandbox import ENVIRONMENT, ROOT, TIMEOUT, Node, Sandbox, orbit

from .provider import Provider, Script

MODULES = {"pydantic_ai": "orbit_agents.pydantic_agent", "openai_agents": "orbit_agents.openai_agent"}
TYPESCRIPT = ROOT / "workers/typescript/dist"
SCRIPT = str(TYPESCRIPT / "conformance/agent.js")
ADAPTERS = [*MODULES, "ai_6", "ai_7"]
# 137 is the status after SIGKILL.
RESTART = '"$@" outside; while [ $? = 137 ]; do "$@"; done'
# The frameworks must send nothing but their requests to the provider.
QUIET = {"OPENAI_AGENTS_DISABLE_TRACING": "1", "OTEL_SDK_DISABLED": "true", "PYDANTIC_AI_NO_BANNER": "1"}


class Program:
    def __init__(self, adapter: str, sandbox: Sandbox, node: Node, provider: Provider) -> None:
        self.adapter, self.sandbox, self.node, self.provider = adapter, sandbox, node, provider
        self.outside = provider.scripts["outside"] = Script([[("lookUp", {"value": "Rome"})], "done"])
        self.variables = QUIET | {
            "AGENT_ADAPTER": adapter,
            "AGENT_NODE": node.address("grpc"),
            "AGENT_PROVIDER": provider.url,
            "PYTHONPATH": f"{ROOT / 'workers/python/src'}:{ROOT / 'cluster-tests/python'}",
        }

    def start(self) -> None:
        """Deploys the function, and starts a worker that is replaced whenever it is killed."""
        self.orbit("deploy", self.sandbox.write("travel.yaml", self.run(self.functions("export"))))
        module = MODULES.get(self.adapter)
        command = [sys.executable, "-m", module] if module else ["bash", "-c", RESTART, "worker", "node", SCRIPT]
        self.sandbox.spawn("worker", command, self.variables)

    def functions(self, command: str, *arguments: str) -> list[str]:
        """The SDK's `orbit-functions` for this agent."""
        if self.adapter not in MODULES:
            flags = ["--addresses" if it == "--address" else it for it in arguments]
            return ["node", str(TYPESCRIPT / "src/functions/cli.js"), command, SCRIPT, *flags]
        return [sys.executable, "-m", "orbit_sdk._functions", command, MODULES[self.adapter], *arguments]

    def run(self, command: list[str]) -> str:
        env, directory = ENVIRONMENT | self.variables, self.sandbox.directory
        run = subprocess.run(
            command, env=env, cwd=directory, capture_output=True, text=True, timeout=TIMEOUT, check=False
        )
        assert run.returncode == 0, run.stdout + run.stderr
        return run.stdout

    def orbit(self, *arguments: str | Path) -> str:
        run = orbit(*arguments, env=self.variables | {"ORBIT_ADDRESS": f"http://{self.node.address()}"})
        assert run.returncode == 0, run.stdout + run.stderr
        return run.stdout

    def simulate(self, command: str, cases: Path) -> str:
        return self.orbit(command, cases, "--worker", shlex.join(self.functions("test")))
