"""Encrypts a field with libmongocrypt and its KMIP provider: mongocrypt_calls.py ADDRESS CA CERTIFICATE KEY

The library does no I/O. Like a MongoDB driver, this script carries its KMIP messages and stores its data key.
"""

import ctypes
import socket
import ssl
import sys
from ctypes import c_bool, c_char_p, c_int, c_void_p
from typing import Any

import bson

# mongocrypt_ctx_state_t
NEED_MONGO_KEYS, NEED_KMS, READY = 3, 4, 5
CARD = "4111111111111111"

address, ca, certificate, key = sys.argv[1:]
library = ctypes.CDLL("libmongocrypt.so.0")
tls = ssl.create_default_context(cafile=ca)
tls.load_cert_chain(certificate, key)


def call(name: str, result: Any, *arguments: Any) -> Any:
    function = getattr(library, "mongocrypt_" + name)
    function.restype = result
    return function(*arguments)


def new(name: str, *arguments: Any) -> c_void_p:
    return c_void_p(call(name, c_void_p, *arguments))


def fail(kind: str, handle: c_void_p) -> None:
    status = new("status_new")
    call(kind + "status", c_bool, handle, status)
    sys.exit(call("status_message", c_char_p, status, None).decode())


def must(kind: str, name: str, handle: c_void_p, *arguments: Any) -> None:
    """Calls a function that returns false on failure. Byte strings are passed as mongocrypt_binary_t."""
    wrapped = (new("binary_new_from_data", a, len(a)) if isinstance(a, bytes) else a for a in arguments)
    if not call(kind + name, c_bool, handle, *wrapped):
        fail(kind, handle)


def output(kind: str, name: str, handle: c_void_p) -> bytes:
    binary = new("binary_new")
    must(kind, name, handle, binary)
    return ctypes.string_at(new("binary_data", binary), call("binary_len", c_int, binary))


def new_context() -> c_void_p:
    """Returns a context of a new handle, which has no cached keys."""
    crypt = new("new")
    must("", "setopt_kms_providers", crypt, bson.encode({"kmip": {"endpoint": address}}))
    must("", "init", crypt)
    return new("ctx_new", crypt)


def exchange(request: c_void_p) -> None:
    host, port = address.rsplit(":", 1)
    with tls.wrap_socket(socket.create_connection((host, int(port))), server_hostname=host) as connection:
        connection.sendall(output("kms_ctx_", "message", request))
        while needed := call("kms_ctx_bytes_needed", c_int, request):
            received = connection.recv(needed)
            assert received, "the server closed the connection"
            must("kms_ctx_", "feed", request, received)


def finish(context: c_void_p, data_key: bytes = b"") -> bytes:
    """Runs the state machine of a context and returns its result. The result must depend on the KMIP server."""
    requests = 0
    while (state := call("ctx_state", c_int, context)) != READY:
        if state == NEED_MONGO_KEYS:
            must("ctx_", "mongo_feed", context, data_key)
            must("ctx_", "mongo_done", context)
        elif state == NEED_KMS:
            while request := new("ctx_next_kms_ctx", context):
                exchange(request)
                requests += 1
            must("ctx_", "kms_done", context)
        else:
            fail("ctx_", context)
    assert requests > 0
    return output("ctx_", "finalize", context)


context = new_context()
must("ctx_", "setopt_key_encryption_key", context, bson.encode({"provider": "kmip"}))
must("ctx_", "setopt_key_alt_name", context, bson.encode({"keyAltName": "cards"}))
must("ctx_", "datakey_init", context)
data_key = finish(context)

context = new_context()
must("ctx_", "setopt_key_alt_name", context, bson.encode({"keyAltName": "cards"}))
must("ctx_", "setopt_algorithm", context, c_char_p(b"AEAD_AES_256_CBC_HMAC_SHA_512-Random"), -1)
must("ctx_", "explicit_encrypt_init", context, bson.encode({"v": CARD}))
encrypted = finish(context, data_key)
assert CARD.encode() not in encrypted

context = new_context()
must("ctx_", "explicit_decrypt_init", context, encrypted)
assert bson.decode(finish(context, data_key)) == {"v": CARD}
