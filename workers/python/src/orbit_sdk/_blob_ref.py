"""The reference to a blob, in the format that the SDKs share."""

import re
from typing import Any, Self

KEY = "$blob"


class BlobRef(dict[str, Any]):
    """A stored field, as a durable function sees it. Declare such a field as `bytes | BlobRef` or `str | BlobRef`."""

    @classmethod
    def parse(cls, value: Any) -> Self:
        """Raises ValueError unless `value` is exactly a reference."""
        match value:
            case {"$blob": str(name), "size": int(size), "type": "bytes" | "json"} if len(value) == 3:
                if re.fullmatch("[0-9a-f]{64}", name) and size >= 0 and not isinstance(size, bool):
                    return cls(value)
        raise ValueError("expected a blob reference, with exactly $blob (a SHA-256), size and type (bytes or json)")

    @classmethod
    def __get_pydantic_core_schema__(cls, *_: object) -> Any:
        from pydantic_core import core_schema

        return core_schema.no_info_after_validator_function(cls.parse, core_schema.dict_schema())
