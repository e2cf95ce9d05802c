"""Methods: the systems of Table 1, simple baselines, any diffusers pipeline and any program."""

from generators._compat import install as _install_deprecated_names

_install_deprecated_names(__name__)
