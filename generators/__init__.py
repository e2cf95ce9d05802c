"""Video generation: the method interface, the shared first chunk, StreamingT2V and the toy models."""

from generators._compat import install as _install_deprecated_names

_install_deprecated_names(__name__)
