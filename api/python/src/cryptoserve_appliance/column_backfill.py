"""Decides what a backfill writes to each row of an EncryptedString column."""

from __future__ import annotations

from typing import Any, List, Sequence

from . import fields
from .column_batches import Job
from .column_walk import Change, Rows
from .columns import SEARCH_PLAINTEXT, EncryptedString
from .sql_guard import EncryptedColumnError

_VALUE, _INDEX = 0, 1  # positions in a row, and in Rows.written


class Backfill:
    """The conversion of one call of ``backfill``."""

    def __init__(self, rows: Rows, kind: EncryptedString, decrypt: bool) -> None:
        self._rows, self._kind, self._decrypt = rows, kind, decrypt
        self._may_ignore_case = kind.converting == SEARCH_PLAINTEXT and kind.digest is not None

    def convert(self, chunk: Sequence[Any]) -> List[Change]:
        """Returns the change for each row."""
        kind = self._kind
        if self._may_ignore_case:
            self._require_normalized_case(chunk)

        plaintexts, outdated = kind.inspect([row[_VALUE] for row in chunk])
        changes = [self._first_change(row[_VALUE], plaintext) for row, plaintext in zip(chunk, plaintexts)]

        def apply(job: Job, positions: Sequence[int], column: int) -> None:
            function, *arguments = job
            positions = [p for p in positions if isinstance(changes[p], dict)]
            for position, result in zip(positions, function(*arguments, [plaintexts[p] for p in positions])):
                if not isinstance(result, str):
                    changes[position] = result
                elif result != chunk[position][column]:
                    changes[position][self._rows.written[column].name] = result

        if not kind.converting:
            apply(kind.value_job(), outdated, _VALUE)
        if kind.digest is not None:
            apply(kind.digest.job, range(len(chunk)), _INDEX)
        return [change or None for change in changes]

    def _first_change(self, stored: str, plaintext: Any) -> Any:
        """Returns a row's error, or the change that precedes its encryption and indexing."""
        if not fields.is_sealed(stored) and fields.looks_encrypted(stored):
            return EncryptedColumnError(
                "the value is a Vault ciphertext", hint="decrypt it with its transit key and assign it again"
            )
        if not isinstance(plaintext, str):
            return plaintext
        if plaintext == stored:
            return {}

        if self._decrypt and fields.looks_encrypted(plaintext):
            return EncryptedColumnError(
                "the value stays encrypted, because its plaintext looks like a ciphertext", hint="change or delete it"
            )
        if self._decrypt:
            return {self._rows.source.name: plaintext}
        if self._kind.converting == SEARCH_PLAINTEXT:
            return EncryptedColumnError(
                "the value is encrypted, so a search of the plaintext misses it", hint="check where it came from"
            )
        return {}

    def _require_normalized_case(self, chunk: Sequence[Any]) -> None:
        """Rejects values in mixed case if the database ignores case, because the blind index does not."""
        for row in chunk:
            text = row[_VALUE].encode()  # the methods of bytes change only ASCII letters, as every collation does
            if text in (text.lower(), text.upper()) or fields.looks_encrypted(row[_VALUE]):
                continue

            if self._rows.matches(row, text.swapcase().decode()):
                raise EncryptedColumnError(
                    f"the column {self._rows.source} has values in mixed case and, unlike its index, ignores case",
                    hint="normalize the case in the application and in the table, or make the column case-sensitive",
                )
            self._may_ignore_case = False
            return
