"""Make urllib, which downloads the files outside the Hub, use the same proxy as the Hub's client.

Both read `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. Only the Hub's client reads `ALL_PROXY`, and only it supports
proxies that are reached through SOCKS or TLS.
"""

import os
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import urlsplit


@contextmanager
def use_hub_proxy() -> Iterator[None]:
    """Apply `ALL_PROXY` to `urlopen` inside the block. This is global, because torch's downloader takes no opener."""
    proxies = urllib.request.getproxies()
    fallback = proxies.get("all", "")
    if not _is_http_proxy(fallback):
        yield
        return
    previous_opener = getattr(urllib.request, "_opener", None)
    handler = urllib.request.ProxyHandler({"http": fallback, "https": fallback, **proxies})
    urllib.request.install_opener(urllib.request.build_opener(handler))
    try:
        yield
    finally:
        urllib.request.install_opener(previous_opener)


def advise_on_connection(url: str) -> str:
    """Return what to check after a connection has failed. A proxy's address is omitted, as it may hold a password."""
    parts = urlsplit(url)
    proxies = urllib.request.getproxies_environment()
    scheme = parts.scheme if parts.scheme in proxies else "all"
    if scheme not in proxies or urllib.request.proxy_bypass(parts.netloc):
        return "check the connection"
    variable = f"{scheme}_proxy" if f"{scheme}_proxy" in list(os.environ) else f"{scheme.upper()}_PROXY"
    if _is_http_proxy(proxies[scheme]):
        return f"check the proxy in {variable}"
    return (
        f"the proxy in {variable} cannot be used outside the Hub. "
        f"Set {parts.scheme}_proxy to an HTTP proxy, as in http://HOST:PORT"
    )


def _is_http_proxy(address: str) -> bool:
    """Return whether an address is valid, and has the scheme http or none."""
    scheme, _, authority = (address if "://" in address else f"http://{address}").partition("://")
    _, _, host = authority.rpartition("@")  # Unlike `urlsplit`, urllib accepts "#", "?" and "/" in a password.
    try:
        parts = urlsplit(f"{scheme}://{host}")
        return parts.scheme == "http" and bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False
