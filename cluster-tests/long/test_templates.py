"""Creates a project in each language with `orbit new`, and follows its README outside the checkout."""

import json
import os
import re
import signal
import subprocess
import time

import pytest
from orbit_nodes.sandbox import ORBIT, ROOT, open_sandbox, until

BUILD_TIMEOUT_S = 1800
# Users have none of the workspace's settings.
HIDDEN = r"PYTHONPATH|NODE_PATH|RUSTC_WORKSPACE_WRAPPER|CARGO_TARGET_DIR|.*RUSTFLAGS|ORBIT_.*|MAKE.*"


@pytest.mark.parametrize("language", os.environ.get("LANGUAGES", "python").split())
def test_new_project_passes_its_tests_and_runs(language, tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/orbit").symlink_to(ORBIT)
    with open_sandbox(tmp_path) as sandbox:
        env = {name: value for name, value in os.environ.items() if not re.fullmatch(HIDDEN, name)}
        env |= sandbox.node().variables() | {"PATH": f"{tmp_path / 'bin'}:{env['PATH']}"}

        def run(script):
            options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "timeout": BUILD_TIMEOUT_S}
            return subprocess.run(["bash", "-ec", script], cwd=tmp_path, env=env, text=True, check=False, **options)

        def output(script):
            result = run(script)
            assert result.returncode == 0, result.stdout
            return result.stdout

        began = time.monotonic()
        output(f"orbit new 'my projects/shop' --language {language}; ln -s 'my projects/shop' shop")
        assert "Set ORBIT_SOURCE" in run("make -C shop test").stdout
        env["ORBIT_SOURCE"] = str(ROOT)
        assert "6 passed" in output("make -C shop test")

        running = sandbox.spawn("run", ["make", "-C", "shop", "run"], env, stop=signal.SIGTERM)
        until("the deployment", lambda: "signup" in run("orbit workflows").stdout)
        output(re.findall(r"```sh\n(.*?)```", (tmp_path / "shop/README.md").read_text(), re.DOTALL)[-1])
        # A second worker would take the tasks of the first node.
        second = run("make -C shop run")
        assert second.returncode != 0 and "Another node is running" in second.stdout
        assert '"account":"user:ann@example.com"' in output("orbit watch ann >/dev/null; orbit show ann")
        assert "BAD_ADDRESS" in run("""orbit start signup --input '{"email": "bob"}' --wait""").stdout
        until("the compensation", lambda: "deleting the account of bob" in sandbox.log("run"))

        # Ctrl-C reaches the whole process group, and leaves nothing of it.
        os.killpg(running.pid, signal.SIGINT)
        running.wait(BUILD_TIMEOUT_S)
        with pytest.raises(ProcessLookupError):
            os.killpg(running.pid, 0)
        if times := os.environ.get("TIMES"):
            with open(times, "a") as file:
                print(json.dumps({f"{language}_seconds": round(time.monotonic() - began)}), file=file)
