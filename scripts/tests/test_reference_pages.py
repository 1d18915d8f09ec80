import pytest
from reference_pages import binary, clap_help, settings
from reference_pages.__main__ import differences
from reference_pages.api import Api
from reference_pages.clap_help import Option
from reference_pages.markdown import escape, table

HELP = """Run a task

Usage: orbit run [OPTIONS] <NAME>

Commands:
  now   Run it now
  help  Print this message

Arguments:
  <NAME>  Task name, such as ship[2]

Options:
      --listen <VALUE>  Address [env: ORBIT_LISTEN=] [default: [::]:1]
  -h, --help            Print help

Global options:
  -o, --output <OUTPUT>
          Output format

          Possible values:
          - table: Text
          - json

          [default: table]

Examples:
  orbit run ship

It needs no node.
"""


def body(name):
    return {
        "description": "Done",
        "content": {"application/json": {"schema": {"$ref": f"#/components/schemas/{name}"}}},
    }


DOCUMENT = {
    "paths": {
        "/v1/jobs": {
            "get": {"summary": "Get", "responses": {"200": body("Job")}},
            "post": {
                "summary": "Add",
                "requestBody": body("Add"),
                "responses": {"200": body("Job"), "201": body("Job")},
            },
        }
    },
    "components": {
        "schemas": {
            "Add": {"properties": {"at": {"type": ["string", "null"], "enum": ["now", None]}}},
            "Job": {"properties": {"ids": {"items": {"type": "string"}, "maxItems": 1000}}, "required": ["ids"]},
        }
    },
}
PERMISSIONS = "| `GET /v1/jobs` | `GetJob` | anyone |  |\n| `POST /v1/jobs` | `AddJob` | workers | `add` |\n"


@pytest.mark.parametrize(
    ("text", "markdown"),
    [
        ("0 2 * * <b> a[0]", r"0 2 \* \* \<b\> a\[0\]"),
        ("`a[*] --b`\n  data_dir AWS_*", r"`a[*] --b` data_dir AWS\_\*"),
        ("--dry-run, or s3://a?b&c; done", "`--dry-run`, or `s3://a?b&c`; done"),
        ("a node's '0 * *' or ('')", "a node's `'0 * *'` or (`''`)"),
        ("# one ` tick", r"\# one \` tick"),
    ],
)
def test_text_is_escaped_outside_code_spans(text, markdown):
    assert escape(text) == markdown


def test_tables_escape_bars_and_omit_empty_columns():
    assert table(("A", "B"), [("`x|y`", "")]) == "| A |\n|---|\n| `x\\|y` |"
    assert table(("A", "B"), []) == ""


def test_help_is_parsed_in_both_layouts():
    command = clap_help.parse(("run",), HELP)
    assert command.groups == {"Commands": [("now", "Run it now")]}
    assert command.options == [
        Option("<NAME>", "Task name, such as ship[2]"),
        Option("--listen <VALUE>", "Address", "ORBIT_LISTEN", "[::]:1"),
    ]
    assert command.global_options == [
        Option("-o, --output <OUTPUT>", "Output format. Possible values: `table` (Text), `json`", default="table")
    ]
    assert (command.examples, command.notes) == ("orbit run ship", ["It needs no node."])


def test_the_binary_does_not_see_the_environment(tmp_path, monkeypatch):
    orbit = tmp_path / "orbit"
    orbit.write_text('#!/bin/sh\necho "$ORBIT_ADDRESS$COLUMNS"\n')
    orbit.chmod(0o755)
    monkeypatch.setenv("ORBIT_ADDRESS", "elsewhere")
    monkeypatch.setenv("COLUMNS", "40")
    assert binary.help_text(orbit, ()) == "10000\n"


def test_every_setting_needs_a_key():
    option = Option("--http-task-allow <VALUE>", "Hosts", "ORBIT_HTTP_TASK_ALLOW")
    assert settings.by_key([option], 'name: "http_task.allow",') == {"http_task.allow": option}
    with pytest.raises(ValueError, match="--http-task-allow"):
        settings.by_key([option], "")


def test_routes_show_their_own_bodies_and_link_to_shared_ones():
    api = Api(DOCUMENT)
    routes = api.routes_page(PERMISSIONS, "### `POST /v1/jobs`")
    assert "Allowed for workers. gRPC: `AddJob`. Audit action: `add`." in routes
    assert "| `at?` | string | Values: `now`. |" in routes
    assert "**Response** 200 or 201: [Job](objects.md#job)" in routes
    assert "api.md#post-v1jobs" in routes and "api.md#get-v1jobs" not in routes
    assert "| `ids` | list of string | At most 1,000 items. |" in api.objects_page()
    assert "## Add" not in api.objects_page()


def test_every_route_needs_a_permission():
    with pytest.raises(ValueError, match="GET /v1/jobs"):
        Api(DOCUMENT).routes_page("", "")


def test_changed_and_missing_pages_are_outdated(tmp_path):
    (tmp_path / "a.md").write_text("old\n")
    assert not differences(tmp_path, {"a.md": "old\n"})
    assert "+new" in differences(tmp_path, {"a.md": "new\n"})
    assert "+new" in differences(tmp_path, {"b.md": "new\n"})
