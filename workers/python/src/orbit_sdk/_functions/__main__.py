"""Runs `orbit-functions` in a chosen interpreter, whose scripts may not be on the PATH."""

import sys

from .cli import main

if __name__ == "__main__":
    sys.exit(main())
