"""Adapts the manual to mdBook, and checks all links. Run it with scripts/docs.

    manual.py preprocess    the mdBook preprocessor of docs/book.toml
    manual.py check         reports unlisted pages, and links to missing files in every page of the repository
    manual.py check SITE    reports broken links and anchors in the built site

Links are written for the repository. In the site, each README.md is an index page, and the listed pages from outside
docs/ are under repository/. A link to any other file outside docs/ becomes its path.
"""

import json
import posixpath
import re
import subprocess
import sys
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

DOCS = Path(__file__).resolve().parents[1] / "docs"
# Generated and vendored code.
FOREIGN = re.compile(r"/_?gen/|^cluster-tests/turmoil/src/")
# Code comes first, so that text inside it is never taken for a link.
CODE_OR_LINK = re.compile(
    r"(?P<ticks>`+).+?(?<!`)(?P=ticks)(?!`)"
    r"|\[(?P<label>(?:[^\[\]`]|`[^`]*`)*)\]\((?P<path>[^)#:\s]+)(?P<anchor>#[^)\s]*)?\)",
    re.DOTALL,
)


def resolve(page: str, link: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), link))


def site_path(path: str) -> str:
    """The place in the site of a path in the repository."""
    path = path.removeprefix("docs/") if path.startswith("docs/") else f"repository/{path}"
    return re.sub(r"(^|/)README\.md$", r"\1index.md", path)


def rewrite_links(text: str, page: str, listed: set[str]) -> str:
    """`page` and `listed` are relative to the root of the repository."""

    def rewrite(match: re.Match[str]) -> str:
        if match["ticks"]:
            return match[0]
        label, target = match["label"], resolve(page, match["path"])
        if f"{target}/README.md" in listed:
            target += "/README.md"
        if target not in listed and not target.startswith("docs/"):
            return f"`{target}`" if label.strip("`/") == target else f"{label} (`{target}`)"
        # The sidebar takes the place of the table of contents.
        if target == "docs/SUMMARY.md":
            return label
        link = posixpath.relpath(site_path(target), posixpath.dirname(site_path(page)) or ".")
        return f"[{label}]({link}{match['anchor'] or ''})"

    return CODE_OR_LINK.sub(rewrite, text)


def chapters(items: list[Any]) -> Iterator[dict[str, Any]]:
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            yield item["Chapter"]
            yield from chapters(item["Chapter"]["sub_items"])


def preprocess(book: dict[str, Any]) -> dict[str, Any]:
    if "items" not in book:
        sys.exit("the manual needs mdBook 0.5; upgrade the mdbook on your PATH, or remove it")
    pages = {resolve("docs/SUMMARY.md", chapter["path"]): chapter for chapter in chapters(book["items"])}
    for page, chapter in pages.items():
        chapter["content"] = rewrite_links(chapter["content"], page, set(pages))
        chapter["path"] = site_path(page)
    return book


class Page(HTMLParser):
    """The anchors and links of an HTML page."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.feed(html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and (tag, name) in {("a", "href"), ("img", "src")}:
                self.links.add(value)


def without_code(text: str) -> str:
    """The text with its line numbers kept and its code left out. In Go, `f[T](x)` is a call."""
    return CODE_OR_LINK.sub(lambda match: "\n" * match[0].count("\n") if match["ticks"] else match[0], text)


def missing_files(root: Path) -> Iterator[str]:
    """A file that git ignores is missing, because a clone would lack it."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    files = {
        name for name in subprocess.check_output(command, cwd=root, text=True).split("\0") if (root / name).is_file()
    }
    targets = files | {folder.as_posix() for name in files for folder in Path(name).parents}
    for page in sorted(name for name in files if name.endswith(".md") and not FOREIGN.search(name)):
        for number, line in enumerate(without_code((root / page).read_text(encoding="utf-8")).splitlines(), 1):
            for link in re.findall(r"\]\(([^)\s]+)\)", line):
                path = link.partition("#")[0]
                if path and not re.search("://|^mailto:", path) and resolve(page, path) not in targets:
                    yield f"{page}:{number}: the link leads to {resolve(page, path)}, which is not there"


def unlisted_pages(docs: Path) -> Iterator[str]:
    """Every page must be reachable from the README, through the table of contents."""
    if "](docs/SUMMARY.md)" not in (docs.parent / "README.md").read_text(encoding="utf-8"):
        yield "README.md: add a link to docs/SUMMARY.md"
    summary = (docs / "SUMMARY.md").read_text(encoding="utf-8")
    for file in sorted(docs.rglob("*.md")):
        path = file.relative_to(docs).as_posix()
        if path != "SUMMARY.md" and f"]({path})" not in summary:
            yield f"docs/{path}: add this page to docs/SUMMARY.md"


def broken_links(site: Path) -> Iterator[str]:
    files = {file.relative_to(site).as_posix() for file in site.rglob("*") if file.is_file()}
    pages = {path: Page((site / path).read_text(encoding="utf-8")) for path in sorted(files) if path.endswith(".html")}
    if not pages:
        yield f"{site} has no pages"
    for path, page in pages.items():
        for link in sorted(page.links):
            url = urlsplit(link)
            if url.scheme:
                continue
            target = resolve(path, unquote(url.path)) if url.path else path
            if target not in files:
                yield f"{path}: {link} is not in the site"
            elif url.fragment and target in pages and unquote(url.fragment) not in pages[target].anchors:
                yield f"{path}: {link} names no heading"


def main() -> None:
    match sys.argv[1:]:
        case ["preprocess", "supports", _]:
            pass
        case ["preprocess"]:
            _context, book = json.load(sys.stdin.buffer)
            json.dump(preprocess(book), sys.stdout)
        case ["check"]:
            sys.exit("\n".join([*unlisted_pages(DOCS), *missing_files(DOCS.parent)]) or None)
        case ["check", site]:
            sys.exit("\n".join(broken_links(Path(site))) or None)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
