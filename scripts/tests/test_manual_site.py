import subprocess

import pytest
from manual import broken_links, missing_files, rewrite_links, unlisted_pages

LISTED = {"README.md", "docs/api.md", "docs/runs/README.md"}


@pytest.mark.parametrize(
    ("page", "text", "expected"),
    [
        ("docs/api.md", "[a](../README.md#b)", "[a](repository/index.md#b)"),
        ("docs/api.md", "[two\nlines](runs/)", "[two\nlines](runs/index.md)"),
        ("README.md", "[`a[0]`](docs/api.md)", "[`a[0]`](../api.md)"),
        ("README.md", "![a](docs/images/a.png)", "![a](../images/a.png)"),
        ("README.md", "[the cases](examples/a.yaml)", "the cases (`examples/a.yaml`)"),
        ("docs/api.md", "[`ci/skip`](../ci/skip)", "`ci/skip`"),
    ],
)
def test_links_follow_their_pages_into_the_site(page, text, expected):
    assert rewrite_links(text, page, LISTED) == expected


@pytest.mark.parametrize("text", ["`f[T](x)`", "```go\n`tag` f[T](x)\n```", "[a](https://example.com/)", "[a](#b)"])
def test_code_and_other_links_stay(text):
    assert rewrite_links(text, "README.md", LISTED) == text


def test_pages_that_the_readme_does_not_reach_are_reported(tmp_path):
    docs = tmp_path / "docs"
    docs.mkdir()
    for name in ["SUMMARY.md", "a.md", "b.md"]:
        (docs / name).write_text("- [A](a.md)\n")
    (tmp_path / "README.md").write_text("[manual](docs/SUMMARY.md)")
    assert list(unlisted_pages(docs)) == ["docs/b.md: add this page to docs/SUMMARY.md"]
    (tmp_path / "README.md").write_text("")
    assert "README.md: add a link to docs/SUMMARY.md" in unlisted_pages(docs)


def test_links_to_missing_and_ignored_files_are_reported_in_any_page(tmp_path):
    (tmp_path / "sdk").mkdir()
    (tmp_path / "sdk/a.md").write_text(
        "[a](a.md#b) [b](../sdk/) [c](https://example.com/c.md)\n[d](d.md) [e](../built)\n```go\nf[T](x)\n```"
    )
    (tmp_path / ".gitignore").write_text("built")
    (tmp_path / "built").touch()
    subprocess.check_call(["git", "init", "--quiet"], cwd=tmp_path)
    assert list(missing_files(tmp_path)) == [
        f"sdk/a.md:2: the link leads to {path}, which is not there" for path in ("sdk/d.md", "built")
    ]


def test_missing_files_and_headings_are_reported(tmp_path):
    (tmp_path / "a.html").write_text('<h1 id="x"><a href="#x"><a href="a.html#y"><img src="b.png">')
    assert list(broken_links(tmp_path)) == ["a.html: a.html#y names no heading", "a.html: b.png is not in the site"]
