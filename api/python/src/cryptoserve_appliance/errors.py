"""Exception types, and their mapping from error responses."""

from __future__ import annotations

import copy
import json
import time
from email.utils import parsedate_to_datetime
from typing import Any, ClassVar, Dict, List, Mapping, Optional, Tuple, Type

LONGEST_TEXT = 1024
PROXY_SIZE_LIMIT = "a proxy in front of the node rejected the request as too large; raise its request size limit"


class CryptoServeError(Exception):
    """The base class of all SDK errors. The message includes a suggested fix."""

    code: ClassVar[str] = ""  # error code in the problem document (RFC 9457)
    hint: ClassVar[str] = ""

    by_code: ClassVar[Dict[str, Type[CryptoServeError]]] = {}

    def __init__(self, message: str, *, hint: str = "", status_code: Optional[int] = None) -> None:
        hint = hint or self.hint
        super().__init__(f"{message}; {hint}" if hint else message)
        self.status_code = status_code
        self.request_id = ""  # identifies the request in the server and audit logs
        self.reason = ""  # why a workload token was rejected, such as "wrong-audience"
        self.retryable = False  # the same request may succeed later
        self.retry_after: Optional[float] = None  # delay requested by the server, in seconds
        self.fields: List[Tuple[str, str]] = []  # invalid request fields, as (name, reason)

    def __init_subclass__(cls) -> None:
        if "code" in vars(cls):
            CryptoServeError.by_code[cls.code] = cls

    def __reduce__(self) -> Tuple[Any, ...]:
        # By default, unpickling calls the constructor, which would repeat the hint or lack a required argument.
        return _restore, (type(self), self.args), vars(self)


def _restore(kind: Type[BaseException], args: Tuple[object, ...]) -> BaseException:
    error = kind.__new__(kind)
    error.args = args
    return error


class AnswerError(CryptoServeError):
    """The response is not a valid CryptoServe API response."""

    hint = "check the server address and any proxy settings"


class ConnectionFailed(CryptoServeError):
    """A node was unreachable, or the connection failed before the response was complete."""

    hint = "check the address, and that the node is running ('cryptoserve status')"

    def __init__(self, message: str, *, sent: bool, hint: str = "", timed_out: bool = False) -> None:
        super().__init__(message, hint=hint)
        self.timed_out = timed_out  # the node was unresponsive; it did not refuse or close the connection
        self.sent = sent  # the request may have been executed


class CertificateError(ConnectionFailed):
    """The server certificate is not trusted."""

    hint = "set CRYPTOSERVE_CA to the appliance's CA file, or log in again with 'cryptoserve login --ca FILE'"


class StreamCutError(CryptoServeError):
    """A stream was truncated or altered, or its ciphertext is damaged. The data received so far is incomplete."""

    hint = "discard the output and retry"


class CryptoServeNotLoggedInError(CryptoServeError):
    """The application has no saved tokens, and no user is logged in on this host."""

    hint = "run 'cryptoserve login' once, or have an administrator run 'cryptoserve app create NAME --save' here"


class CredentialFileError(CryptoServeNotLoggedInError):
    """A credential or token file is missing, unreadable or invalid."""

    hint = "use a file written by 'cryptoserve app create NAME --out-dir DIR', or one that contains only a token"


class CryptoServeRegistrationError(CryptoServeError):
    """The application could not be registered."""


class TokenRefreshError(CryptoServeError):
    """The application's tokens have expired or were revoked."""

    hint = "save a new credential with 'cryptoserve app client-key add APPLICATION --save'"


# The classes below each correspond to one server error code.


class MalformedRequestError(CryptoServeError):
    """The request is malformed."""

    code = "malformed-request"


class AuthenticationError(CryptoServeError):
    """The token is invalid, expired or revoked."""

    code = "unauthenticated"
    hint = "the token has expired, was revoked or belongs to another appliance; log in or register again"


class CredentialRejectedError(AuthenticationError, TokenRefreshError):
    """A node rejected a client key, token or client certificate, which the SDK cannot replace."""

    hint = ""


class TokenExpiredError(CredentialRejectedError):
    """A token that the SDK cannot refresh has expired, according to the node's clock."""

    hint = "replace the token; the SDK rereads a token file automatically"


class AuthorizationError(CryptoServeError):
    """Permission was denied. An unknown context raises the same error, so that contexts cannot be enumerated."""

    code = "forbidden"
    hint = "check the context name, or ask an administrator to run 'cryptoserve app grant APPLICATION CONTEXT --add'"


class NotFoundError(CryptoServeError):
    """The resource was not found."""

    code = "not-found"


ContextNotFoundError = NotFoundError  # upstream CryptoServe's name


class ConflictError(CryptoServeError):
    """The request conflicts with the current state."""

    code = "conflict"


class KeyStateError(CryptoServeError):
    """The key's state does not allow the operation."""

    code = "key-state"
    hint = "ask an administrator to check 'cryptoserve key versions --context CONTEXT'"


class AlgorithmDisallowedError(AuthorizationError):
    """The context's policy does not allow the algorithm."""

    code = "algorithm-disallowed"
    hint = "use the context's default algorithm, or ask an administrator to change its policy"


class AlgorithmNotApprovedError(AuthorizationError):
    """The algorithm is not approved, and the appliance is in FIPS mode."""

    code = "algorithm-not-approved"
    hint = "'cryptoserve algorithms' lists the approved algorithms"


class DecryptionError(CryptoServeError):
    """Decryption failed. The server deliberately does not reveal the cause."""

    code = "decrypt-failed"
    hint = (
        "pass the complete ciphertext with the context and associated data used to encrypt it, "
        "and check that its key version is not suspended or destroyed"
    )


class ContextMismatchError(DecryptionError):
    """The ciphertext belongs to another context."""

    code = "context-mismatch"
    hint = "decrypt it with the context that it was encrypted in"


class TooLargeError(CryptoServeError):
    """The request is too large."""

    code = "too-large"
    hint = "use encrypt_file or encrypt_stream, which have no size limit"


class HeadersTooLargeError(TooLargeError):
    """The request headers, such as a stream's associated data, are too large."""

    code = "headers-too-large"
    hint = "shorten the associated data, for example by hashing it"


class RateLimitError(CryptoServeError):
    """Too many requests."""

    code = "rate-limited"
    hint = "reduce the request rate, or ask an administrator to raise the limit"


class ServerError(CryptoServeError):
    """The node failed to process the request."""

    code = "internal"
    hint = "search the node's log for the request ID"


class UnavailableError(ServerError):
    """The service is temporarily unavailable."""

    code = "unavailable"
    hint = "run 'cryptoserve status' to see the cause"


class NotLeaderError(UnavailableError):
    """The node cannot currently accept writes."""

    code = "not-leader"


class HSMUnavailableError(UnavailableError):
    """The HSM is not available."""

    code = "hsm-unavailable"


class AuditUnavailableError(UnavailableError):
    """The request failed because the audit log cannot be written."""

    code = "audit-unavailable"


class LedgerUnavailableError(UnavailableError):
    """The cluster cannot currently commit writes."""

    code = "ledger-unavailable"


class StaleReplicaError(UnavailableError):
    """The node has lost contact with the cluster, so its permissions may be out of date."""

    code = "stale-replica"


class MethodNotAllowedError(AnswerError):
    """The route does not support this HTTP method."""

    code = "method-not-allowed"


class UnsupportedMediaTypeError(AnswerError):
    """The Content-Type is not supported. A proxy may have changed it."""

    code = "unsupported-media-type"


class LengthRequiredError(AnswerError):
    """The Content-Length is missing. A proxy may have removed it."""

    code = "length-required"


class NoRangeError(MalformedRequestError):
    """The range starts after the end of the plaintext."""

    code = "range-not-satisfiable"


class SignInPendingError(CryptoServeError):
    """The device login has not been approved yet."""

    code = "authorization-pending"
    hint = "poll again after the interval"


class SlowDownError(SignInPendingError):
    """The client is polling the device login too often."""

    code = "slow-down"
    hint = "increase the polling interval by five seconds"


class SignInExpiredError(CryptoServeError):
    """The device login expired before it was approved."""

    code = "expired"
    hint = "start a new login"


class SignInDeniedError(CryptoServeError):
    """The device login was denied."""

    code = "access-denied"


def problem(
    status: int, headers: Mapping[str, str], body: bytes, names: Optional[Mapping[str, str]] = None
) -> CryptoServeError:
    """Converts an error response to an exception. ``names`` fills in the uppercase placeholders of its hint.

    If the response is not a problem document, as with a proxy error, only the status is reported.
    """
    document: Dict[str, object] = {}
    if headers.get("content-type", "").partition(";")[0].strip() == "application/problem+json":
        try:
            parsed = json.loads(body)
            document = parsed if isinstance(parsed, dict) else {}
        except ValueError:
            pass
    request_id = clean(document.get("request_id") or headers.get("x-request-id", ""))
    fields = [(clean(f.get("field")), clean(f.get("detail"))) for f in _objects(document.get("errors"))]
    text = clean(document.get("detail") or document.get("title")) or f"the server returned status {status}"
    text += "".join(f"{', ' if i else ': '}{name} {why}" for i, (name, why) in enumerate(fields))
    text += f" (HTTP {status}{', request ' + request_id if request_id else ''})"
    if document:
        kind = CryptoServeError.by_code.get(str(document.get("code")), CryptoServeError)
        reason = clean(document.get("reason"))
        if reason and kind is AuthenticationError:
            kind = TokenExpiredError if reason == "token-expired" else CredentialRejectedError
        error = _advised(kind, text, document, names or {})
        error.status_code = status
        error.retryable, error.reason = document.get("retryable") is True, reason
    else:
        hint = PROXY_SIZE_LIMIT if status == 413 else ""
        error = (ServerError if status >= 500 else AnswerError)(text, hint=hint, status_code=status)
        error.retryable = status in (502, 503, 504)
    error.request_id, error.fields, error.retry_after = request_id, fields, _seconds(headers.get("retry-after", ""))
    return error


def item_problem(error: Mapping[str, object], names: Mapping[str, str]) -> CryptoServeError:
    """Converts the error of one batch item to an exception. It has no status code, because the request succeeded."""
    kind = CryptoServeError.by_code.get(str(error.get("code")), CryptoServeError)
    return _advised(kind, clean(error.get("detail")), error, names)


def _advised(
    kind: Type[CryptoServeError], text: str, document: Mapping[str, object], names: Mapping[str, str]
) -> CryptoServeError:
    """Returns an error that has either the node's advice or the SDK's."""
    hint = kind.hint
    for word, name in names.items():
        hint = hint.replace(word, name or word)
    error = kind(text, hint=hint)

    has_advice = bool(document.get("next_step"))
    if has_advice and not isinstance(error, AuthenticationError):  # only the SDK knows its kind of credential
        error.args = (text,)
    return error


def explained(error: CryptoServeError, subject: str, hint: str) -> CryptoServeError:
    """Returns a copy of an error, with the subject and the fix that only the caller knows."""
    result = copy.copy(error)
    result.args = (f"{subject}: {str(error).removesuffix(f'; {error.hint}')}; {hint}",)
    return result


def _objects(value: object) -> List[Dict[str, object]]:
    return [item for item in value if isinstance(item, dict)] if isinstance(value, list) else []


def clean(value: object) -> str:
    """Truncates a server-supplied string and removes control characters."""
    return "".join(c for c in str(value or "")[:LONGEST_TEXT] if c.isprintable())


def _seconds(value: str) -> Optional[float]:
    """Parses Retry-After (RFC 9110 section 10.2.3), in seconds or as an HTTP date."""
    if value.isascii() and value.isdigit():
        return float(value)
    moment = http_date(value)
    return None if moment is None else max(0.0, moment - time.time())


def http_date(value: str) -> Optional[float]:
    """Converts an HTTP date to Unix time. Returns None if it is invalid."""
    try:
        return parsedate_to_datetime(value).timestamp()
    except (TypeError, ValueError):
        return None
