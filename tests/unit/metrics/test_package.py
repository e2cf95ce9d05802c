"""Importing the metrics is cheap, and selecting them needs no harness."""

import subprocess
import sys

import pytest

import metrics


@pytest.mark.slow
def test_metric_classes_import_without_heavy_libraries():
    code = (
        "import sys, metrics, importlib\n"
        "targets = [target.split(':') for target in metrics.BUILT_IN.values()]\n"
        "classes = [getattr(importlib.import_module(module), name) for module, name in targets]\n"
        "assert [c().info.name for c in classes] == list(metrics.BUILT_IN)\n"
        "print([m for m in ('torch', 'cv2', 'av', 'scenedetect', 'open_clip', 'PIL') if m in sys.modules])"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "[]"


def test_feature_identity_does_not_import_torch():
    code = (
        "import sys\n"
        "from metrics.motion.mawe import Mawe\n"
        "(flow,) = Mawe(flow='mini', flow_weights='nowhere').features()\n"
        "print('mini' in flow.identity(''), 'torch' in sys.modules)"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "True False"


def test_unknown_metric_error_lists_available_metrics():
    with pytest.raises(metrics.SettingError, match=r"'mawee'.*clip.*mawe.*scuts"):
        metrics.score("nowhere.mp4", metrics=["mawee"])


def test_gpu_profile_falls_back_to_the_cpu(monkeypatch):
    from bench.planning.scoring_settings import build_profile_metrics

    for has_gpu, device in ((False, "cpu"), (True, "cuda")):
        monkeypatch.setattr("torch.cuda.is_available", lambda has_gpu=has_gpu: has_gpu)
        assert build_profile_metrics("gate", ["stillness"])["stillness"].device == device
