"""The rule that every field, parameter and option in the reference has a description."""

from collections.abc import Iterable, Iterator

from .api import Api, Json
from .command_tree import Command

REMEDY = """Describe a field or parameter in node/server/src/api/openapi/components.json or, if it is not there, in a
comment above its field in the .proto file. Describe an option in its help text. Then rebuild the binary."""


def is_described(value: Json) -> bool:
    return bool(value.get("description", "").strip())


def undescribed_fields(path: str, schema: Json) -> Iterator[str]:
    """Does not follow references, because the description of a type does not say what a field means."""
    for name, field in schema.get("properties", {}).items():
        if not is_described(field):
            yield f"field {path}.{name}"
        yield from undescribed_fields(f"{path}.{name}", field)


def undescribed(api: Api, commands: Iterable[Command]) -> Iterator[str]:
    for name, schema in sorted(api.components["schemas"].items()):
        yield from undescribed_fields(name, schema)
    for route, operation in api.operations.items():
        for parameter in map(api.resolve, operation.get("parameters", ())):
            if not is_described(parameter):
                yield f"parameter {parameter['name']} of {route}"
    for command in commands:
        for option in command.options + command.global_options:
            if not option.description.strip():
                yield f"option {option.syntax} of {' '.join(('orbit', *command.words))}"


def check(api: Api, commands: Iterable[Command]) -> None:
    """Exits with a list of everything that lacks a description."""
    if lines := [f"{item} has no description" for item in undescribed(api, commands)]:
        raise SystemExit("\n".join([*lines, REMEDY]))
