from scenario import CLIENTS, TOOLS, drive, run


def test_openapi_python_client(node, document, tmp_path):
    output = run("openapi-python-client", "generate", "--path", document, "--meta", "none", cwd=tmp_path)
    # Any other warning means that an operation or a model was left out.
    assert output.count("WARNING") == 1 and "Unsupported content type application/yaml" in output, output
    drive(node, TOOLS / "python/bin/python", CLIENTS / "tests/python_client.py", env={"PYTHONPATH": str(tmp_path)})
