"""The canonical text of each column type, which other applications and existing blind indexes depend on."""

import copy
import decimal
import enum
import json
import pickle
import re
import subprocess
import sys
import traceback
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal

import pytest

from cryptoserve_appliance import DecryptionError, EncryptedColumnError
from cryptoserve_appliance.column_values import DATE, DATETIME, DECIMAL, FLOAT, INTEGER, JSON, TEXT

from .conftest import ROOT

UTC, NEPAL = timezone.utc, timezone(timedelta(hours=5, minutes=45))
SECRET = "73519"
Level = enum.IntEnum("Level", ["LOW", "HIGH"])

CANONICAL = [  # a codec, a text, and equal values that have it
    (TEXT, "Zoë", ["Zoë"]),
    (TEXT, "", [""]),
    (TEXT, " e\u0301 ", [" e\u0301 "]),
    (DATE, "1984-02-29", [date(1984, 2, 29)]),
    (DATE, "0001-01-01", [date.min]),
    (
        DATETIME,
        "2027-01-08T23:30:00.000000Z",
        [datetime(2027, 1, 8, 23, 30, tzinfo=UTC), datetime(2027, 1, 9, 5, 15, tzinfo=NEPAL)],
    ),
    (DATETIME, "0001-01-01T00:00:00.000000Z", [datetime.min.replace(tzinfo=UTC)]),
    (DATETIME, "9999-12-31T23:59:59.999999Z", [datetime.max.replace(tzinfo=UTC)]),
    (INTEGER, "0", [0]),
    (INTEGER, "-42", [-42]),
    (INTEGER, "2", [2, Level.HIGH]),
    (INTEGER, "9" * 1000, [10**1000 - 1]),
    (DECIMAL, "0", [Decimal("0.00"), Decimal("-0"), Decimal("0E+999999999"), 0]),
    (DECIMAL, "1", [Decimal("1.0"), Decimal("1.00"), 1]),
    (DECIMAL, "1200", [Decimal("1.2E+3"), Decimal("1200.0"), 1200]),
    (DECIMAL, "-19.9", [Decimal("-19.90")]),
    (DECIMAL, "1." + "3" * 50, [Decimal("1." + "3" * 50)]),
    (DECIMAL, "0." + "0" * 999 + "1", [Decimal("1E-1000")]),
    (FLOAT, "0", [0.0, -0.0, 0]),
    (FLOAT, "-2", [-2.0, -2]),
    (FLOAT, "0.0000001", [1e-7]),
    (FLOAT, "0.30000000000000004", [0.1 + 0.2]),
    (FLOAT, "1" + "0" * 23, [1e23, int(1e23)]),
    (FLOAT, "17976931348623157" + "0" * 292, [sys.float_info.max]),
    (FLOAT, "0." + "0" * 323 + "5", [5e-324]),
    (JSON, '{"a":[1,2.5,null],"b":"é"}', [{"b": "é", "a": [1, 2.5, None]}, {"a": [1, 2.5, None], "b": "é"}]),
    (JSON, '"a\\n"', ["a\n"]),
    (JSON, "false", [False]),
    (JSON, "[]", [[]]),
]

CIRCULAR = [SECRET]
CIRCULAR.append(CIRCULAR)

REJECTED = {
    TEXT: [int(SECRET), SECRET.encode()],
    DATE: [SECRET, datetime(2027, 1, 8), datetime(2027, 1, 8, tzinfo=UTC)],
    DATETIME: [SECRET, date(2027, 1, 8), datetime(2027, 1, 8), datetime.min.replace(tzinfo=NEPAL)],
    INTEGER: [SECRET, True, 1.0, Decimal(1), 10**1000, -(10**5000)],
    DECIMAL: [SECRET, True, 0.5, 10**1000]
    + [Decimal(text) for text in ("NaN", "sNaN", "-Infinity", "1E+1000", "1.5E-1000", "1E+999999999", "1E-999999999")],
    FLOAT: [SECRET, True, Decimal(1), float("nan"), float("inf"), 2**53 + 1, 10**400],
    JSON: [(1, 2), {1: SECRET}, {SECRET: {1}}, {SECRET: 1, 2: 3}, [float("nan")], Decimal(1), date.min, CIRCULAR],
}

NOT_CANONICAL = {
    DATE: ["19840229", "1984-02-30", "1984-W09-3", "1984-02-29T00:00:00.000000Z"],
    DATETIME: ["2027-01-08", "2027-01-08T23:30:00Z", "2027-01-08T23:30:00.000000", "2027-01-08T23:30:00.000000+00:00"],
    INTEGER: ["01", "+1", "-0", " 1", "1_0", "1.0", "١", "1" * 1001],
    DECIMAL: ["1.0", ".5", "1.", "-0", "1E+3", "1E+999999999", "NaN", "Infinity"],
    FLOAT: ["1.0", "1e3", "0.10000000000000001", "nan", "inf", "9" * 400],
    JSON: ["NaN", "[-Infinity]", "1e999", "{}{}", "[" * 100_000],
}


def assert_hides_the_value(error):
    assert SECRET not in "".join(traceback.format_exception(type(error), error, None))
    while error is not None:
        assert SECRET not in repr((error.args, vars(error)))
        error = error.__context__


def test_canonical_texts():
    with decimal.localcontext(decimal.Context(prec=2)):  # the application's precision must not round a value
        for codec, text, values in CANONICAL:
            for value in values:
                assert codec.encode(value) == text
                assert codec.decode(text) == value
            assert isinstance(codec.decode(text), type(values[0]))


def test_documented_examples_are_pinned():
    page = (ROOT / "appliance/docs/reference/formats.md").read_text()
    section = page.split("### Canonical texts")[1].split("\n## ")[0]
    documented = {
        (name.lower(), text) for name, text in re.findall(r"^\| (\w+) \|.* `(.*)` \|$", section, re.MULTILINE)
    }

    assert documented <= {(codec.name, text) for codec, text, _ in CANONICAL}
    assert {name for name, _ in documented} == {codec.name for codec in REJECTED}


@pytest.mark.parametrize("codec", REJECTED, ids=repr)
def test_rejects_what_would_not_read_back(codec):
    for value in REJECTED[codec]:
        with pytest.raises(EncryptedColumnError) as caught:
            codec.encode(value)
        assert_hides_the_value(caught.value)


@pytest.mark.parametrize("codec", NOT_CANONICAL, ids=repr)
def test_rejects_other_spellings(codec):
    for text in ["", f"{SECRET}x", *NOT_CANONICAL[codec]]:
        with pytest.raises(DecryptionError, match=f"canonical text of the type {codec.name}") as caught:
            codec.decode(text)
        assert_hides_the_value(caught.value)


def test_reads_the_json_of_other_libraries():
    value = {"b": "é", "a": None}
    assert JSON.decode(json.dumps(value, indent=1)) == value
    assert JSON.decode("null") is None


def test_copies_of_a_codec_are_identical():
    for codec in REJECTED:
        assert copy.deepcopy(codec) is codec is pickle.loads(pickle.dumps(codec))


def test_needs_no_orm():
    code = "import sys; from cryptoserve_appliance import EncryptedColumnError; print(*sys.modules)"
    modules = subprocess.run([sys.executable, "-c", code], check=True, capture_output=True, text=True).stdout.split()
    assert "cryptoserve_appliance.column_values" in modules
    assert not {"sqlalchemy", "django"} & set(modules)
