"""For any schema, both SDKs either reject the table or leave no old row, and a count that succeeds is exact.

SCHEMA_SEEDS=FIRST:END selects other seeds.
"""

import collections
import json
import os
import random
from typing import Any, Dict, List, Optional

import sqlalchemy as sa

from cryptoserve_appliance import fields
from cryptoserve_appliance.fastapi import EncryptedColumnError, count_versions, rewrap

from .conftest import Node
from .databases import MARIADB, SERVERS, execute, on
from .drawn_tables import POSTGRESQL_TYPES, ROWS, Drawn, draw
from .test_column_migration import key_ids, rotate

SEEDS = {"sqlite": "0:28", "postgresql": "0:56", "mysql": "0:45"}
Counts = Optional[Dict[str, int]]  # None if the table was rejected


class Python:
    def __init__(self, engine: Any) -> None:
        self.engine = engine

    def must_accept(self, table: Drawn) -> bool:
        return table.ordinary

    def count(self, table: Drawn) -> Counts:
        try:
            return count_versions(self.engine, table.column())
        except EncryptedColumnError:
            return None

    def rewrap(self, table: Drawn, size: int) -> Optional[str]:
        """Returns the error, if any."""
        try:
            rewrap(self.engine, table.column(), chunk_size=size)
        except EncryptedColumnError as error:
            return str(error)
        return None


class Go:
    """It pages by the first part of a composite key, which is one more key that repeats."""

    def __init__(self, go_column: Any, options: List[str]) -> None:
        self.run: Any = lambda *arguments: go_column(*options, *arguments)

    def must_accept(self, table: Drawn) -> bool:
        first, *others = table.parts
        common = first.sql in ("integer", "bigint", "varchar(20)", "uuid")
        return common and not others and table.layout in ("plain", "partitioned", "without rowid")

    def count(self, table: Drawn) -> Counts:
        result = self.run("-count")
        return None if result.returncode else json.loads(result.stdout)

    def rewrap(self, table: Drawn, size: int) -> Optional[str]:
        result = self.run("-rewrap", "-page-rows", str(size))
        return result.stderr if result.returncode else None


def create(db: Any, table: Drawn, values: List[str]) -> None:
    for view in sa.inspect(db).get_view_names():
        execute(db, f"drop view {view}")
    execute(db, *(f"drop table if exists {name}" for name in ("child", "people", "base")))

    execute(db, *table.statements(values))
    if db.kind == "postgresql":
        execute(db, "grant all on all tables in schema public to app")


def scan(db: Any, table: Drawn) -> Dict[str, int]:
    with db.connect() as connection:
        values = connection.exec_driver_sql(f"select v from {table.everything}").scalars().all()
    return collections.Counter(key_ids(values))


def faults_of(tool: Any, db: Any, table: Drawn, old: str, size: int) -> List[str]:
    faults = []
    error = tool.rewrap(table, size)
    counted, actual = tool.count(table), scan(db, table)

    if error is None and old in actual:
        faults.append(f"the rewrap left {actual[old]} old rows")
    if error is not None and tool.must_accept(table):
        faults.append(f"the rewrap rejected an ordinary table: {error}")
    if counted is not None and counted != actual:
        faults.append(f"the count is {counted} instead of {actual}")
    if counted is None and table.layout not in ("view", "versioned", "policy", "forced policy", "update policy"):
        faults.append("the count rejected a table that hides nothing")
    return faults


@on(["sqlite", *(["postgresql"] if SERVERS else []), *MARIADB[:1]])
def test_drawn_schemas(db: Any, node: Node, go_column: Any) -> None:
    values: Any = fields.encrypt_all("user-pii", None, [str(n) for n in range(ROWS + 1)])
    (old,) = set(key_ids(values))
    rotate(node)

    application, go_options = db, []
    if db.kind == "postgresql":  # a superuser is exempt from row-level security
        role = "do $$ begin create role app login; exception when duplicate_object then null; end $$"
        execute(db, role, "grant all on schema public to app", *POSTGRESQL_TYPES)
        application = sa.create_engine(db.url.set(username="app"), future=True)
        go_options = ["-dsn", f"host={db.url.query['host']} user=app dbname=postgres"]

    seeds = range(*map(int, os.environ.get("SCHEMA_SEEDS", SEEDS[db.dialect.name]).split(":")))
    faults, ordinary = [], 0
    for seed in seeds:
        rng, table = random.Random(seed), draw(db.dialect.name, seed)
        engine = application.execution_options(isolation_level="AUTOCOMMIT") if rng.random() < 0.3 else application
        ordinary += table.ordinary

        for tool in Python(engine), Go(go_column, go_options):
            create(db, table, values)
            application.dispose()  # prepared statements outlive their tables
            about = f"seed {seed}, {type(tool).__name__}, {table.layout}, {[part.sql for part in table.parts]}"
            faults += [f"{about}: {fault}" for fault in faults_of(tool, db, table, old, rng.choice([1, 2, 3, 5]))]

    application.dispose()
    assert not faults, "\n".join(faults)
    assert ordinary >= len(seeds) / 3
