"""The incident runbook's commands name the rows that an application read, with the nodes stopped."""

import base64
import csv
import os
import random
import re
import shutil
import subprocess
import sys
import textwrap
import time
from contextlib import ExitStack, closing
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Dict, Iterator, List, Sequence, Set, Tuple

import pytest
import sqlalchemy as sa

from cryptoserve_appliance import Client, calls, wire
from cryptoserve_appliance.request import Request

from .cluster import Cluster
from .conftest import PROGRAMS, ROOT
from .databases import SERVERS, execute, mariadb_engine
from .django_project import Service
from .postgres import server, url

QUICK = bool(os.environ.get("TEST_QUICK"))
ROWS = 5_000 if QUICK else 100_000
STOLEN = 412
SCAN_EVERY = 10  # the other rows have NULL in the binary column
BATCH = 1000
CONTEXT = "user-pii"
PATIENCE = 300  # seconds
EXIT_UNPROVEN = 6
PRESENT_NOT_READ = "present values not read"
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


def next_second() -> str:
    """Waits until a period, which has whole seconds, can start after all earlier writes."""
    start = int(time.time()) + 1
    while time.time() < start:
        time.sleep(0.01)
    return now()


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
    """Replaces the runbook's tables. Only patients has rows."""
    tables = sa.MetaData()
    sa.Table("patients_history", tables, sa.Column("id", sa.Integer), sa.Column("diagnosis", sa.Text))
    sa.Table("visits", tables, sa.Column("id", sa.Integer), sa.Column("notes", sa.Text))
    table = sa.Table(
        "patients",
        tables,
        sa.Column("id", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("diagnosis", sa.Text),
        sa.Column("scan", sa.LargeBinary),
    )
    rows: Dict[int, Dict[str, Any]] = {row: {"id": row, "scan": None} for row, _ in values}
    for (row, column), value in values.items():
        rows[row][column] = base64.b64decode(value) if column == "scan" else "ENC:" + value

    tables.drop_all(engine)
    tables.create_all(engine)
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

    def run(self, start: str, flags: str = "") -> "subprocess.CompletedProcess[str]":
        template = f"{documented(start).rstrip()} {flags}"
        command = re.sub(r"\b[A-Z]+\b", lambda word: self.placeholders.get(word[0], word[0]), template)
        return subprocess.run(command, shell=True, cwd=self.dir, env=self.environment, capture_output=True, text=True)

    def require(self, start: str) -> None:
        done = self.run(start)
        assert done.returncode == 0, done.stdout + done.stderr

    def statuses(self, exit_code: int, flags: str = "") -> Dict[str, Set[int]]:
        """Runs 'audit reads', and returns the row IDs by status."""
        done = self.run("cryptoserve audit reads", flags)
        assert done.returncode == exit_code, done.stderr

        found: Dict[str, Set[int]] = {}
        with open(self.dir / "result.csv", newline="") as result:
            for row in csv.DictReader(result):
                found.setdefault(row["status"], set()).add(int(row["id"].partition("/")[2]))
        return found

    def asking(self, **placeholders: str) -> "Workstation":
        return Workstation(self.dir, self.environment, {**self.placeholders, **placeholders})


def open_workstation(directory: Path, cluster: Cluster, socket: str) -> Workstation:
    environment = {
        "PATH": f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}",
        "CRYPTOSERVE_HOME": str(directory / "home"),
        "CRYPTOSERVE_SERVER": next(iter(cluster.nodes)),
        "CRYPTOSERVE_CA": str(cluster.dir / "ca.pem"),
        "CRYPTOSERVE_TOKEN_FILE": str(cluster.dir / "owner.token"),
        "PGHOST": socket,
        "PGUSER": "test",
    }
    return Workstation(directory, environment, {"DATABASE": "postgres", "CONTEXT": CONTEXT})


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


# These tests dump the table after the export, so they state when it last changed.
UNCHANGED_SINCE_END = "--last-change END"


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

        store(postgres, clinic.convert(calls.encrypt_batch, "plaintext", {cell: plaintext(cell) for cell in cells}))
        backup = load(postgres)

        period = {"START": next_second()}
        for application, rows in ((billing, chosen[:STOLEN]), (clinic, chosen[STOLEN:])):
            wanted = [(row, "diagnosis" if row % SCAN_EVERY else "scan") for row in rows]
            application.read({cell: backup[cell] for cell in wanted})

        with cluster.owner() as owner:
            owner.send(calls.rotate_context(CONTEXT))
        current = billing.convert(calls.rewrap_batch, "ciphertext", backup)  # a rewrap is not a read
        store(postgres, current)
        period["END"] = now()

        workstation = open_workstation(directory, cluster, socket).asking(APP="billing", **period)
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
    assert workstation.statuses(0, UNCHANGED_SINCE_END) == {"read": breach.stolen, "not read": breach.others}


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
        with_null = {row for row in breach.others | {victim} if row % SCAN_EVERY}
        expected = {"read": breach.stolen - {victim}, "unknown": with_null, PRESENT_NOT_READ: breach.others - with_null}
        assert workstation.statuses(EXIT_UNPROVEN, UNCHANGED_SINCE_END) == expected

        exported = rows.read_text()
        store(breach.postgres, {(victim, "diagnosis"): breach.backup[victim, "diagnosis"]})
        workstation.require("psql")
        rows.write_text(exported + rows.read_text())
        assert workstation.statuses(0, UNCHANGED_SINCE_END) == {"read": breach.stolen, "not read": breach.others}
    finally:
        store(breach.postgres, breach.current)


# The tests below ask about a table that changes during and after the period, without a backup.

CHANGES = ["edit", "move", "encrypt_again", "overwrite", "delete", "purge"]  # operations of django_breach_site
CONVERGENT_KEY = "postcodes"
POSTCODES = 10
QUIET_BEFORE_LOSS = 120  # seconds between the last edit and the loss of the site
PATIENTS_AND_HISTORY = """SELECT CONCAT('patients/', id), diagnosis FROM patients
    UNION ALL SELECT CONCAT('patients/', id), diagnosis FROM patients_history"""


def dump(postgres: Any, query: str) -> List[Tuple[Any, str]]:
    with postgres.connect() as connection:
        return list(map(tuple, connection.exec_driver_sql(query)))


def write_rows(workstation: Workstation, name: str, rows: Sequence[Tuple[str, str]]) -> None:
    with open(workstation.dir / name, "w", newline="") as file:
        csv.writer(file).writerows(rows)


def steal(thief: Application, values: Sequence[str]) -> List[str]:
    """Decrypts column values."""
    ciphertexts = [value[len("ENC:") :] for value in values]
    batches = [ciphertexts[start : start + BATCH] for start in range(0, len(ciphertexts), BATCH)]
    return [base64.b64decode(text).decode() for batch in batches for text in in_a_batch(thief.clients[0], batch)]


def change(site: Service, rows: Sequence[int]) -> Set[int]:
    """Edits or deletes each row in one of the site's ways, and returns the rows that the site decrypted for that."""
    return {row for turn, way in enumerate(CHANGES) for row in site(way, ids=rows[turn :: len(CHANGES)])}


class Postcodes:
    """A column whose equal plaintexts have equal ciphertexts."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.send(client, "keys", {"derived": True, "convergent_encryption": True})
        self.plaintexts: Dict[int, int] = {}
        self.values: Dict[int, str] = {}
        for row in range(10 * POSTCODES):
            self.write(row, row % POSTCODES)

    @staticmethod
    def send(client: Client, operation: str, body: Dict[str, Any]) -> Any:
        request: Request[Any] = Request("POST", f"/v1/transit/{operation}/{CONVERGENT_KEY}", body, repeatable=True)
        return client.send(request)

    def encrypt(self, client: Client, postcode: int) -> str:
        body = {"plaintext": base64.b64encode(b"%05d" % postcode).decode(), "context": "Y2xpbmlj"}
        return self.send(client, "encrypt", body)["data"]["ciphertext"]

    def write(self, row: int, postcode: int) -> None:
        self.plaintexts[row], self.values[row] = postcode, self.encrypt(self.client, postcode)

    def read(self, client: Client, row: int) -> None:
        self.send(client, "decrypt", {"ciphertext": self.values[row], "context": "Y2xpbmlj"})

    def rows_with(self, *postcodes: int) -> Set[int]:
        return {row for row, postcode in self.plaintexts.items() if postcode in postcodes}


@dataclass
class LiveSite:
    """What really happened, and a workstation with the evidence."""

    workstation: Workstation
    rows: Set[int]
    changed: Set[int]  # during or after the period
    read: Set[int]  # by the site's credential in the period
    dumped: Set[int]  # read by another application, from a dump that predates the period
    stale: Set[int]  # encrypted again between that dump and the period
    postcodes: Postcodes
    flags: str  # for 'audit reads'

    def statuses(self, application: str, context: str, table: str) -> Dict[str, Set[int]]:
        shutil.copy2(self.workstation.dir / table, self.workstation.dir / "rows.csv")  # keeps the time of the dump
        return self.workstation.asking(APP=application, CONTEXT=context).statuses(EXIT_UNPROVEN, self.flags)


def transit_application(stack: ExitStack, cluster: Cluster, workstation: Workstation, name: str) -> Client:
    create = f"cryptoserve app create {name} --keyless --grant '{CONVERGENT_KEY}*' --manage '{CONVERGENT_KEY}*'"
    command = f"{create} && cryptoserve app token create {name} -o {name}.token"
    subprocess.run(command, shell=True, cwd=workstation.dir, env=workstation.environment, check=True)
    return Application(stack, cluster, (workstation.dir / f"{name}.token").read_text().strip()).clients[0]


def start_site(workstation: Workstation, token: str) -> Service:
    environ = {**os.environ, **workstation.environment, "CRYPTOSERVE_TOKEN": token}
    del environ["CRYPTOSERVE_TOKEN_FILE"]
    program = Path(__file__).with_name("django_breach_site.py")
    return Service(SimpleNamespace(directory=workstation.dir, environ=environ), sys.executable, program)


def enable_archive(workstation: Workstation) -> None:
    """Archives the audit log in the backup target that development nodes have."""
    target = "$(cryptoserve backup create | awk '$1 == \"target\" {print $2}')"
    command = f"cryptoserve cluster settings set audit.archive={target} --yes"
    subprocess.run(command, shell=True, cwd=workstation.dir, env=workstation.environment, check=True)


def lose_site(workstation: Workstation, cluster: Cluster) -> None:
    """Kills every node, and leaves only the trust policy and the archive, in place of an export."""
    workstation.require("cryptoserve audit policy")
    time.sleep(QUIET_BEFORE_LOSS)

    for process in cluster.nodes.values():
        process.kill()
        process.wait()

    for archive in cluster.dir.parent.glob("*/backups/audit-archive"):
        shutil.copytree(archive, workstation.dir / "evidence", dirs_exist_ok=True)


@pytest.fixture(scope="module", params=["export"] if QUICK else ["export", "archive"])
def live_site(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> LiveSite:
    """A thief has the credential of a Django site, which edits and deletes 5% of its rows."""
    pytest.importorskip("django", minversion="5.2")
    count = request.config.getoption("--rows")
    draw = random.Random(1)
    changed = draw.sample(range(count), count // 20)
    during, after = changed[: len(changed) // 2], changed[len(changed) // 2 :]
    stolen = set(draw.sample(range(count), count // 50) + draw.sample(changed, len(changed) // 2))
    stale = draw.sample(range(count), count // 100)
    dumped = set(stale + draw.sample(range(count), count // 100))

    with server() as socket, ExitStack() as stack:
        postgres = sa.create_engine(url(socket), future=True, poolclass=sa.pool.NullPool)
        cluster = Cluster(stack, str(PROGRAMS / "cryptoserved"))
        workstation = open_workstation(tmp_path_factory.mktemp("site"), cluster, socket)

        if request.param == "archive":
            enable_archive(workstation)
            grow_to_three_voters(cluster)

        token = issue_token(cluster, "site")
        site = stack.enter_context(closing(start_site(workstation, token)))
        thief, archivist = Application(stack, cluster, token), Application(
            stack, cluster, issue_token(cluster, "archivist")
        )
        registry, mailer = [transit_application(stack, cluster, workstation, name) for name in ("registry", "mailer")]

        site("populate", count=count)
        earlier_dump = dict(dump(postgres, "SELECT id, diagnosis FROM patients"))
        site("encrypt_again", ids=stale)
        current = dict(dump(postgres, "SELECT id, diagnosis FROM patients"))
        assert {row for row in current if current[row] != earlier_dump[row]} == set(stale)
        postcodes = Postcodes(registry)

        start = next_second()
        assert steal(thief, [current[row] for row in stolen]) == [f"diagnosis {row}" for row in stolen]
        assert steal(archivist, [earlier_dump[row] for row in dumped]) == [f"diagnosis {row}" for row in dumped]
        read = stolen | set(site("view", ids=draw.sample(range(count), count // 100))) | change(site, during)
        postcodes.read(mailer, row=0)
        postcodes.read(mailer, row=1)
        postcodes.encrypt(mailer, postcode=2)  # a guess
        postcodes.write(row=3, postcode=0)
        end = now()

        change(site, after)
        postcodes.write(row=1, postcode=4)
        last_change = now()

        write_rows(workstation, "patients.csv", dump(postgres, PATIENTS_AND_HISTORY))
        write_rows(workstation, "postcodes.csv", [(f"addresses/{row}", v) for row, v in postcodes.values.items()])
        workstation = workstation.asking(START=start, END=end)
        if request.param == "archive":
            lose_site(workstation, cluster)
            flags = f"--last-change {last_change}"
        else:
            export_evidence(workstation)
            flags = ""

    return LiveSite(workstation, set(range(count)), set(changed), read, dumped, set(stale), postcodes, flags)


def cleared(statuses: Dict[str, Set[int]]) -> Set[int]:
    return statuses.get("not read", set()) | statuses.get(PRESENT_NOT_READ, set())


def test_live_site_clears_no_row_that_was_read_and_nearly_all_others(live_site: LiveSite) -> None:
    statuses = live_site.statuses("site", CONTEXT, "patients.csv")
    untouched = live_site.rows - live_site.changed
    print(
        {status: len(rows) for status, rows in statuses.items()}, len(untouched - live_site.read), "untouched, unread"
    )

    assert cleared(statuses).isdisjoint(live_site.read)
    assert statuses["read"] & untouched == live_site.read & untouched
    assert len(cleared(statuses) & untouched) >= 0.99 * len(untouched - live_site.read)


def test_rows_read_from_an_earlier_dump_get_only_the_weaker_verdict(live_site: LiveSite) -> None:
    statuses = live_site.statuses("archivist", CONTEXT, "patients.csv")
    untouched = live_site.rows - live_site.changed

    assert "not read" not in statuses
    assert statuses["read"] & untouched == (live_site.dumped - live_site.stale) & untouched
    assert statuses[PRESENT_NOT_READ] >= live_site.stale & untouched


def test_convergent_values_clear_no_row_whose_plaintext_was_received(live_site: LiveSite) -> None:
    rows_with = live_site.postcodes.rows_with

    # Row 1 was read, and then got postcode 4. The log cannot tell it from the other rows with that value.
    assert live_site.statuses("mailer", CONVERGENT_KEY, "postcodes.csv") == {
        "read": rows_with(0, 1),
        "unknown": rows_with(2, 4),
        "not read": rows_with(3, *range(5, POSTCODES)),
    }
