"""Generators: the contract of a method, the shared first chunk and the reference method."""

from generators._compat import install as _install_deprecated_names

_install_deprecated_names(__name__)
