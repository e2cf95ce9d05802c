"""Compare DreamSim with dreamsim 0.2.1 and VBench 45e79ec, which computed the golden data from seeded weights.

For width 128, only the width and the number of heads of their networks were changed.
"""

import numpy as np
import pytest

from metrics.features.dreamsim import DreamSimFeatures
from metrics.vbench.consistency import consistency, similarities
from tests.conftest import golden
from tests.support import seeded_dreamsim

TOLERANCE = 5e-6


@pytest.mark.slow
@pytest.mark.parametrize("width", [128, 768])
def test_features_match_the_original_code(width, tmp_path):
    settings = seeded_dreamsim.write_weights(tmp_path, width)
    network = DreamSimFeatures(settings["long_weights"], settings["dino_weights"]).load()
    with np.load(golden("vbench", "dreamsim.npz")) as expected:
        for size in seeded_dreamsim.SIZES:
            feature_pass = network.begin("")
            feature_pass.update(seeded_dreamsim.make_frames(*size))
            features = feature_pass.arrays()["image"]
            key = f"{width}/{size[0]}x{size[1]}"
            np.testing.assert_allclose(features, expected[f"{key}/features"], rtol=0, atol=TOLERANCE)
            np.testing.assert_allclose(features @ features.T, expected[f"{key}/cosines"], rtol=0, atol=TOLERANCE)
            assert consistency(**similarities(features)) == pytest.approx(
                expected[f"{key}/clip_to_clip"], abs=TOLERANCE
            )
