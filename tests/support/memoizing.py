"""Reuse the results of pure functions of images. Looped, frozen and truncated videos repeat most of their frames."""

import hashlib
import pickle
from copy import deepcopy

from metrics.features import rigid_motion
from metrics.stability.features import image_statistics, texture


def memoize(function):
    """Return a function that calls `function` once for arguments of equal content, which may be arrays."""
    results = {}

    def call(*arguments, **options):
        key = hashlib.sha1(pickle.dumps((arguments, options)), usedforsecurity=False).digest()
        if key not in results:
            results[key] = function(*arguments, **options)
        return deepcopy(results[key])

    return call


def memoize_image_features(patch):
    """Measure each image and each pair of images once. The sampling and all rules still run for every video."""
    describe_with_bundled_network = memoize(lambda image: texture.describe_texture(image, texture.load_network()))

    def describe_texture(image, network):
        if network is texture.load_network():  # Hashing the weights would take as long as running them.
            return describe_with_bundled_network(image)
        return texture.describe_texture(image, network)

    patch.setattr(image_statistics, "describe_texture", describe_texture)
    patch.setattr(image_statistics, "measure_image", memoize(image_statistics.measure_image))
    for name in ("estimate_transform", "compare_aligned"):
        patch.setattr(rigid_motion, name, memoize(getattr(rigid_motion, name)))
