"""The shortcuts for large base64 text have the results of the json module."""

import base64
import itertools
import json
from typing import Any, Callable

import pytest

from cryptoserve_appliance import bodies

DATA = bytes(range(256)) * 64
RESPONSE = b'{"plaintext":"%s","key_id":"k","warnings":["a"]}'
INSERTIONS = [b"", b"A", b"=", b"\n", b"\n\n\n\n", b"\0", b"\\", b"\\/", b"\\u0041", b'"', b",", b"}", b" ", b"\xff"]


def outcome(decode: Callable[[bytes], Any], body: bytes) -> Any:
    """Returns the members and the plaintext that a caller gets, or the errors."""
    try:
        members = decode(body)
    except ValueError as error:
        return repr(error)

    try:
        return list(members), {**members, "plaintext": bodies.bytes_of(members["plaintext"])}
    except (KeyError, TypeError, ValueError) as error:
        return members, repr(error)


@pytest.mark.parametrize("size", [0, 1, len(DATA) - 2, len(DATA) - 1, len(DATA)])
def test_requests_equal_the_json_modules(size: int) -> None:
    def request(first: object, second: object) -> Any:
        return {"context": 'é"\n\\ud800', "a": first, "items": [{"b": second}, {"b": first}], "c": None}

    values = DATA[:size], DATA[::-1]
    plain = request(*(base64.b64encode(value).decode() for value in values))
    expected = json.dumps(plain, ensure_ascii=False, separators=(",", ":")).encode()
    assert bodies.encode(request(*map(bodies.base64_of, values))) == expected


@pytest.mark.parametrize("value, error", [("\ud800", UnicodeEncodeError), (b"a", TypeError)])
def test_invalid_requests_fail_as_in_the_json_module(value: object, error: Any) -> None:
    for values in itertools.permutations([value, bodies.base64_of(DATA)]):
        with pytest.raises(error):
            bodies.encode(dict(zip("ab", values)))


def test_large_text_bypasses_the_json_module() -> None:
    assert isinstance(bodies.base64_of(DATA), bodies.LargeText)

    for data in DATA, DATA[1:], DATA[2:]:
        assert bodies.decode_message(RESPONSE % base64.b64encode(data))["plaintext"] == data


@pytest.mark.parametrize("text", [b"", b"YQ==", b"YWJjZGU=", b"YWJjZGVm", b"YQ==YWJj"])
def test_edited_responses_equal_the_json_modules(text: bytes, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bodies, "LARGE", 0)
    response = RESPONSE % text

    for at, removed, insertion in itertools.product(range(len(response) + 1), (0, 1, 2, 99), INSERTIONS):
        body = response[:at] + insertion + response[at + removed :]
        assert outcome(bodies.decode_message, body) == outcome(json.loads, body), body


@pytest.mark.parametrize(
    "end", [b"}", b",}", b',"plaintext":"YQ=="}', b',"plaintext":null}', b',"pl\\u0061intext":""}']
)
def test_repeated_and_missing_members_equal_the_json_modules(end: bytes) -> None:
    body = b'{"plaintext":"%s"%s' % (base64.b64encode(DATA), end)
    assert outcome(bodies.decode_message, body) == outcome(json.loads, body)
