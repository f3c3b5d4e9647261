"""The CLI, the Go SDK and the Python SDK against one node: ciphertext forms, warnings and algorithm names."""

import asyncio
import base64
import json
import subprocess
from pathlib import Path
from typing import Any, AsyncIterator, Awaitable, Dict, Generator, Iterator

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.padding import MGF1, PSS, PKCS1v15

import cryptoserve_appliance
from cryptoserve_appliance import AsyncCryptoServe, CryptoServe, CryptoServeError, calls, fields, forms, operations
from cryptoserve_appliance.protocol import Protocol
from cryptoserve_appliance.server_warnings import MAX_WARNINGS, WarningLog

from .conftest import PROGRAMS, Node

CONTEXT, AAD, TEXT = "user-pii", b"row 7", "Zoë\n"
DATA = TEXT.encode()
Outputs = Dict[str, Any]  # by the name of the method or command


@pytest.fixture
def app(node: Node, home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[CryptoServe]:
    """The development node's application, whose credential the CLI and the Go SDK also find."""
    monkeypatch.setenv("CRYPTOSERVE_TOKEN_FILE", str(node.dir / "app.json"))
    monkeypatch.chdir(tmp_path)
    with CryptoServe("demo") as crypto:
        monkeypatch.setattr(fields, "_clients", [crypto])
        yield crypto


def run(program: str, *args: str, data: bytes, status: int = 0) -> "subprocess.CompletedProcess[bytes]":
    """Runs a program with data on its standard input."""
    done = subprocess.run([str(PROGRAMS / program), *args], input=data, capture_output=True)
    assert done.returncode == status, (args, data[:40], done.stderr)
    return done


def cli(command: str, data: bytes = b"") -> bytes:
    """Returns the output of a CLI command."""
    return run("cryptoserve", *command.split(), "--context", CONTEXT, "--aad", AAD.decode(), data=data).stdout


def cli_batch(command: str, member: str, *values: bytes, status: int = 0) -> Any:
    """Returns the results of a CLI batch command."""
    lines = "\n".join(json.dumps({member: v.decode(), "associated_data": operations.text_of(AAD)}) for v in values)
    done = run("cryptoserve", "batch", command, "--context", CONTEXT, data=lines.encode(), status=status)
    return [json.loads(line) for line in done.stdout.splitlines()]


def go(mode: str, data: bytes) -> Outputs:
    """Returns the outputs of the Go SDK's writers or readers."""
    outputs = json.loads(run("sdkdriver", mode, CONTEXT, AAD.decode(), data=data).stdout)
    return {"Go " + name: base64.b64decode(output) for name, output in outputs.items()}


def as_bytes(value: Any) -> Any:
    """Converts a result to bytes."""
    return value.encode() if isinstance(value, str) else getattr(value, "plaintext", value)


async def call(crypto: Any, method: str, *args: Any, **options: Any) -> Any:
    """Calls a method of either Python client, and returns its whole output."""
    result = getattr(crypto, method)(*args, CONTEXT, AAD, **options)
    if isinstance(result, AsyncIterator):
        return b"".join([piece async for piece in result])
    result = await result if isinstance(result, Awaitable) else result
    if method.endswith("_file"):
        return Path(args[1]).read_bytes()
    if isinstance(result, Iterator):
        return b"".join(result)
    return as_bytes(result[0] if isinstance(result, list) else result)


async def python_writes(crypto: Any) -> Outputs:
    """Returns the outputs of a Python client's writers."""
    Path("in").write_bytes(DATA)
    inputs: Any = {"": [DATA], "_string": [TEXT], "_batch": [[DATA]], "_stream": [DATA], "_file": ["in", "out"]}
    return {f"{crypto} encrypt{kind}": await call(crypto, "encrypt" + kind, *args) for kind, args in inputs.items()}


async def python_reads(crypto: Any, stored: bytes) -> Outputs:
    """Returns the outputs of a Python client's readers. The file "in" holds the ciphertext too."""
    outputs = {
        "file": await call(crypto, "decrypt_file", "in", "out"),
        "chunks": await call(crypto, "decrypt_stream", (stored[i : i + 3] for i in range(0, len(stored), 3))),
        "range": DATA[:1] + await call(crypto, "decrypt_stream", stored, first=1),
    }
    values: Any = [stored] if forms.is_binary(stored) else [stored, stored.decode()]
    for value in values:
        for method in ("decrypt", "decrypt_string", "decrypt_result", "decrypt_stream", "rewrap"):
            outputs[f"{method} {type(value)}"] = await call(crypto, method, value)
        for method in ("decrypt_batch", "rewrap_batch"):
            outputs[f"{method} {type(value)}"] = await call(crypto, method, [value])
    return {f"{crypto} {name}": output for name, output in outputs.items()}


def other_reads(stored: bytes) -> Outputs:
    """Returns the outputs of the readers in the CLI, the Go SDK and encrypted columns."""
    outputs = go("read", stored) | {"CLI decrypt": cli("decrypt in"), "CLI rewrap": cli("rewrap", stored)}
    if not forms.is_binary(stored):
        outputs["CLI batch decrypt"] = base64.b64decode(cli_batch("decrypt", "ciphertext", stored)[0]["plaintext"])
        outputs["CLI batch rewrap"] = cli_batch("rewrap", "ciphertext", stored)[0]["ciphertext"]
    if stored.startswith(b"ENC:"):
        outputs["unseal"] = fields.unseal(stored.decode(), CONTEXT, AAD, strict=True)
        outputs["column rewrap"] = fields.only(fields.rewrap_all(CONTEXT, [(stored.decode(), AAD)]))
    return outputs


def form_of(stored: bytes) -> object:
    """Describes what rewrapping must preserve."""
    return forms.is_binary(stored), stored.startswith(b"ENC:"), forms.is_stream(forms.decode(stored))


def test_every_reader_accepts_every_writer(app: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each reader returns the plaintext, or a new ciphertext of it in the same form."""
    written = go("write", DATA)
    for flags in ("", "--raw", "--stream", "--output json"):
        written["CLI encrypt " + flags] = cli("encrypt " + flags, DATA)
    written["CLI batch"] = json.dumps(cli_batch("encrypt", "plaintext", base64.b64encode(DATA))[0]).encode()
    written["wrapped base64"] = base64.encodebytes(written["Go EncryptStream"])
    written["URL-safe base64"] = base64.urlsafe_b64encode(written["Go Encrypt"]).rstrip(b"=") + b"\r\n"
    written["column"] = fields.seal(TEXT, CONTEXT, AAD).encode()
    with monkeypatch.context() as patch:
        patch.setattr(operations, "LONGEST_MESSAGE", 0)
        written["large string"] = app.encrypt_string(TEXT, CONTEXT, AAD).encode()
        written["large column"] = fields.seal(TEXT, CONTEXT, AAD).encode()

    async def matrix() -> None:
        async with AsyncCryptoServe("demo") as awaited:
            for writer, stored in (written | await python_writes(app) | await python_writes(awaited)).items():
                Path("in").write_bytes(stored)
                outputs = await python_reads(app, stored) | await python_reads(awaited, stored)
                for reader, output in (outputs | await asyncio.to_thread(other_reads, stored)).items():
                    output = as_bytes(output)
                    if "rewrap" in reader.lower():
                        assert form_of(output) == form_of(stored), (writer, reader)
                        assert forms.decode(output) != forms.decode(stored), (writer, reader)
                        output = app.decrypt(output, CONTEXT, AAD)
                    assert output == DATA, (writer, reader)

    asyncio.run(matrix())


def test_text_beyond_the_buffer(app: CryptoServe) -> None:
    """A column value that fits in no JSON request is rewrapped, and decoded incrementally."""
    text = "x" * (13 << 20)
    stored = cli("rewrap", fields.seal(text, CONTEXT, AAD).encode())
    assert len(stored) > forms.MAX_BUFFERED_TEXT
    outputs = cli("decrypt", stored), b"".join(app.decrypt_stream(stored, CONTEXT, AAD))
    assert all(output == text.encode() for output in outputs)


def test_damaged_stream_fails_alone(app: CryptoServe) -> None:
    """Streams keep their positions in a batch, and a truncated one is never rewrapped."""
    long = b"s" * 70_000  # two segments
    stream = b"".join(app.encrypt_stream(long, CONTEXT, AAD))
    items = [stream[:-1], app.encrypt(DATA, CONTEXT, AAD), stream, b"junk"]
    results = app.decrypt_batch(items, CONTEXT, AAD)
    assert [None if isinstance(r, CryptoServeError) else r.plaintext for r in results] == [None, DATA, long, None]
    for command in ("decrypt", "rewrap"):
        lines = cli_batch(command, "ciphertext", *map(base64.b64encode, items), status=1)
        assert ["error" in line for line in lines] == [True, False, False, True]


def test_denied_stream_fails_alone(node: Node, app: CryptoServe) -> None:
    """A policy that denies one stream does not discard the other results of a batch."""
    items = [b"".join(app.encrypt_stream(b"s" * 9000, "general")), app.encrypt(DATA, "general")]
    policy: Any = {"name": "small", "expression": "data.size < 9000", "contexts": ["general"], "enforcement": "enforce"}
    with node.owner() as owner:
        owner.send(calls.create_policy(policy))
    denied, allowed = app.decrypt_batch(items, "general")
    assert isinstance(denied, cryptoserve_appliance.AuthorizationError) and as_bytes(allowed) == DATA
    with pytest.raises(cryptoserve_appliance.AuthorizationError):
        app.decrypt_batch(items[:1], "general")


def test_warnings_are_logged_once(node: Node, app: CryptoServe, caplog: pytest.LogCaptureFixture) -> None:
    """Every kind of response reports a policy's warning, once per client."""
    policy: Any = {"name": "tiny", "expression": "context.name != 'general'", "message": "old, move on"}
    with node.owner() as owner:
        owner.send(calls.create_policy(policy | {"enforcement": "warn"}))
    inputs: Any = {"encrypt": DATA, "encrypt_batch": [DATA], "encrypt_stream": DATA}
    for method, value in (inputs | {"rewrap": app.encrypt(DATA, "general")}).items():
        caplog.clear()
        with CryptoServe("demo") as crypto:
            for _ in range(2):
                list(getattr(crypto, method)(value, "general"))
        assert caplog.text.count("old, move on") == 1, method
    assert run("sdkdriver", "write", "general", "", data=DATA).stderr.count(b"old, move on") == 1
    stream = b"".join(app.encrypt_stream(DATA, "general"))
    assert run("sdkdriver", "read", "general", "", data=stream).stderr.count(b"old, move on") == 1


def test_decryption_warnings(node: Node, app: CryptoServe, caplog: pytest.LogCaptureFixture) -> None:
    """Every reader reports a policy that applies only to decryption."""
    policy: Any = {"name": "reads", "expression": "context.name != 'general'", "message": "stop reading"}
    with node.owner() as owner:
        owner.send(calls.create_policy(policy | {"enforcement": "warn", "operations": ["process"]}))
    for stored in (app.encrypt(DATA, "general"), b"".join(app.encrypt_stream(DATA, "general"))):
        for method in ("decrypt", "decrypt_batch", "decrypt_stream", "rewrap", "rewrap_batch"):
            caplog.clear()
            with CryptoServe("demo") as crypto:
                list(getattr(crypto, method)([stored] if "batch" in method else stored, "general"))
            assert caplog.text.count("stop reading") == 1, method
        line = json.dumps({"ciphertext": operations.text_of(stored)}).encode() + b"\n"
        for command, data in {"decrypt": line, "batch decrypt": 2 * line, "rewrap": stored}.items():
            done = run("cryptoserve", *command.split(), "--context", "general", data=data)
            assert done.stderr.count(b"stop reading") == 1, command


def test_warnings_use_bounded_memory(caplog: pytest.LogCaptureFixture) -> None:
    """New warnings are still logged after the limit is reached."""
    log = WarningLog()
    log.add([f"warning {n // 2}" for n in range(4 * MAX_WARNINGS)])
    assert len(caplog.records) == 2 * MAX_WARNINGS and len(log._seen) <= MAX_WARNINGS


def test_hash_names(app: CryptoServe) -> None:
    """Local hashes accept the names and spellings that nodes and the Go SDK accept."""
    for name in [*operations.HASHES, "SHA-256", "sha_256", "SHA-512/256", "SHA3-256"]:
        request: Any = {"algorithm": name, "data": operations.text_of(DATA)}
        assert app.hash(DATA, name) == app.send(calls.hash(request))["hex"]
    assert app.mac(DATA, b"key", "HMAC-SHA-256") == app.mac(DATA, b"key")


def test_public_key_is_honored(node: Node, crypto: CryptoServe) -> None:
    """A signature is valid only under the given public key."""
    with node.owner() as owner:
        owner.send(calls.create_key({"name": "letters", "context": CONTEXT, "algorithm": "Ed25519"}))
        old, signature = crypto.send(calls.public_key("letters"))["pem"], crypto.sign(DATA, "letters")
        owner.send(calls.rotate_key("letters"))
    assert crypto.send(calls.public_key("letters"))["previous_version"] == 1
    body = "".join(old.splitlines()[1:-1])
    spellings: Any = [old, old.encode(), body, base64.b64decode(body), base64.b64decode(body)[-32:], None]
    assert all(crypto.verify_signature(DATA, signature, "letters", spelling) for spelling in spellings)
    assert not crypto.verify_signature(DATA, signature, "letters", crypto.send(calls.public_key("letters"))["pem"])
    for garbage in ("garbage", " "):
        with pytest.raises(CryptoServeError, match="not a public key of letters"):
            crypto.verify_signature(DATA, signature, "letters", garbage)


def test_public_key_search_skips_missing_versions(crypto: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """A recovery leaves large gaps in the version numbers, which cost no requests."""
    versions = [
        {"version": 90_000, "previous_version": 40_000, "public_key": "new"},
        {"version": 40_000, "previous_version": 0, "public_key": "old"},
    ]

    def call(*_: Any) -> Generator[Any, None, Any]:
        yield from ()
        return versions.pop(0)

    with monkeypatch.context() as patch, pytest.raises(CryptoServeError, match="not a public key of letters"):
        patch.setattr(Protocol, "call", call)
        crypto.verify_signature(DATA, b"signature", "letters", "other")
    assert not versions


@pytest.mark.parametrize("algorithm", ["RSA-2048", "ECDSA-P256", "Ed25519"])
def test_signing_options(node: Node, app: CryptoServe, algorithm: str) -> None:
    """The SDK and the CLI honor or reject each padding and version."""
    key, sha256 = algorithm.lower(), hashes.SHA256()
    with node.owner() as owner:
        owner.send(calls.create_key({"name": key, "context": CONTEXT, "algorithm": algorithm}))
    public: Any = serialization.load_pem_public_key(app.send(calls.public_key(key))["pem"].encode())
    pss = (PSS(MGF1(sha256), 32), sha256)
    paddings: Dict[str, Any] = {
        "RSA-2048": {None: pss, "pss": pss, "pkcs1": (PKCS1v15(), sha256)},
        "ECDSA-P256": {None: (ec.ECDSA(sha256),)},
        "Ed25519": {None: ()},
    }
    for padding, version in [(None, None), ("pss", None), ("pkcs1", 1), (None, 1), (None, 2)]:
        options: Any = {"padding": padding, "version": version}
        flags = ["--key", key, "--raw", *(f"--{name}={value}" for name, value in options.items() if value)]
        if padding not in paddings[algorithm] or version == 2:
            run("cryptoserve", "sign", *flags, data=DATA, status=1)
            with pytest.raises(CryptoServeError):
                app.sign(DATA, key, **options)
            with pytest.raises(CryptoServeError):
                app.verify_signature(DATA, b"signature", key, **options)
            continue
        for signature in (app.sign(DATA, key, **options), run("cryptoserve", "sign", *flags, data=DATA).stdout):
            public.verify(signature, DATA, *paddings[algorithm][padding])
            assert app.verify_signature(DATA, signature, key, **options)
        Path("signature").write_bytes(signature)
        run("cryptoserve", "verify", *flags, "--signature", "signature", data=DATA)


def test_errors(app: CryptoServe) -> None:
    """Every error class is exported, and a denial gives its advice once."""
    kinds = [cryptoserve_appliance.RewrapError, CryptoServeError]
    for kind in kinds:
        assert getattr(cryptoserve_appliance, kind.__name__) is kind
        kinds += [sub for sub in kind.__subclasses__() if not sub.__name__.startswith("_")]
    with pytest.raises(cryptoserve_appliance.AuthorizationError) as caught:
        app.encrypt(DATA, "unknown")
    assert str(caught.value).count("app grant") == 1


def test_size_warnings(node: Node, app: CryptoServe, caplog: pytest.LogCaptureFixture) -> None:
    """Files of any size report the warning of a policy on data.size."""
    policy: Any = {"name": "size", "expression": "data.size < 2", "message": "too big", "enforcement": "warn"}
    with node.owner() as owner:
        owner.send(calls.create_policy(policy))

    async def check(method: str, source: str, target: str) -> None:
        caplog.clear()
        with CryptoServe("demo") as crypto:
            await call(crypto, method, source, target)
        async with AsyncCryptoServe("demo") as awaited:
            await call(awaited, method, source, target)
        assert caplog.text.count("too big") == 2, (source, size)

    for size in (200_000, 5):
        Path("plain").write_bytes(bytes(size))
        asyncio.run(check("encrypt_file", "plain", "binary"))
        Path("text").write_bytes(base64.encodebytes(Path("binary").read_bytes()))
        for source in ("binary", "text"):
            asyncio.run(check("decrypt_file", source, "out"))
            assert Path("out").read_bytes() == bytes(size)
