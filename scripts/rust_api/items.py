"""Lists the public items of a crate from rustdoc's JSON, and compares them with a snapshot.

A snapshot has one line per item: its path and its declaration. The line of an exhaustive enum, of a struct that allows
literals, and of a trait names the members that a user must cover, so adding one changes that line.
"""

from collections.abc import Iterator, Sequence

from .signatures import Json, Renderer, variant

# The format of the pinned toolchain.
FORMAT_VERSION = 61
IMPLEMENTS = "implements"
# Traits that stable Rust cannot name.
UNSTABLE = {"Freeze", "UnsafeUnpin", "StructuralPartialEq"}

Item = tuple[str, str]


def is_hidden(item: Json) -> bool:
    """True for `#[doc(hidden)]`."""
    return {"other": "#[doc(hidden)]"} in item["attrs"]


class Crate:
    """Walks the public paths of a crate. It skips hidden items unless their path is in `released`.

    A re-export from one of the `internal` crates counts as the item itself, because they have no snapshots.
    """

    def __init__(self, crate: Json, released: set[str] | None, internal: Sequence[Json] = ()) -> None:
        if crate["format_version"] != FORMAT_VERSION:
            raise ValueError(f"rustdoc wrote format {crate['format_version']}; update this script for it")
        self._index, self._render, self._released = crate["index"], Renderer(crate), released
        self._root, self._paths = self._index[str(crate["root"])], crate["paths"]
        self._internal = [Crate(one, released) for one in internal]

    @property
    def items(self) -> set[Item]:
        """Each public path with its declarations."""
        return set(self._walk(self._root, self._root["name"]))

    def _resolve(self, use: Json) -> tuple[Crate, Json]:
        """The target of a re-export, and the crate that defines it. The target is `None` in any other crate."""
        if str(use["id"]) in self._index:
            return self, self._index[str(use["id"])]
        # Ids differ between crates, but the path of a definition does not.
        summary = self._paths.get(str(use["id"]), {})
        for crate in self._internal:
            for key, one in crate._paths.items():
                if key in crate._index and (one["path"], one["kind"]) == (summary.get("path"), summary.get("kind")):
                    return crate, crate._index[key]
        return self, None

    def _get(self, ids: Json) -> list[Json]:
        return [self._index[str(one)] for one in ids if str(one) in self._index]

    def _is_internal(self, item: Json, path: str) -> bool:
        return self._released is not None and is_hidden(item) and path not in self._released

    def _walk(self, item: Json, path: str) -> Iterator[Item]:
        if self._is_internal(item, path):
            return
        kind, inner = variant(item["inner"])
        members = self._members(kind, inner)
        yield path, self._declaration(item, members)
        if kind == "module":
            yield from self._module(inner, path)
        for member in members:
            yield from self._walk(member, f"{path}::{member['name']}")
        for block in self._get(inner["impls"]) if kind in ("struct", "enum") else []:
            yield from self._implementation(block, item, path)

    def _module(self, module: Json, path: str) -> Iterator[Item]:
        for item in self._get(module["items"]):
            use = item["inner"].get("use")
            if use is None:
                yield from self._walk(item, f"{path}::{item['name']}")
                continue
            named = f"{path}::{use['name']}"
            crate, target = self._resolve(use)
            if target is None:
                found = [(named, "re-export")]
            elif use["is_glob"]:
                found = list(crate._module(target["inner"]["module"], path))
            else:
                found = list(crate._walk(target, named))
            yield from (one for one in found if not self._is_internal(item, one[0]))

    def _implementation(self, block: Json, owner: Json, path: str) -> Iterator[Item]:
        inner = block["inner"]["impl"]
        if inner["trait"] is None:
            for member in self._get(inner["items"]):
                if not self._is_internal(block, named := f"{path}::{member['name']}"):
                    yield from self._walk(member, named)
        elif not (inner["blanket_impl"] or inner["is_negative"]):
            trait = self._render.path(inner["trait"])
            is_own = inner["for"].get("resolved_path", {}).get("id") == owner["id"]
            if trait not in UNSTABLE:
                yield path, f"{IMPLEMENTS} {trait}" + ("" if is_own else f" for {self._render.type(inner['for'])}")

    def _members(self, kind: str, inner: Json) -> list[Json]:
        """Fields, variants or trait items."""
        if kind in ("struct", "variant"):
            shape, fields = variant(inner["kind"])
            return self._get(fields if shape == "tuple" else fields["fields"] if fields else [])
        return self._get(inner["variants"] if kind == "enum" else inner["items"] if kind == "trait" else [])

    def _declaration(self, item: Json, members: list[Json]) -> str:
        kind, inner = variant(item["inner"])
        render = self._render
        generics = render.generics(inner["generics"]) if isinstance(inner, dict) and "generics" in inner else ""
        match kind:
            case "function":
                qualifiers = "".join(f"{word} " for word in ("const", "async") if inner["header"][f"is_{word}"])
                return f"{qualifiers}fn{generics}{render.signature(inner['sig'])}"
            case "struct_field":
                return f"field {render.type(inner)}"
            case "constant" | "static" | "assoc_const" | "type_alias":
                return f"{kind}{generics} {render.type(inner['type'])}"
            case "assoc_type":
                return f"{kind}{generics} {render.bounds(inner['bounds'])}".rstrip()
            case "trait":
                required = sorted(member["name"] for member in members if is_required(member))
                bounds = f": {render.bounds(inner['bounds'])}" if inner["bounds"] else ""
                return f"trait{generics}{bounds} {{{', '.join(required)}}}"
            case "struct" | "enum" | "variant":
                names = ", ".join(sorted(member["name"] for member in members))
                return f"{kind}{generics} {{{'..' if is_open(item) else names}}}"
        return kind


def is_required(member: Json) -> bool:
    """True if every implementation of a trait must define this item."""
    kind, inner = variant(member["inner"])
    return not inner[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]]


def is_open(item: Json) -> bool:
    """True if a struct, enum or variant can gain members."""
    shape, fields = variant(variant(item["inner"])[1].get("kind", "enum"))
    has_private = None in fields if shape == "tuple" else bool(fields and fields["has_stripped_fields"])
    return has_private or "non_exhaustive" in item["attrs"]


def write(items: set[Item]) -> str:
    """The snapshot of these items. The traits of a type share a line."""
    traits: dict[str, list[str]] = {}
    lines = []
    for path, declaration in sorted(items):
        if declaration.startswith(IMPLEMENTS):
            traits.setdefault(path, []).append(declaration.removeprefix(f"{IMPLEMENTS} "))
        else:
            lines.append(f"{path} {declaration}\n")
    return "".join(sorted(lines + [f"{path} {IMPLEMENTS} {' | '.join(names)}\n" for path, names in traits.items()]))


def read(snapshot: str) -> set[Item]:
    """The inverse of `write`."""
    items: set[Item] = set()
    for path, _, declaration in (line.partition(" ") for line in snapshot.splitlines()):
        traits = declaration.removeprefix(f"{IMPLEMENTS} ")
        items |= (
            {(path, declaration)}
            if traits == declaration
            else {(path, f"{IMPLEMENTS} {name}") for name in traits.split(" | ")}
        )
    return items


def differences(snapshot: str, crate: Json, internal: Sequence[Json] = (), *, may_grow: bool) -> list[str]:
    """Released items that are gone or changed, and new ones that are not marked internal."""
    released = read(snapshot)
    paths = {path for path, _ in released}
    current = Crate(crate, paths, internal).items
    found = [f"removed or changed: {path} {declaration}" for path, declaration in sorted(released - current)]
    added = [] if may_grow else sorted({path for path, _ in current} - paths)
    return found + [f"new: {path}; make it private, or hide it in `internal`" for path in added]
