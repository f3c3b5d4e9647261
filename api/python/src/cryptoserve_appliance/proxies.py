"""Selects the proxy for a node, from the variables that urllib reads. NO_PROXY matches as in Go's net/http."""

from __future__ import annotations

import ipaddress
import re
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Optional, Tuple, Union
from urllib.parse import unquote, urlsplit
from urllib.request import getproxies

from .errors import ConnectionFailed

DEFAULT_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}

_HOST_AND_PORT = re.compile(r"(\[.*\]|[^:]*):([0-9]+)")


class TunnelError(OSError):
    """A proxy did not open a connection to the node."""


@dataclass
class Proxy:
    """An HTTP or SOCKS5 proxy."""

    scheme: str  # http, https or socks5
    host: str
    port: int
    credentials: Optional[Tuple[str, str]] = field(repr=False)


def endpoint(node: str) -> Tuple[str, int]:
    """Returns the host and port of a base URL."""
    parts = urlsplit(node)
    return parts.hostname or "", parts.port or 443


def authority(host: str, port: int) -> str:
    """Joins a host and port as in a URL."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def address_of(host: str) -> Union[ipaddress.IPv4Address, ipaddress.IPv6Address, None]:
    """Parses an IP address. Returns None for a hostname."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address


def is_loopback(host: str) -> bool:
    """Whether a host is localhost or a loopback address."""
    address = address_of(host)
    return address.is_loopback if address else host == "localhost"


def for_node(node: str) -> Optional[Proxy]:
    """Returns the proxy for a base URL, or None for a direct connection."""
    host, port = endpoint(node)
    if is_loopback(host):
        return None

    # Lowercase variables take precedence. Without any, these are the system settings of Windows and macOS.
    settings = getproxies()
    if any(_matches(entry.strip(), host, port) for entry in settings.get("no", "").lower().split(",")):
        return None

    url = settings.get("https", "").strip() or settings.get("all", "").strip()
    return _parse(url) if url else None


def _matches(entry: str, host: str, port: int) -> bool:
    """Whether an entry of NO_PROXY covers a host and port."""
    if entry == "*":
        return True

    entry = entry.removeprefix("https://")
    if with_port := _HOST_AND_PORT.fullmatch(entry):
        if int(with_port[2]) != port:
            return False
        entry = with_port[1]

    if address := address_of(host):
        with suppress(ValueError):
            return address in ipaddress.ip_network(entry.strip("[]"), strict=False)
        return False

    if entry.startswith((".", "*.")):
        return host.endswith(entry.removeprefix("*"))
    return bool(entry) and (host == entry or host.endswith("." + entry))


def _parse(url: str) -> Proxy:
    with suppress(ValueError, KeyError):  # these errors may quote the password
        parts = urlsplit(url if "://" in url else "http://" + url)
        default_port = DEFAULT_PORTS[parts.scheme]
        credentials = (unquote(parts.username or ""), unquote(parts.password or ""))
        if parts.hostname:
            scheme = parts.scheme.removesuffix("h")  # as in Go, a SOCKS proxy always resolves the name
            return Proxy(scheme, parts.hostname, parts.port or default_port, credentials if any(credentials) else None)

    hint = "set HTTPS_PROXY to an http, https or socks5 URL, or add the server to NO_PROXY"
    raise ConnectionFailed("the proxy URL is invalid", sent=False, hint=hint)
