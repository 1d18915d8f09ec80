"""The emitters. A language has a subclass of `Language`, a file of templates, and a prelude with the steps' bodies."""

from .base import Language
from .go import Go
from .python import Python
from .typescript import TypeScript

LANGUAGES: dict[str, type[Language]] = {it.name: it for it in (Python, TypeScript, Go)}

__all__ = ["LANGUAGES", "Language"]
