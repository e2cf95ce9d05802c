"""Restored names compute what they computed in release 0.2.0."""

import json
from importlib import import_module
from pathlib import Path

import numpy as np
import pytest

from baselines.seine import Seine
from metrics.alignment.clip import ClipScore
from metrics.continuity.seams import Seams
from metrics.motion.mawe import Mawe


@pytest.mark.filterwarnings("ignore:.* is deprecated; use :DeprecationWarning")
def test_program_of_an_earlier_release_gives_the_same_results():
    expected = json.loads((Path(__file__).parent / "3d66d7f/restored_results.json").read_text())
    results = import_module("tests.releases.restored_program").compute_results()
    assert results.keys() == expected.keys()
    for name, value in expected.items():
        is_numeric = np.issubdtype(np.asarray(value).dtype, np.number)
        assert results[name] == (pytest.approx(value, rel=1e-5, abs=1e-6) if is_numeric else value), name


def test_positional_arguments_of_the_last_release_keep_their_meaning_without_a_warning():
    assert Mawe("paper", 2.0).coeff == 2.0
    assert Seams("ViT-L-14").clip_model == "ViT-L-14"
    assert ClipScore("ViT-L-14", "openai", "", "float16").dtype == "float16"
    assert Seine(64, 96, "my_weights", 3.0).guidance_scale == 3.0


def test_positional_arguments_of_the_first_release():
    with pytest.warns(DeprecationWarning, match="Passing arguments to Seine by position"):
        seine = Seine("my_weights", "my_base", 8)
    assert (seine.weights, seine.base, seine.num_frames) == ("my_weights", "my_base", 8)


@pytest.mark.filterwarnings("ignore:.* is deprecated; use :DeprecationWarning")
def test_the_functions_for_a_programs_log(tmp_path):
    from baselines.adapters.program.process_group import read_log_tail, redact_errors

    (tmp_path / "log").write_text("old\nfirst\n\nsecond\n")
    assert read_log_tail(tmp_path / "log", since=4) == "first | second"
    with pytest.raises(ValueError, match=r"^refused \$KEY$"), redact_errors({"KEY": "0123456789"}):
        raise ValueError("refused 0123456789")
