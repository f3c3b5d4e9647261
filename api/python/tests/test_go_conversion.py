"""The Go SDK converts a plaintext column by itself, and treats each value as the Python SDK does."""

import contextlib
import json
from typing import Any, Iterator

from cryptoserve_appliance import fields

from .databases import TRANSACTIONAL, execute, on
from .postgres import INDEX_KEY
from .test_column_migration import stored

WRITABLE = [kind for kind in TRANSACTIONAL if kind in ("sqlite", "postgresql")]
INDEXED = "-bound", "-index-key", INDEX_KEY, "-index-column", "i"
PHASES = "search-plaintext", "search-index", "accept-plaintext", "strict"
VAULT = "vault:v1:" + "A" * 40


@contextlib.contextmanager
def replica(go_column: Any, phase: str) -> Iterator[Any]:
    """Yields a function that sends a request to a Go application, and returns its rows by key, or its error."""

    def send(op: str, **request: Any) -> Any:
        print(json.dumps({"op": op, **request}), file=process.stdin, flush=True)
        response = json.loads(process.stdout.readline())
        return response.get("error") or {row["id"]: row["value"] for row in response["rows"]}

    with go_column.start("-serve", "-phase", phase, *INDEXED) as process:
        yield send


def create(db: Any, *values: Any, kind: str = "text") -> None:
    """Creates a table with the keys 1, 2, ... and an empty index."""
    execute(
        db, "drop table if exists people", f"create table people (id integer primary key, v {kind}, i varchar(128))"
    )
    rows = [f"({n}, " + ("null)" if value is None else f"'{value}')") for n, value in enumerate(values, 1)]
    execute(db, "insert into people (id, v) values " + ", ".join(rows))


def encrypted(text: str) -> str:
    return str(fields.encrypt(text, "user-pii", b"people.v"))


def index(*texts: str) -> Any:
    return fields.index_all(INDEX_KEY, 1, "people.v", texts)


@on(WRITABLE)
def test_phases(db: Any, go_column: Any) -> None:
    create(db, "ann", encrypted("bob"), None)

    with replica(go_column, "strict") as send:
        for phase in PHASES:
            send("deploy", phase=phase)
            assert send("insert", id=4, value="old", others={}) == {4: "old"}
            assert send("update", id=4, value="eve") == send("search", value="eve") == {4: "eve"}
            assert stored(db, "i", "people")[3:] == index("eve")
            assert (stored(db, "v", "people")[3] == "eve") == phase.startswith("search")
            assert send("search", value="ann") == ({1: "ann"} if phase == "search-plaintext" else {})

            bulk = go_column("-phase", phase, *INDEXED)
            if phase == "strict":
                assert "not encrypted" in send("read") and "not encrypted" in bulk.stderr
            else:
                assert send("read") == {1: "ann", 2: "bob", 3: None, 4: "eve"}
                assert [json.loads(line)["value"] for line in bulk.stdout.splitlines()] == ["ann", "bob", None, "eve"]
            execute(db, "delete from people where id = 4")


@on(["sqlite"])
def test_both_sdks_take_the_same_texts_for_ciphertexts(db: Any, go_column: Any) -> None:
    create(db, "ann")
    stolen = encrypted("secret")
    texts = [stolen, stolen[:20], stolen + "!", "vault:v1:" + stolen[4:], VAULT, VAULT[:-1], "ENC:", "ENC:Ann", ""]
    texts += [stolen[:n] + "\n" * count + stolen[n:] for n in range(18) for count in (1, 4)]

    with replica(go_column, "search-index") as send:
        for text in texts:
            result = send("update", id=1, value=text)
            assert "looks like a ciphertext" in result if fields.looks_encrypted(text) else result == {1: text}, text

        send("deploy", phase="accept-plaintext")
        assert send("update", id=1, value=stolen) == {1: stolen}
