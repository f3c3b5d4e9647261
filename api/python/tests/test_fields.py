"""Encrypted fields, on a real node and a real database."""

from typing import Any, Optional

import pydantic
import pytest
import sqlalchemy
from sqlalchemy.orm import Session, declarative_base

from cryptoserve_appliance import CryptoServe, CryptoServeError, fastapi, fields
from cryptoserve_appliance.fastapi import (
    EncryptedStr,
    EncryptedString,
    configure,
    encrypt_fields,
    encrypted_field,
    unseal,
)


@pytest.fixture(autouse=True)
def configured(crypto: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """Configures the application that encrypted fields use, for the duration of the test."""
    monkeypatch.setattr(fields, "_clients", [])
    with pytest.raises(CryptoServeError, match="call configure"):
        fastapi.seal("hello", "user-pii")
    configure(crypto)


def test_column() -> None:
    """The database stores ciphertext while the application sees plaintext."""
    base: Any = declarative_base()

    class User(base):
        """A table with encrypted columns."""

        __tablename__ = "users"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        email = sqlalchemy.Column(EncryptedString(context="user-pii", strict=False))
        phone = sqlalchemy.Column(EncryptedString("user-pii"))

    engine = sqlalchemy.create_engine("sqlite://")
    base.metadata.create_all(engine)
    with Session(engine) as session:
        session.add(User(id=1, email="ENC:alice@example.com"))
        session.commit()
        session.execute(sqlalchemy.text("insert into users (id, email) values (2, 'old and open')"))
        assert session.execute(sqlalchemy.text("select email from users")).scalar().startswith("ENC:A")
        assert [(u.email, u.phone) for u in session.query(User)] == [
            ("ENC:alice@example.com", None),
            ("old and open", None),
        ]


def test_model() -> None:
    """A model encrypts values, even those that look like ciphertext, and accepts its own output."""

    class User(pydantic.BaseModel):
        """A model with encrypted fields."""

        name: str
        email: EncryptedStr["user-pii"]  # noqa: F821
        phone: Optional[encrypted_field("user-pii")] = None  # noqa: F821

    user = User(name="Alice", email="ENC:alice@example.com", phone="1")
    assert user.email.startswith("ENC:A") and unseal(user.email, "user-pii") == "ENC:alice@example.com"
    assert User(name="Alice", email=user.email).email == user.email
    with pytest.raises(ValueError):
        User(name="Alice", email=7)
    assert [unseal(text, "user-pii", strict=False) for text in ("ENC:Ab", "ENC:Aé")] == ["ENC:Ab", "ENC:Aé"]
    if pydantic.VERSION.startswith("2"):
        assert getattr(user, "model_dump")() == {"name": "Alice", "email": user.email, "phone": user.phone}


def test_decorated_model() -> None:
    """The encrypt_fields decorator encrypts fields declared as plain strings."""

    @encrypt_fields(email="user-pii", phone="user-pii")
    class User(pydantic.BaseModel):
        """A model with fields encrypted by the decorator."""

        name: str
        email: str
        phone: Optional[str] = None

    user = getattr(User, "model_validate", User.parse_obj)({"name": "Alice", "email": "alice@example.com"})
    assert user.phone is None and user.email != unseal(user.email, "user-pii") == "alice@example.com"
    assert User.__name__ == "User" and User.__doc__ == "A model with fields encrypted by the decorator."
