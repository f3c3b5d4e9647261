"""No way of filling an encrypted Pydantic field leaves plaintext in it. Runs with Pydantic 1 and 2."""

import pickle
import types
from typing import Annotated, Any, Callable, Dict, List, Optional, Tuple, Union

import pydantic
import pytest

from cryptoserve_appliance import AuthorizationError, CryptoServe, DecryptionError
from cryptoserve_appliance.fastapi import configure, encrypt_fields, encrypted_field, seal, unseal

CARD = "4111111111111111"
V2 = pydantic.VERSION.startswith("2")
Card: Any = encrypted_field("user-pii")
Make = Callable[..., Any]


class Stored(pydantic.BaseModel):
    """A model defined at module level so that it can be pickled."""

    card: Card


@pytest.fixture(autouse=True)
def configured(crypto: CryptoServe) -> None:
    configure(crypto)


def model(annotation: Any, *default: Any, **config: Any) -> Any:
    """Returns a model with the field ``card``."""
    members = {"__annotations__": {"card": annotation}, "__module__": __name__, **dict(zip(["card"], default))}
    kind: Any = type(pydantic.BaseModel)
    return kind("Payment", (pydantic.BaseModel,), members, **config)


def call(target: Any, v1: str, v2: str, *args: Any, **kwargs: Any) -> Any:
    return getattr(target, v2 if V2 else v1)(*args, **kwargs)


def assigned(payment: Any, value: Any) -> Any:
    payment.card = value
    return payment


def assert_encrypted(payment: Any) -> None:
    assert CARD not in repr(payment) + call(payment, "json", "model_dump_json")
    assert call(payment, "dict", "model_dump")["card"] == payment.card
    assert unseal(payment.card, "user-pii", strict=True) == CARD


@pytest.fixture(params=["type", "decorator"])
def make(request: Any) -> Make:
    """Builds a model with an encrypted field, using either the field type or the decorator."""
    if request.param == "type":
        return lambda *default, **config: model(Optional[Card], *default, **config)
    return lambda *default, **config: encrypt_fields(card="user-pii")(model(Optional[str], *default, **config))


WAYS: Dict[str, Callable[[Make], Any]] = {
    "constructor": lambda make: make()(card=CARD),
    "alias": lambda make: make(pydantic.Field(alias="cardNumber"))(cardNumber=CARD),
    "json": lambda make: call(make(), "parse_raw", "model_validate_json", f'{{"card": "{CARD}"}}'),
    "attributes": lambda make: call(
        make(**{"from_attributes" if V2 else "orm_mode": True}),
        "from_orm",
        "model_validate",
        types.SimpleNamespace(card=CARD),
    ),
    "default": lambda make: make(CARD)(),
    "default factory": lambda make: make(pydantic.Field(default_factory=lambda: CARD))(),
    "assignment": lambda make: assigned(make(None)(), CARD),
    "validated assignment": lambda make: assigned(make(None, validate_assignment=True)(), CARD),
    "construct": lambda make: call(make(), "construct", "model_construct", card=CARD),
    "copy": lambda make: call(make(None, frozen=True)(), "copy", "model_copy", update={"card": CARD}),
    "subclass": lambda make: assigned(type("Child", (make(CARD),), {"__module__": __name__})(), CARD),
    "nested": lambda make: model(make())(card={"card": CARD}).card,
    "reload": lambda make: make()(**call(make()(card=CARD), "dict", "model_dump")),
}


@pytest.mark.parametrize("way", WAYS)
def test_field_is_encrypted(make: Make, way: str) -> None:
    assert_encrypted(WAYS[way](make))


@pytest.mark.parametrize("value", [int(CARD), CARD.encode(), [CARD]])
@pytest.mark.parametrize("validate", [False, True])
def test_other_types_are_encrypted_or_rejected(make: Make, value: Any, validate: bool) -> None:
    kind = make(None, validate_assignment=validate)
    payment = kind()
    for fill in (lambda: kind(card=value), lambda: assigned(payment, value)):
        try:
            filled = fill()
        except (TypeError, ValueError):
            assert payment.card is None
        else:
            assert_encrypted(filled)


@pytest.mark.parametrize("validate", [False, True])
def test_failed_assignment_changes_nothing(validate: bool) -> None:
    payment = encrypt_fields(card="not-granted")(model(Optional[str], None, validate_assignment=validate))()
    with pytest.raises(AuthorizationError):
        payment.card = CARD
    assert payment.card is None


@pytest.mark.parametrize(
    "annotation, value",
    [
        (List[Card], [CARD]),
        (Dict[str, List[Card]], {"a": [CARD]}),
        (Tuple[int, Card], (1, CARD)),
        (Union[str, Card], CARD),
        (Union[List[Card], int], [CARD]),
        ("Optional[Card]", CARD),
    ],
)
def test_containers(annotation: Any, value: Any) -> None:
    payment = model(annotation)(card=value)
    assert "ENC:" in repr(payment) and CARD not in repr(payment) + repr(assigned(payment, value))


@pytest.mark.parametrize("validate", [False, True])
def test_constrained_and_annotated_fields(validate: bool) -> None:
    for kind in (
        model(Card, pydantic.Field(max_length=999), validate_assignment=validate),
        model(Optional[Card], pydantic.Field(None, min_length=1), validate_assignment=validate),
        model(Annotated[Card, pydantic.Field(min_length=1)], validate_assignment=validate),
        model(Annotated[str, Card], validate_assignment=validate),
    ):
        assert_encrypted(kind(card=CARD))
        assert_encrypted(assigned(kind(card="x"), CARD))


def test_recursive_model() -> None:
    @encrypt_fields(card="user-pii")
    @encrypt_fields(name="user-pii")
    class Payment(pydantic.BaseModel):
        card: str
        name: str = CARD
        refunds: List["Payment"] = []  # noqa: F821

    call(Payment, "update_forward_refs", "model_rebuild")
    kind: Any = Payment
    assert_encrypted(kind(card=CARD, refunds=[{"card": CARD}]))


def test_field_name_as_extra() -> None:
    assert CARD not in repr(model(Optional[Card], pydantic.Field(None, alias="number"), extra="allow")(card=CARD))


def test_plain_union_member() -> None:
    assert call(model(Union[Card, int])(card=CARD), "copy", "model_copy", update={"card": 7}).card == 7
    assert call(assigned(model(Union[Card, int])(card=CARD), 7), "dict", "model_dump") == {"card": 7}


def test_list_changed_in_place_is_dumped_encrypted() -> None:
    payment = model(List[Card])(card=[])
    payment.card.append(CARD)
    assert CARD not in call(payment, "json", "model_dump_json")


def test_decorator() -> None:
    with pytest.raises(TypeError, match="crad"):
        encrypt_fields(crad="user-pii")(model(str))
    with pytest.raises(TypeError):
        encrypt_fields(card="user-pii")(types.SimpleNamespace)
    with pytest.raises((TypeError, ValueError)):
        encrypt_fields(card="user-pii")(model(int))(card=CARD)
    limited = encrypt_fields(number="user-pii")(model(str, pydantic.Field(alias="number", max_length=16)))
    assert_encrypted(limited(number=CARD))  # the constraint applies to the plaintext
    secret = encrypt_fields(card="user-pii")(model(pydantic.SecretStr))(card=CARD)
    assert unseal(secret.card.get_secret_value(), "user-pii", strict=True) == CARD


def test_own_hooks_and_private_attributes_still_work() -> None:
    class Payment(pydantic.BaseModel):
        card: Card = CARD
        _seen: str = pydantic.PrivateAttr("")

        def __setattr__(self, name: str, value: Any) -> None:
            super().__setattr__(name, value.strip())

    payment = assigned(Payment(), CARD)
    payment._seen = " yes "
    assert_encrypted(payment)
    assert payment._seen == "yes"
    assert_encrypted(pickle.loads(pickle.dumps(Stored(card=CARD))))


def test_forward_reference() -> None:
    late = model("Optional[Late]", None)
    if V2:
        late.model_rebuild(_types_namespace={"Late": Card, "Optional": Optional})
        local, Local = model("Local", None), Card  # noqa: F841  # Pydantic finds it in the caller's frame
        local.model_rebuild()
        assert_encrypted(assigned(local(card=CARD), CARD))
    else:
        late.update_forward_refs(Late=Card)
    assert_encrypted(assigned(late(), CARD))


def dataclass(annotation: Any, **options: Any) -> Any:
    """Returns a Pydantic dataclass whose field ``card`` has a plaintext default."""
    members = {"__annotations__": {"card": annotation, "note": str}, "__module__": __name__, "card": CARD, "note": ""}
    return pydantic.dataclasses.dataclass(type("Payment", (), members), **options)


@pytest.mark.parametrize("annotation", [Card, "Optional[Card]", Annotated[str, Card]])
@pytest.mark.parametrize("validate", [False, True])
def test_dataclass(annotation: Any, validate: bool) -> None:
    kind = dataclass(annotation, config={"validate_assignment": validate})
    child = pydantic.dataclasses.dataclass(type("Child", (kind,), {"__module__": __name__}))
    nested = model(kind)(card={"card": "x"}).card
    for payment in (
        kind(card=CARD),
        kind(),
        dataclass(annotation, frozen=True)(),
        *(assigned(other, CARD) for other in (kind(card="x"), child(card="x"), nested)),
    ):
        assert unseal(payment.card, "user-pii", strict=True) == CARD
    with pytest.raises((TypeError, ValueError)):
        payment.card = [CARD]
    payment.note = "plain"
    assert payment.note == "plain" and CARD not in repr(payment)


def test_other_models_are_untouched() -> None:
    assert "__setattr__" not in vars(dataclass(str))
    plain = model(str)
    assert assigned(plain(card="x"), CARD).card == CARD and plain.__setattr__ is pydantic.BaseModel.__setattr__


def test_text_that_starts_like_a_ciphertext_is_encrypted() -> None:
    text = seal("x", "user-pii")[:40] + " " + CARD
    assert unseal(seal(text, "user-pii"), "user-pii") == text


def test_associated_data_and_strict() -> None:
    card = model(encrypted_field("user-pii", b"card"))(card=CARD).card
    assert unseal(card, "user-pii", b"card") == CARD
    for value in (card, CARD):
        with pytest.raises(DecryptionError):
            unseal(value, "user-pii", b"other", strict=True)
