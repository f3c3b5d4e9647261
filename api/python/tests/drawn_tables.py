"""Draws tables named people from a seed: their keys, collations, layout and visibility."""

import itertools
import random
import uuid
from dataclasses import dataclass, field
from typing import Any, List, NamedTuple

import sqlalchemy as sa
from sqlalchemy.dialects import mysql

from cryptoserve_appliance.fastapi import EncryptedString

ROWS = 14


class Lowered(sa.TypeDecorator):
    """A model type that does not restore what is stored."""

    impl, cache_ok = sa.String, True

    def process_result_value(self, value: Any, dialect: Any) -> Any:
        return value and value.lower()


class Part(NamedTuple):
    """A key column, and SQL literals that are distinct under its collation."""

    sql: str
    model: Any
    values: List[str]
    ordinary: bool = True


def quoted(values: Any) -> List[str]:
    return [f"'{value}'" for value in values]


NUMBERS = [str(n * 37 - 200) for n in range(ROWS)]
HUGE = [str(2**62 + n) for n in range(ROWS)]
FRACTIONS = [f"{n}.1" for n in range(ROWS)]
WORDS = quoted(["a", "B", "c ", "D", "_", "Zz", "é", "", "10", "9", "a b", "ab", "Ac", "a\t"])
UUIDS = quoted(uuid.UUID(int=random.Random(n).getrandbits(128), version=1 + n % 4) for n in range(ROWS))
DATES = quoted(f"2024-02-{n + 1:02}" for n in range(ROWS))
TIMES = quoted(f"2024-02-03 04:05:06.{n:06}" for n in range(ROWS))
HEX = [f"{n * 19:02x}00" for n in range(ROWS)]
BYTES = [f"x'{digits}'" for digits in HEX]
LABELS = quoted("work home billing zeta alpha m k y b x c w d v".split())
LONG = quoted("x" * 600 + letter for letter in "nbmcldkejfigha")

COMMON = [
    Part("integer", sa.Integer, NUMBERS),
    Part("bigint", sa.BigInteger, HUGE),
    Part("varchar(20)", sa.String, WORDS),
    Part("varchar(20)", Lowered, WORDS),
    Part("char(8)", sa.String, WORDS),
    Part("decimal(6, 2)", sa.Float, FRACTIONS),
    Part("date", sa.Date, DATES),
    Part("float", sa.Float, FRACTIONS, False),
]
PARTS = {
    "sqlite": [
        Part("text collate nocase", sa.String, WORDS),
        Part("text collate rtrim", sa.String, WORDS),
        Part("blob", sa.LargeBinary, BYTES),
        Part("datetime", sa.DateTime, quoted(f"2024-02-03 04:05:{n:02}" for n in range(ROWS))),
        Part("", sa.types.NullType, NUMBERS[:4] + FRACTIONS[:3] + WORDS[:4] + BYTES[:3], False),
        Part("text", sa.String, WORDS[1:] + ["NULL"], False),
    ],
    "postgresql": [
        Part("uuid", sa.types.NullType, UUIDS),
        Part("citext", sa.String, WORDS),
        Part('text collate "und-x-icu"', sa.String, WORDS),
        Part("text collate caseless", sa.String, WORDS),
        Part("label", sa.types.NullType, LABELS),
        Part("account", sa.Integer, NUMBERS),
        Part("bytea", sa.LargeBinary, quoted("\\x" + digits for digits in HEX)),
        Part("timestamptz", sa.DateTime(timezone=True), TIMES),
        Part("timestamp", sa.DateTime, TIMES[2:] + quoted(["infinity", "-infinity"]), False),
        Part("numeric", sa.Numeric, NUMBERS[1:] + ["'NaN'"], False),
        Part("real", sa.Float, FRACTIONS, False),
        Part("bit(8)", sa.types.NullType, [f"b'{n * 17:08b}'" for n in range(ROWS)], False),
    ],
    "mysql": [
        Part("uuid", sa.String, UUIDS),
        Part("varchar(20) collate utf8mb4_unicode_ci", sa.String, WORDS),
        Part("varchar(20) collate utf8mb4_nopad_bin", sa.String, WORDS),
        Part("varchar(20) character set latin1", sa.String, WORDS),
        Part("binary(4)", sa.LargeBinary, BYTES),
        Part("datetime(6)", sa.DateTime, TIMES),
        Part(f"enum({', '.join(LABELS)})", sa.String, LABELS, False),
        Part(f"set({', '.join(LABELS)})", sa.String, LABELS, False),
        Part("bit(8)", mysql.BIT, [str(n * 17) for n in range(ROWS)], False),
        Part("varchar(601) character set latin1 collate latin1_german2_ci", sa.String, LONG, False),
    ],
}
POSTGRESQL_TYPES = [
    "create extension citext",
    "create collation caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
    f"create type label as enum ({', '.join(LABELS)})",
    "create domain account as bigint",
]

ORDINARY_LAYOUTS = ["plain", "reordered", "unindexed", "without rowid", "partitioned", "child policy", "myisam"]
LAYOUTS = {
    "sqlite": ["without rowid"],
    "postgresql": ["partitioned", "child policy", "inherited", "policy", "forced policy", "update policy"],
    "mysql": ["partitioned", "myisam", "versioned"],
}
COMMON_LAYOUTS = ["plain", "plain", "reordered", "unindexed", "repeated", "view"]


@dataclass
class Drawn:
    """A table. The layouts that hide rows hide every third one."""

    dialect: str
    parts: List[Part]
    layout: str
    keys: List[Any] = field(repr=False)

    @property
    def names(self) -> List[str]:
        return ["id", "k1", "k2"][: len(self.parts)]

    @property
    def ordinary(self) -> bool:
        """Whether a rewrite in Python must accept the table."""
        return self.layout in ORDINARY_LAYOUTS and all(part.ordinary for part in self.parts)

    @property
    def everything(self) -> str:
        """The FROM clause with which a superuser sees all stored values."""
        return {"view": "base", "versioned": "people for system_time all"}.get(self.layout, "people")

    def column(self) -> Any:
        keys = [sa.Column(name, part.model, primary_key=True) for name, part in zip(self.names, self.parts)]
        return sa.Table("people", sa.MetaData(), *keys, sa.Column("v", EncryptedString("user-pii"))).c.v

    def statements(self, values: List[str]) -> List[str]:
        """Returns the SQL that creates the table, with a different one of the values in each row."""
        layout, table = self.layout, "base" if self.layout == "view" else "people"
        columns = [f"{name} {part.sql}" for name, part in zip(self.names, self.parts)] + ["n integer", "v text"]
        if layout not in ("unindexed", "repeated"):
            columns.append(f"primary key ({', '.join(self.names[:: -1 if layout == 'reordered' else 1])})")

        by_key = "partition by key () partitions 3" if self.dialect == "mysql" else "partition by hash (id)"
        options = {"without rowid": layout, "myisam": "engine = MyISAM", "versioned": "with system versioning"}
        options |= {"partitioned": by_key, "child policy": by_key}
        made = [f"create table {table} ({', '.join(columns)}) {options.get(layout, '')}"]
        if self.dialect == "postgresql" and layout in options:
            made += [
                f"create table p{n} partition of people for values with (modulus 2, remainder {n})" for n in (0, 1)
            ]

        rows = [f"({', '.join(key)}, {n}, '{value}')" for n, (key, value) in enumerate(zip(self.keys, values))]
        made.append(f"insert into {table} values {', '.join(rows)}")
        return made + self._finish(values[-1])

    def _finish(self, spare: str) -> List[str]:
        copies = f"select {', '.join(self.names)}, n, '{spare}' from people where n in (1, 2, 7)"
        secure, visible = "alter table people enable row level security", "n not in (0, 3, 6, 9, 12)"
        policy = f"create policy p on people using ({visible})"
        return {
            "view": [f"create view people as select * from base where {visible}"],
            "repeated": [f"insert into people {copies}"],
            "inherited": ["create table child () inherits (people)", f"insert into child {copies}"],
            "child policy": ["alter table p0 enable row level security"],
            "policy": [secure, policy],
            "forced policy": [secure, policy, "alter table people force row level security, owner to app"],
            "update policy": [secure, policy, "create policy everyone on people for select using (true)"],
        }.get(self.layout, [])


def draw(dialect: str, seed: int) -> Drawn:
    """Consecutive seeds cycle through the key types and the layouts, so that a short run has them all."""
    rng = random.Random(f"{dialect} {seed}")
    choices, layouts = COMMON + PARTS[dialect], COMMON_LAYOUTS + LAYOUTS[dialect]
    short = [part for part in choices if part.values is not LONG]  # an index has a limited width
    parts = [choices[seed % len(choices)], *rng.choices(short, k=rng.choice([0, 0, 0, 1, 1, 2]))]

    # The first round has each type in a plain table. The rest has mostly ordinary keys, to expose the layouts.
    layout = "plain" if seed < len(choices) else layouts[(seed + seed // len(choices)) % len(layouts)]
    if layout != "plain" and rng.random() < 0.7:
        parts = [part if part.ordinary else COMMON[0] for part in parts]
    if layout == "without rowid":  # it admits no NULL
        parts = [COMMON[0] if "NULL" in part.values else part for part in parts]
    if layout == "myisam":  # its index holds 1,000 bytes
        parts = [COMMON[0] if part.values is LONG else part for part in parts]

    variety = ROWS if len(parts) == 1 else 4  # composite keys share their first parts
    keys = list(itertools.product(*(rng.sample(part.values, variety) for part in parts)))
    return Drawn(dialect, parts, layout, rng.sample(keys, ROWS))
