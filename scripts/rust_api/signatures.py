"""Renders the types and signatures of rustdoc's JSON as text.

A type is named without its module, so moving it behind a re-export changes nothing.
"""

from typing import Any

Json = Any


def variant(value: Json) -> tuple[str, Json]:
    """Splits one of rustdoc's enums into its tag and its content."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


class Renderer:
    """Renders the types of one crate."""

    def __init__(self, crate: Json) -> None:
        self._paths = crate["paths"]

    def type(self, value: Json) -> str:
        """A type."""
        kind, inner = variant(value)
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic" | "primitive":
                return str(inner)
            case "borrowed_ref":
                lifetime = f"{inner['lifetime']} " if inner["lifetime"] not in (None, "'_") else ""
                return f"&{lifetime}{'mut ' if inner['is_mutable'] else ''}{self.type(inner['type'])}"
            case "tuple":
                return f"({self._types(inner)})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                return "dyn " + " + ".join(self.path(one["trait"]) for one in inner["traits"])
            case "function_pointer":
                return f"fn{self.signature(inner['sig'])}"
            case "qualified_path":
                return f"{self.type(inner['self_type'])}::{inner['name']}"
        raise ValueError(f"cannot render a type of the kind {kind}")

    def _types(self, values: Json) -> str:
        return ", ".join(map(self.type, values))

    def path(self, value: Json) -> str:
        """A named type or trait, with its arguments."""
        known = self._paths.get(str(value["id"]))
        name: str = known["path"][-1] if known else value["path"].rpartition("::")[2]
        kind, arguments = variant(value["args"] or "none")
        if kind == "parenthesized":
            return f"{name}({self._types(arguments['inputs'])}){self._output(arguments['output'])}"
        if kind != "angle_bracketed":
            return name
        shown = [self._argument(*variant(one)) for one in arguments["args"] if "lifetime" not in one]
        for constraint in arguments["constraints"]:
            relation, value = variant(constraint["binding"])
            bound = f" = {self._argument(*variant(value))}" if relation == "equality" else f": {self.bounds(value)}"
            shown.append(constraint["name"] + bound)
        return f"{name}<{', '.join(shown)}>" if shown else name

    def _argument(self, kind: str, value: Json) -> str:
        return self.type(value) if kind == "type" else str(value["expr"])

    def _output(self, value: Json) -> str:
        return f" -> {self.type(value)}" if value else ""

    def bounds(self, values: Json) -> str:
        """Trait and lifetime bounds, in a fixed order."""
        shown = [self.path(one["trait_bound"]["trait"]) for one in values if "trait_bound" in one]
        return " + ".join(sorted(shown + [one["outlives"] for one in values if "outlives" in one]))

    def signature(self, value: Json) -> str:
        """The parameter types and the return type. Parameter names are not part of the API."""
        return f"({self._types(kind for _, kind in value['inputs'])}){self._output(value['output'])}"

    def generics(self, value: Json) -> str:
        """The type parameters and the `where` clause."""
        shown = []
        for parameter in value["params"]:
            kind, inner = variant(parameter["kind"])
            if kind == "type" and not inner["is_synthetic"]:
                bounds = f": {self.bounds(inner['bounds'])}" if inner["bounds"] else ""
                default = f" = {self.type(inner['default'])}" if inner["default"] else ""
                shown.append(parameter["name"] + bounds + default)
            elif kind == "const":
                shown.append(f"const {parameter['name']}")
        for predicate in (one["bound_predicate"] for one in value["where_predicates"] if "bound_predicate" in one):
            shown.append(f"where {self.type(predicate['type'])}: {self.bounds(predicate['bounds'])}")
        return f"<{', '.join(shown)}>" if shown else ""
