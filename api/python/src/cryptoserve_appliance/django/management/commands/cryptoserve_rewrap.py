"""The command cryptoserve_rewrap."""

import functools
from typing import Any

from ..base import RewriteCommand


class Command(RewriteCommand):
    """Runs ``rewrap`` on a field."""

    help = "Re-encrypts an encrypted field's values under its context's active key version."

    def run(self, engine: Any, column: Any, options: Any) -> None:
        """Rewraps the column."""
        from ....column_rewrap import rewrap

        self.rewrite(functools.partial(rewrap, engine, column), options)
