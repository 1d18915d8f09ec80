import pytest
from reference_pages import binary, command_tree, settings
from reference_pages.__main__ import differences
from reference_pages.api import Api
from reference_pages.command_tree import Option
from reference_pages.markdown import escape, table


def argument(syntax, help, **fields):
    empty = {"id": "", "short": None, "aliases": [], "heading": None, "variable": "", "defaults": [], "values": []}
    return empty | {"syntax": syntax, "help": help} | fields


def node(name, summary, **fields):
    empty = {"aliases": [], "usage": f"Usage: orbit {name}", "after": "", "arguments": [], "subcommands": []}
    return empty | {"name": name, "summary": summary, "about": summary} | fields


FORMATS = {"defaults": ["table"], "values": [["table", "Text"], ["json", ""]]}
TREE = node(
    "run",
    "Run a task",
    subcommands=[node("now", "Run it now")],
    arguments=[
        argument("<NAME>", "Task name, such as ship[2]"),
        argument("--listen <VALUE>", "Address [env: ORBIT_LISTEN] [default: [::]:1]", id="http_task.listen"),
        argument("--output <OUTPUT>", "Output format", short="o", heading="Global options", **FORMATS),
    ],
    after="Examples:\n  orbit run ship\n\nIt needs no node.",
)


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


def test_the_tree_gives_commands_options_and_examples():
    command, child = command_tree.walk(TREE, ("run",))
    assert (child.words, child.usage) == (("run", "now"), "orbit now")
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
    orbit.write_text('#!/bin/sh\necho "[$COLUMNS]"\n')
    orbit.chmod(0o755)
    monkeypatch.setenv("COLUMNS", "40")
    assert binary.command_tree(orbit) == []


def test_settings_are_listed_by_their_key():
    options = next(command_tree.walk(TREE)).options
    assert settings.by_key(options) == {"http_task.listen": options[1]}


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
