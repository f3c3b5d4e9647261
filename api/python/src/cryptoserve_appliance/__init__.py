"""The Python SDK for CryptoServe Appliance.

>>> from cryptoserve_appliance import CryptoServe
>>> crypto = CryptoServe(app_name="shop", contexts=["user-pii"])
>>> ciphertext = crypto.encrypt(b"hello", context="user-pii")
>>> crypto.decrypt(ciphertext, context="user-pii")
b'hello'
"""

import importlib
from typing import TYPE_CHECKING

from . import calls
from .errors import (
    AlgorithmDisallowedError,
    AlgorithmNotApprovedError,
    AnswerError,
    AuditUnavailableError,
    AuthenticationError,
    AuthorizationError,
    CertificateError,
    ConflictError,
    ConnectionFailed,
    ContextMismatchError,
    ContextNotFoundError,
    CredentialFileError,
    CredentialRejectedError,
    CryptoServeError,
    CryptoServeNotLoggedInError,
    CryptoServeRegistrationError,
    DecryptionError,
    HSMUnavailableError,
    HeadersTooLargeError,
    KeyStateError,
    LedgerUnavailableError,
    LengthRequiredError,
    MalformedRequestError,
    MethodNotAllowedError,
    NoRangeError,
    NotFoundError,
    NotLeaderError,
    RateLimitError,
    ServerError,
    SignInDeniedError,
    SignInExpiredError,
    SignInPendingError,
    SlowDownError,
    StaleReplicaError,
    StreamCutError,
    TokenExpiredError,
    TokenRefreshError,
    TooLargeError,
    UnavailableError,
    UnsupportedMediaTypeError,
)
from .labels import label
from .operations import DataKey, Decrypted, Usage
from .service import AsyncClient, AsyncCryptoServe, Client, CryptoServe

AT_REST = Usage.AT_REST
IN_TRANSIT = Usage.IN_TRANSIT
IN_USE = Usage.IN_USE
STREAMING = Usage.STREAMING
DISK = Usage.DISK

__all__ = [
    "AT_REST",
    "DISK",
    "IN_TRANSIT",
    "IN_USE",
    "STREAMING",
    "AlgorithmDisallowedError",
    "AlgorithmNotApprovedError",
    "AnswerError",
    "AsyncClient",
    "AsyncCryptoServe",
    "AuditUnavailableError",
    "AuthenticationError",
    "AuthorizationError",
    "CertificateError",
    "Client",
    "ConflictError",
    "ConnectionFailed",
    "ContextMismatchError",
    "ContextNotFoundError",
    "CredentialFileError",
    "CredentialRejectedError",
    "CryptoServe",
    "CryptoServeError",
    "CryptoServeNotLoggedInError",
    "CryptoServeRegistrationError",
    "DataKey",
    "Decrypted",
    "DecryptionError",
    "HSMUnavailableError",
    "HeadersTooLargeError",
    "KeyStateError",
    "LedgerUnavailableError",
    "LengthRequiredError",
    "MalformedRequestError",
    "MethodNotAllowedError",
    "NoRangeError",
    "NotFoundError",
    "NotLeaderError",
    "RateLimitError",
    "ServerError",
    "SignInDeniedError",
    "SignInExpiredError",
    "SignInPendingError",
    "SlowDownError",
    "StaleReplicaError",
    "StreamCutError",
    "TokenExpiredError",
    "TokenRefreshError",
    "TooLargeError",
    "UnavailableError",
    "UnsupportedMediaTypeError",
    "Usage",
    "calls",
    "label",
]

# RewrapError needs SQLAlchemy, which is optional, so the errors of encrypted columns are imported on first use.
if TYPE_CHECKING:
    from .column_rewrap import RewrapError as RewrapError  # noqa: F401
    from .column_values import EncryptedColumnError as EncryptedColumnError  # noqa: F401
else:

    def __getattr__(name: str) -> type:
        """Imports an error class of encrypted columns."""
        module = {"EncryptedColumnError": ".column_values", "RewrapError": ".column_rewrap"}.get(name)
        if module is None:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(importlib.import_module(module, __name__), name)
