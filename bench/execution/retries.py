"""Try a method again after a failure, with the remedy that `bench.failures.policy` gives.

These remedies change how the method runs. A retry in a new process is left to the pool, as for a lost worker.

After an out-of-memory error, the method uses the next stronger `offload` option for the rest of the run. Offloading
changes the frames at most by rounding, and the records mention it.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Literal

from bench._system.devices import describe_device_problem, get_device_index
from bench.config.profile import VideoSettings
from bench.config.profile_sections import Settings
from bench.config.settings import OFFLOAD
from bench.errors import ConfigError
from bench.execution.methods import AttemptFailed, MethodRunner, next_offload
from bench.failures.policy import decide, is_loss, merge_failures
from bench.planning.estimates.pipeline_memory import SMALLEST_VIDEO
from bench.planning.hardware import GIGABYTE, describe_tiling_remedy, describe_unfused_attention, estimate_gpu_gb
from bench.store.records import Failure
from generators.loading_memory import RAM_ADVICE

RunnerState = Literal["new", "loaded", "needs reload"]
"""A runner is "loaded" once it has finished a video. A failure before that, or unloading, makes its loader run again.
In the same process, the loader could then patch a library twice."""


class RetryingMethod:
    """A method or the first-chunk model, with the remedies that its failures have made necessary.

    Args:
        create_runner: Returns a runner for some settings.
        create_retry_runner: Replaces `create_runner` for a reload, if that must happen in another process.
        video: The format of the videos, for estimates of the memory.
        base_name: The name under which the method's memory is listed, if it is based on another method.

    Attributes:
        memory: The offloading that was enabled and why, or "" if the method runs as it was configured.
        may_count_flops: False once an attempt has failed while its FLOPs were counted.
        warnings: Messages for the user. The caller removes those that it has reported.
    """

    def __init__(
        self,
        name: str,
        settings: Settings,
        create_runner: Callable[[Settings], MethodRunner],
        *,
        create_retry_runner: Callable[[Settings], MethodRunner] | None = None,
        video: VideoSettings = SMALLEST_VIDEO,
        base_name: str = "",
    ) -> None:
        self.memory = ""
        self.may_count_flops = True
        self.warnings: list[str] = []
        self._name = name
        self._base_name = base_name or name
        self._video = video
        self._settings = settings
        self._create_runner = create_runner
        self._create_retry_runner = create_retry_runner
        self._state: RunnerState = "new"
        self._offload_if_too_large()
        self.runner = create_runner(self._settings)

    def run[T](self, attempt: Callable[[MethodRunner], T]) -> T:
        """Call `attempt` until it succeeds. If no remedy is left, raise AttemptFailed with the first error."""
        failures: list[Failure] = []
        first_settings, first_memory = self._settings, self.memory
        while True:
            try:
                return self._run_once(attempt)
            except AttemptFailed as failed:
                failure = failed.failure
            has_offloaded = self._settings != first_settings
            if has_offloaded and _is_model_error(failure):
                self._replace_runner(first_settings)  # The `offload` option may be to blame. Other videos may fit.
                self.memory = first_memory
                raise AttemptFailed(self._add_obstacle(merge_failures(failures), failure.reason, failure.traceback))
            failures.append(failure)
            try:
                is_retried = self._apply_remedy(failure)
            except ConfigError as refusal:
                raise AttemptFailed(self._add_obstacle(merge_failures(failures), str(refusal))) from None
            if not is_retried:
                raise AttemptFailed(merge_failures(failures))

    def unload(self) -> None:
        """Free the method's weights because of a fault."""
        self.runner.unload()
        self._state = "needs reload"

    def _run_once[T](self, attempt: Callable[[MethodRunner], T]) -> T:
        """Call `attempt`, and keep track of the runner's state and warnings."""
        if self._state == "needs reload" and self._create_retry_runner is not None:
            self._replace_runner(self._settings)
        try:
            result = attempt(self.runner)
        except AttemptFailed as failed:
            if self._state == "new" and decide(failed.failure.stage, failed.failure.cause).process == "replaced":
                self._state = "needs reload"
            raise
        finally:
            self.warnings += self.runner.warnings
            self.runner.warnings.clear()
        self._state = "loaded"
        return result

    def _apply_remedy(self, failure: Failure) -> bool:
        """Prepare another attempt, and return whether there is one. Raise ConfigError if offloading is impossible."""
        remedy = decide(failure.stage, failure.cause).retry_now
        if remedy == "no counting":
            self.may_count_flops = False
            return True
        if remedy == "offload" and RAM_ADVICE not in failure.reason:  # Offloading and tiles save no RAM.
            self.unload()
            option = self._settings.get(OFFLOAD)
            self._replace_runner(next_offload(self._settings, self._name))
            first_sentence = failure.reason.partition(". ")[0]  # CUDA's message is a whole paragraph.
            self.memory = f'{OFFLOAD} = "{self._settings[OFFLOAD]}", because with "{option}" {first_sentence}'
            return True
        return False

    def _add_obstacle(self, failure: Failure, obstacle: str, traceback: str = "") -> Failure:
        """Return an out-of-memory failure that also says why offloading did not work, and what else to try."""
        reason = f"{failure.reason}; cannot retry: {obstacle}"
        if advice := describe_unfused_attention(self._name, self._settings):
            reason += f"; {advice}"
        if advice := describe_tiling_remedy(self._name, self._settings, self._video):
            reason += f"; {advice}"
        return replace(failure, reason=reason, traceback=failure.traceback + traceback)

    def _replace_runner(self, settings: Settings) -> None:
        self.runner.unload()
        self.runner = (self._create_retry_runner or self._create_runner)(settings)
        self._settings = settings
        self._state = "new"

    def _offload_if_too_large(self) -> None:
        """Skip an attempt that is known to fail. Under WSL, it would not even fail, but spill into RAM and crawl."""
        device = str(self._settings.get("device", ""))
        if self._settings.get(OFFLOAD) != "none" or not device.startswith("cuda"):
            return
        needed_gb = estimate_gpu_gb(self._base_name, self._settings, self._video, offload=False)
        if not needed_gb or describe_device_problem(device):  # The method itself reports a missing GPU.
            return
        import torch

        card_gb = torch.cuda.get_device_properties(get_device_index(device)).total_memory / GIGABYTE
        if needed_gb > card_gb:
            self._settings = next_offload(self._settings, self._name)
            because = f"it needs an estimated {needed_gb:.0f} GB otherwise, and the GPU has {card_gb:.0f} GB"
            self.memory = f'{OFFLOAD} = "{self._settings[OFFLOAD]}", because {because}'


def _is_model_error(failure: Failure) -> bool:
    """Return whether the model is to blame for a failure, and a new process would not help."""
    return decide(failure.stage, failure.cause).blame == "model" and not is_loss(failure)
