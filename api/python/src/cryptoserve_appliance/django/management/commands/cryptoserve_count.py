"""The command cryptoserve_count."""

from typing import Any

from ..base import ColumnCommand


class Command(ColumnCommand):
    """Runs ``count_versions`` on a field."""

    help = 'Counts the rows of an encrypted field by key ID, or as "plaintext" or "unknown". NULL is not counted.'

    def run(self, engine: Any, column: Any, options: Any) -> None:
        """Prints one line per key version, at any verbosity."""
        from ....column_count import count_versions

        counts = count_versions(engine, column)
        for label, count in sorted(counts.items()):
            self.stdout.write(f"{label} {count}")

        self.report(options, f"Done: {sum(counts.values())} values")
