"""The incident runbook's commands name exactly the rows that an application read, with the nodes stopped."""

import base64
import csv
import os
import random
import re
import shutil
import subprocess
import textwrap
import time
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path
from typing import Any, Dict, Iterator, List, Sequence, Set, Tuple

import pytest
import sqlalchemy as sa

from cryptoserve_appliance import Client, calls, wire
from cryptoserve_appliance.request import Request

from .cluster import Cluster
from .conftest import PROGRAMS, ROOT
from .databases import SERVERS, execute, mariadb_engine
from .postgres import server, url

ROWS = 5_000 if os.environ.get("TEST_QUICK") else 100_000
STOLEN = 412
SCAN_EVERY = 10  # the other rows have NULL in the binary column
BATCH = 1000
CONTEXT = "user-pii"
PATIENCE = 300  # seconds
EXIT_UNPROVEN = 6
RUNBOOK = (ROOT / "appliance/docs/runbooks/incidents.md").read_text().partition("\n## Scope a breach\n")[2]

Cell = Tuple[int, str]  # row ID and column
Values = Dict[Cell, str]  # base64 ciphertexts


def documented(start: str) -> str:
    """Returns the runbook's only command or statement with this beginning."""
    blocks = map(textwrap.dedent, re.findall(r"```\w+\n(.*?) *```", RUNBOOK, re.DOTALL))
    commands = [command for block in blocks for command in re.split(r"\n(?=\S)", block)]
    (found,) = [command for command in commands if command.startswith(start)]
    return found


def documented_sql(database: str) -> str:
    return RUNBOOK.partition(f"-- {database}\n")[2].partition(";")[0]


def plaintext(cell: Cell) -> str:
    return base64.b64encode(repr(cell).encode()).decode()


def now() -> str:
    return datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


class Application:
    """An application with a client for each node."""

    def __init__(self, stack: ExitStack, cluster: Cluster, token: str) -> None:
        ca = str(cluster.dir / "ca.pem")
        self.clients = [stack.enter_context(Client(node, token, ca=ca, timeout=PATIENCE)) for node in cluster.nodes]

    def convert(self, call: Any, field: str, inputs: Values) -> Values:
        """Encrypts or rewraps in batches, on each node in turn."""
        items = [{field: value} for value in inputs.values()]
        outputs: List[str] = []
        for turn, start in enumerate(range(0, len(items), BATCH)):
            client = self.clients[turn % len(self.clients)]
            response = client.send(call({"context": CONTEXT, "items": items[start : start + BATCH]}))
            outputs += [result["ciphertext"] for result in response["results"]]
        return dict(zip(inputs, outputs))

    def read(self, values: Values) -> None:
        """Reads each value once, and uses every way of reading on every node."""
        routes = [(way, client) for way in WAYS for client in self.clients]
        for turn, (way, client) in enumerate(routes):
            cells = list(values)[turn :: len(routes)]
            assert cells
            assert way(client, [values[cell] for cell in cells]) == list(map(plaintext, cells))


def singly(client: Client, values: Sequence[str]) -> List[str]:
    return [client.send(calls.decrypt({"context": CONTEXT, "ciphertext": value}))["plaintext"] for value in values]


def in_a_batch(client: Client, values: Sequence[str]) -> List[str]:
    response = client.send(calls.decrypt_batch({"context": CONTEXT, "items": [{"ciphertext": v} for v in values]}))
    return [result["plaintext"] for result in response["results"]]


def from_copies(client: Client, values: Sequence[str]) -> List[str]:
    copies = [client.send(calls.rewrap({"context": CONTEXT, "ciphertext": value}))["ciphertext"] for value in values]
    assert set(copies).isdisjoint(values)
    return in_a_batch(client, copies)


def through_vault(client: Client, values: Sequence[str]) -> List[str]:
    def send(body: Dict[str, Any]) -> Any:
        request: Request[Any] = Request("POST", f"/v1/transit/decrypt/{CONTEXT}", body, repeatable=True)
        return client.send(request)["data"]

    first, *others = [{"ciphertext": "vault:v1:" + value} for value in values]
    return [result["plaintext"] for result in [send(first), *send({"batch_input": others})["batch_results"]]]


WAYS = [singly, in_a_batch, from_copies, through_vault]


def store(engine: Any, values: Values) -> None:
    """Replaces the runbook's table."""
    table = sa.Table(
        "patients",
        sa.MetaData(),
        sa.Column("id", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("diagnosis", sa.Text),
        sa.Column("scan", sa.LargeBinary),
    )
    rows: Dict[int, Dict[str, Any]] = {row: {"id": row, "scan": None} for row, _ in values}
    for (row, column), value in values.items():
        rows[row][column] = base64.b64decode(value) if column == "scan" else "ENC:" + value

    table.drop(engine, checkfirst=True)
    table.create(engine)
    with engine.begin() as connection:
        connection.execute(table.insert(), list(rows.values()))


def load(engine: Any) -> Values:
    values: Values = {}
    with engine.connect() as connection:
        for row, diagnosis, scan in connection.exec_driver_sql("select id, diagnosis, scan from patients order by id"):
            values[row, "diagnosis"] = diagnosis[len("ENC:") :]
            if scan is not None:
                values[row, "scan"] = base64.b64encode(scan).decode()
    return values


@dataclass
class Workstation:
    """Runs the runbook's commands in a directory."""

    dir: Path
    environment: Dict[str, str]
    placeholders: Dict[str, str]

    def run(self, start: str) -> "subprocess.CompletedProcess[str]":
        command = re.sub(r"\b[A-Z]+\b", lambda word: self.placeholders.get(word[0], word[0]), documented(start))
        return subprocess.run(command, shell=True, cwd=self.dir, env=self.environment, capture_output=True, text=True)

    def require(self, start: str) -> None:
        done = self.run(start)
        assert done.returncode == 0, done.stdout + done.stderr

    def statuses(self, exit_code: int) -> Dict[str, Set[int]]:
        """Runs 'audit reads', and returns the row IDs by status."""
        done = self.run("cryptoserve audit reads")
        assert done.returncode == exit_code, done.stderr

        found: Dict[str, Set[int]] = {}
        with open(self.dir / "result.csv", newline="") as result:
            for row in csv.DictReader(result):
                found.setdefault(row["status"], set()).add(int(row["id"]))
        return found


@dataclass
class Breach:
    """What remains after the nodes have stopped."""

    workstation: Workstation
    postgres: Any
    stolen: Set[int]
    backup: Values  # from before the rotation
    current: Values

    @property
    def others(self) -> Set[int]:
        return set(range(ROWS)) - self.stolen


def issue_token(cluster: Cluster, name: str) -> str:
    grants: List[wire.Grant] = [{"context": CONTEXT, "encrypt": True, "decrypt": True}]
    with cluster.owner() as owner:
        created = owner.send(calls.create_application({"name": name, "grants": grants}))
        return owner.send(calls.issue_opaque_token(created["application"]["id"], {}))["token"]


def grow_to_three_voters(cluster: Cluster) -> None:
    cluster.grow()
    cluster.grow()

    deadline = time.monotonic() + PATIENCE
    with cluster.owner() as owner:
        while owner.send(calls.cluster())["can_fail"] < 1:
            assert time.monotonic() < deadline
            time.sleep(0.1)


@pytest.fixture(scope="module")
def breach(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Breach]:
    """The application billing reads STOLEN rows, and clinic reads as many others. Then the table is rewrapped."""
    directory = tmp_path_factory.mktemp("breach")
    chosen = random.Random(1).sample(range(ROWS), 2 * STOLEN)
    cells = [(row, "diagnosis") for row in range(ROWS)] + [(row, "scan") for row in range(0, ROWS, SCAN_EVERY)]

    with server() as socket, ExitStack() as nodes:
        postgres = sa.create_engine(url(socket), future=True, poolclass=sa.pool.NullPool)
        cluster = Cluster(nodes, str(PROGRAMS / "cryptoserved"))
        tokens = [issue_token(cluster, name) for name in ("billing", "clinic")]
        grow_to_three_voters(cluster)
        billing, clinic = [Application(nodes, cluster, token) for token in tokens]

        period = {"START": now()}
        store(postgres, clinic.convert(calls.encrypt_batch, "plaintext", {cell: plaintext(cell) for cell in cells}))
        backup = load(postgres)
        for application, rows in ((billing, chosen[:STOLEN]), (clinic, chosen[STOLEN:])):
            wanted = [(row, "diagnosis" if row % SCAN_EVERY else "scan") for row in rows]
            application.read({cell: backup[cell] for cell in wanted})

        with cluster.owner() as owner:
            owner.send(calls.rotate_context(CONTEXT))
        current = billing.convert(calls.rewrap_batch, "ciphertext", backup)  # a rewrap is not a read
        store(postgres, current)
        period["END"] = now()

        environment = {
            "PATH": f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}",
            "CRYPTOSERVE_HOME": str(directory / "home"),
            "CRYPTOSERVE_SERVER": next(iter(cluster.nodes)),
            "CRYPTOSERVE_CA": str(cluster.dir / "ca.pem"),
            "CRYPTOSERVE_TOKEN_FILE": str(cluster.dir / "owner.token"),
            "PGHOST": socket,
            "PGUSER": "test",
        }
        names = {"DATABASE": "postgres", "CONTEXT": CONTEXT, "APP": "billing"}
        workstation = Workstation(directory, environment, {**names, **period})
        export_evidence(workstation)

        nodes.close()
        yield Breach(workstation, postgres, set(chosen[:STOLEN]), backup, current)


def export_evidence(workstation: Workstation) -> None:
    """Exports until the evidence is complete, as the runbook advises. A busy host can delay the signatures."""
    workstation.require("cryptoserve audit policy")
    time.sleep(1)  # 'audit reads' needs the whole last second of its period

    deadline = time.monotonic() + PATIENCE
    while True:
        exported = workstation.run("cryptoserve audit report")
        verified = workstation.run("cryptoserve audit verify")
        if exported.returncode == verified.returncode == 0:
            return

        assert time.monotonic() < deadline, exported.stderr + verified.stdout + verified.stderr
        shutil.rmtree(workstation.dir / "evidence", ignore_errors=True)
        time.sleep(1)


@pytest.fixture(params=["PostgreSQL", *(["MariaDB"] if SERVERS else [])])
def patients(request: pytest.FixtureRequest, breach: Breach) -> Iterator[Tuple[str, Any, Workstation]]:
    """The name of a database with the rewrapped table, its engine, and a workstation that has exported the rows."""
    if request.param == "PostgreSQL":
        breach.workstation.require("psql")
        yield request.param, breach.postgres, breach.workstation
        return

    socket = request.getfixturevalue("mariadb")
    engine = mariadb_engine(socket, "mariadb-strict")
    store(engine, breach.current)

    base = Path(str(SERVERS), "usr")
    environment = {
        "PATH": f"{base / 'bin'}{os.pathsep}{breach.workstation.environment['PATH']}",
        "LD_LIBRARY_PATH": os.pathsep.join(map(str, base.glob("lib/*-linux-gnu"))),
    }
    placeholders = {**breach.workstation.placeholders, "DATABASE": f"--socket={socket} test"}
    workstation = Workstation(breach.workstation.dir, environment, placeholders)
    workstation.require("mariadb")
    yield request.param, engine, workstation
    engine.dispose()


def test_names_exactly_the_rows_read(breach: Breach, patients: Tuple[str, Any, Workstation]) -> None:
    _, _, workstation = patients
    assert workstation.statuses(0) == {"read": breach.stolen, "not read": breach.others}


def test_sql_computes_the_logged_fingerprints(breach: Breach, patients: Tuple[str, Any, Workstation]) -> None:
    database, engine, _ = patients
    with engine.connect() as connection:
        rows = connection.exec_driver_sql(documented_sql(database)).all()
    computed = {fingerprint for row in rows for fingerprint in row[1:] if fingerprint is not None}

    files = [file for file in (breach.workstation.dir / "evidence").rglob("*") if file.is_file()]
    rewrapped = {new.decode() for file in files for new in re.findall(rb'"fp:\w{16}:(\w{16})"', file.read_bytes())}
    assert len(computed) == len(breach.current)
    assert computed <= rewrapped


def test_backup_accounts_for_an_overwritten_row(breach: Breach) -> None:
    workstation, rows = breach.workstation, breach.workstation.dir / "rows.csv"
    victim = min(row for row in breach.stolen if row % SCAN_EVERY)
    unrelated = "ENC:" + breach.current[min(breach.others), "diagnosis"]
    try:
        execute(breach.postgres, f"update patients set diagnosis = '{unrelated}' where id = {victim}")
        workstation.require("psql")
        expected = {"read": breach.stolen - {victim}, "unknown": breach.others | {victim}}
        assert workstation.statuses(EXIT_UNPROVEN) == expected

        exported = rows.read_text()
        store(breach.postgres, {(victim, "diagnosis"): breach.backup[victim, "diagnosis"]})
        workstation.require("psql")
        rows.write_text(exported + rows.read_text())
        assert workstation.statuses(0) == {"read": breach.stolen, "not read": breach.others}
    finally:
        store(breach.postgres, breach.current)
