"""The pages of HTTP routes and of the objects that they share."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from typing import Any

from .markdown import anchor, blocks, code, escape, page, sentences, table

Json = dict[str, Any]

ROUTES_INTRODUCTION = """This page lists every HTTP route with its permission, parameters and fields. `?` marks those
that may be absent. [The API](../api.md) describes conventions, behaviour, and the errors that any route can return.
Admins may call every route, and some requests need [a second permission](../permissions.md)."""
OBJECTS_INTRODUCTION = """These objects are nested in others, or shared by several [routes](routes.md). `?` marks a
field that may be absent. [The API](../api.md) describes conventions and behaviour."""
# OpenAPI gives an operation one response shape, so the document requires these inputs although a node does not.
OPTIONAL_PARAMETERS = {"form"}
OPTIONAL_FIELDS = {"PollRequest": "max_tasks", "BatchBody": "filter"}
# A node requires or always sets these fields, although the document calls them optional.
REQUIRED_FIELDS = {
    "CreateWebhookRequest": ["name", "settings"],
    "DiffWorkflowResponse": ["from", "to"],
    "Explanation": ["summary"],
    "GetLimitResponse": ["limit"],
    "Limit": ["settings"],
    "ProblemCause": ["problem"],
    "SetLimitResponse": ["limit"],
    "UnitMessage": ["summary"],
    "UpdateWebhookRequest": ["settings"],
    "Webhook": ["settings"],
    "WebhookSettingsInput": ["workflow"],
}
SCALARS = {"Json": "JSON", "Time": "timestamp"}
BOUNDS = {"maximum": "", "maxLength": " bytes", "maxItems": " items"}


def name_of(schema: Json) -> str:
    return str(schema.get("$ref", "")).rpartition("/")[2]


def access_by_route(permissions: str) -> dict[str, str]:
    """Reads the table of docs/permissions.md, which is generated from the registry. OpenAPI has no permissions."""
    rows = re.findall(r"^\| `([A-Z]+ /\S+)` \| (.*) \| (.*) \| (.*) \|$", permissions, re.MULTILINE)
    return {
        route: sentences(f"Allowed for {callers}", grpc and f"gRPC: {grpc}", audit and f"Audit action: {audit}")
        for route, grpc, callers, audit in rows
    }


class Api:
    """Renders an OpenAPI document. A body that only one route uses is shown with that route."""

    def __init__(self, document: Json) -> None:
        self.components: Json = document["components"]
        self.operations: dict[str, Json] = {
            f"{method.upper()} {path}": operation
            for path, methods in sorted(document["paths"].items())
            for method, operation in sorted(methods.items())
        }
        nested = self.references(self.components)
        uses = Counter(name for operation in self.operations.values() for name in self.references(operation))
        self.shared = nested | {name for name, count in uses.items() if count > 1}

    @staticmethod
    def references(value: Json) -> set[str]:
        return set(re.findall(r'"#/components/schemas/(\w+)"', json.dumps(value)))

    def resolve(self, value: Json) -> Json:
        if "$ref" not in value:
            return value
        *_, kind, name = value["$ref"].split("/")
        return {**self.components[kind][name], **value}

    def type_of(self, schema: Json) -> str:
        name, schema = name_of(schema), self.resolve(schema)
        if name in SCALARS:
            return SCALARS[name]
        if name and schema.get("properties"):
            return f"[{name}](objects.md#{anchor(name)})"
        if "items" in schema:
            return f"list of {self.type_of(schema['items'])}"
        if isinstance(schema.get("additionalProperties"), dict):
            return f"map of {self.type_of(schema['additionalProperties'])}"
        types = schema.get("type", "JSON")
        return types if isinstance(types, str) else " or ".join(kind for kind in types if kind != "null")

    def constraints(self, schema: Json) -> Iterator[str]:
        schema = self.resolve(schema)
        if values := self.resolve(schema.get("items", schema)).get("enum"):
            yield "Values: " + ", ".join(code(value) for value in values if value)
        yield from (f"At most {schema[bound]:,}{unit}" for bound, unit in BOUNDS.items() if bound in schema)

    def fields(self, schema: Json, prefix: str = "") -> Iterator[tuple[str, str, str]]:
        resolved = self.resolve(schema)
        required = set(resolved.get("required", ())) - {OPTIONAL_FIELDS.get(name_of(schema))}
        required.update(REQUIRED_FIELDS.get(name_of(schema), ()))
        properties = resolved.get("properties", {})
        for name in sorted(properties, key=lambda name: (name not in required, name)):
            field = properties[name]
            description = sentences(escape(field.get("description", "")), *self.constraints(field))
            yield code(prefix + name + ("" if name in required else "?")), self.type_of(field), description
            if "properties" in field:
                yield from self.fields(field, f"{prefix}{name}.")

    def field_table(self, schema: Json) -> str:
        return table(("Field", "Type", "Description"), self.fields(schema))

    def parameter(self, parameter: Json) -> tuple[str, str, str, str]:
        parameter = self.resolve(parameter)
        name, schema = parameter["name"], parameter["schema"]
        mark = "" if parameter.get("required") and name not in OPTIONAL_PARAMETERS else "?"
        commas = "Separated by commas" if parameter.get("explode") is False else ""
        description = sentences(escape(parameter.get("description", "")), commas, *self.constraints(schema))
        return code(name + mark), parameter["in"], self.type_of(schema), description

    def body(self, label: str, content: Json) -> str:
        forms, fields = [], ""
        for media_type, media in sorted(content.items()):
            schema = media["schema"]
            properties = self.resolve(schema).get("properties")
            if media_type != "application/json":
                forms.append(code(media_type))
            elif properties == {}:
                forms.append("`{}`")
            elif properties and name_of(schema) not in self.shared:
                fields = self.field_table(schema)
            else:
                forms.append(self.type_of(schema))
        return blocks(f"{label}: {' or '.join(forms) if content else 'no body'}".rstrip(), fields)

    def responses(self, responses: Json) -> Iterator[str]:
        """Omits the shared error responses, and merges statuses that have the same body."""
        statuses: dict[str, list[str]] = {}
        for status, response in sorted(responses.items()):
            if status != "default" and "$ref" not in response:
                label = status if response["description"] == "Done" else f"{status} ({escape(response['description'])})"
                statuses.setdefault(json.dumps(response.get("content", {})), []).append(label)
        for content, labels in statuses.items():
            yield self.body(f"**Response** {' or '.join(labels)}", json.loads(content))

    def section(self, route: str, access: str, guide: str) -> str:
        operation, heading = self.operations[route], f"### `{route}`"
        details = f"See [its behaviour](../api.md#{anchor(route)})" if heading in guide else ""
        request = operation.get("requestBody")
        return blocks(
            heading,
            sentences(escape(operation["summary"]), details),
            access,
            table(("Parameter", "In", "Type", "Description"), map(self.parameter, operation.get("parameters", ()))),
            self.body("**Request**", request["content"]) if request else "",
            *self.responses(operation["responses"]),
            re.sub(r"`([A-Z_]+)`", r"[`\1`](../errors/\1.md)", escape(operation.get("description", ""))),
        )

    def routes_page(self, permissions: str, guide: str) -> str:
        access = access_by_route(permissions)
        if missing := sorted(self.operations.keys() - access.keys()):
            raise ValueError(f"docs/permissions.md lacks {', '.join(missing)}; run `make generate`")
        resources: dict[str, list[str]] = {}
        for route in self.operations:
            resources.setdefault(re.split("[/:]", route)[2], []).append(route)
        parts = [ROUTES_INTRODUCTION, ", ".join(f"[`{name}`](#{anchor(name)})" for name in resources)]
        for name, routes in resources.items():
            rows = [(f"[`{route}`](#{anchor(route)})", escape(self.operations[route]["summary"])) for route in routes]
            parts += [f"## `{name}`", table(("Route", "Purpose"), rows) if len(rows) > 1 else ""]
            parts += [self.section(route, access[route], guide) for route in routes]
        return page("API routes", "the OpenAPI document", *parts)

    def objects_page(self) -> str:
        parts = [OBJECTS_INTRODUCTION]
        for name in sorted(self.shared):
            if fields := self.field_table({"$ref": f"#/components/schemas/{name}"}):
                parts += [f"## {name}", escape(self.components["schemas"][name].get("description", "")), fields]
        return page("API objects", "the OpenAPI document", *parts)
