"""`python -m orbit_sdk._mcp` is `orbit-mcp`."""

import sys

from .cli import main

sys.exit(main())
