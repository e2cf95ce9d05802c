"""Baseline methods: the models in StreamingT2V's Table 1, trivial baselines and adapters for other models."""

from generators._compat import install as _install_deprecated_names

_install_deprecated_names(__name__)
