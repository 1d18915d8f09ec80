"""Generates the pages in docs/reference/ from the help and the OpenAPI document of an `orbit` binary.

- binary.py runs the binary.
- clap_help.py parses its help, which commands.py and settings.py render.
- api.py renders its OpenAPI document.
- markdown.py escapes text and builds tables.
"""
