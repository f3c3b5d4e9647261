"""Logs the warnings in responses, such as those of a policy with the enforcement "warn".

The warnings module is not used, because its "error" filter would discard the result of an operation that succeeded.
"""

from __future__ import annotations

import logging
from typing import Dict

from .errors import clean

log = logging.getLogger("cryptoserve_appliance")

MAX_WARNINGS = 256  # distinct warnings that a client remembers; beyond that, it starts over


class WarningLog:
    """Logs each distinct warning once. It has no lock, which a forked process could inherit while it is held."""

    def __init__(self) -> None:
        self._seen: Dict[str, object] = {}

    def add(self, warnings: object) -> None:
        """Logs the new entries in a response's list of warnings."""
        for warning in map(clean, warnings) if isinstance(warnings, list) else ():
            mine = object()
            if self._seen.setdefault(warning, mine) is mine:
                log.warning("CryptoServe server warning: %s", warning)
                if len(self._seen) > MAX_WARNINGS:
                    self._seen = {warning: mine}
