"""Keep the methods of one worker: start each where it belongs, and unload it when another needs the memory."""

import os
from collections import defaultdict
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from bench._system.devices import VISIBLE_DEVICES_VARIABLE, get_device_index, has_gpu_index, list_named_gpus
from bench._system.resources import available_memory, count_usable_cores
from bench.config.adapter_settings import is_program
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.profile_sections import Settings
from bench.execution.method_process import MethodProcess, Setup
from bench.execution.methods import AttemptFailed, LoadedMethod, MethodRunner, release_free_memory
from bench.execution.retries import RetryingMethod
from bench.execution.thread_pools import PoolLimit
from bench.failures.policy import is_loss
from bench.planning.grid import Grid
from generators.supervision.launchers import leave_process_group
from generators.supervision.redaction import ENVIRONMENT

IDLE_MEMORY_FRACTION = 0.2
"""The processes of methods that wait for their next video may take this share of the available memory, in total."""


class Runners:
    """The methods that a worker has used, including `FIRST_CHUNK`. For `pool_size`, see `PoolLimit`.

    Attributes:
        cores: The number of cores that the worker may use.
        warnings: Messages about the methods. The caller removes those that it has reported.
    """

    def __init__(self, grid: Grid, catalog: Catalog, pool_size: int = 0) -> None:
        self.cores = count_usable_cores()
        self.warnings: list[str] = []
        self._grid = grid
        self._catalog = catalog
        self._environment = leave_process_group(os.environ)
        self._pool_limit = PoolLimit.create(pool_size)
        self._methods: dict[str, RetryingMethod] = {}
        self._video_keys: dict[str, set[str]] = defaultdict(set)  # The videos that each method has attempted.
        self._active_name = ""

    def get(self, name: str) -> RetryingMethod:
        """Return a method. It is not loaded before it runs."""
        if name not in self._methods:
            placement = self._grid.placement
            settings = self._grid.first_chunk if name == FIRST_CHUNK else self._grid.methods[name]
            if is_program(settings):
                settings = _restrict_to_gpu(settings, self._grid.profile.run.device)
            create_runner = self._create_process if name in placement.own_process else self._create_loaded
            is_retried_in_own_process = name in placement.retried_in_own_process
            self._methods[name] = RetryingMethod(
                name,
                settings,
                partial(create_runner, name),
                create_retry_runner=partial(self._create_retry_process, name) if is_retried_in_own_process else None,
                video=self._grid.profile.video,
                base_name=self._grid.get_base_name(name),
            )
        return self._methods[name]

    def run[T](self, name: str, attempt: Callable[[MethodRunner], T]) -> T:
        """Call `RetryingMethod.run`, after unloading the previous method unless it may stay."""
        if name != self._active_name:
            if self._active_name and not self._may_stay_loaded(self._active_name):
                self._methods[self._active_name].runner.unload()
            release_free_memory()
        method = self.get(name)
        self._active_name = name
        memory = method.memory
        try:
            return method.run(attempt)
        except AttemptFailed as failed:
            if is_loss(failed.failure):
                method.unload()
                self.end_processes()  # Idle processes may hold the memory that was missing.
            raise
        finally:
            self.warnings += method.warnings
            method.warnings.clear()
            if method.memory != memory and name in self._grid.placement.uses_caller_state:
                self.warnings.append(
                    f"{name} ran out of memory, and was loaded again in your program, whose modules it uses. If "
                    "loading patches a library, its videos may be wrong: set `offload`, and generate them again"
                )

    def count_video(self, name: str, key: str) -> None:
        """End a method's process after its last video."""
        self._video_keys[name].add(key)
        is_finished = len(self._video_keys[name]) == len(self._grid.prompts) * len(self._grid.seeds)
        if is_finished and name in self._list_processes():
            self._methods[name].runner.unload()

    def unload_all(self) -> None:
        """Free the memory of all methods. Each is loaded again for its next video."""
        for method in self._methods.values():
            method.unload()
        release_free_memory()

    def end_processes(self, *, now: bool = False) -> None:
        """End the processes of all methods, immediately if `now` is set and otherwise after they have cleaned up."""
        for process in self._list_processes().values():
            if now:
                process.kill()
            else:
                process.unload()
        for name, method in self._methods.items():
            if not now and self._grid.methods.get(name, {}).get("serve"):  # Its program may save files when it exits.
                method.runner.unload()

    def _may_stay_loaded(self, name: str) -> bool:
        """Return whether a method may keep its memory while others run, so that it need not be loaded again."""
        run = self._grid.profile.run
        processes = self._list_processes()
        if name not in processes:
            return self._grid.keeps_methods_loaded and self._grid.sources[name].owner == "benchmark"
        if run.device != "cpu":
            return False
        idle_bytes = sum(process.measure_idle_bytes() for process in processes.values())
        num_workers = 1 if run.executor == "serial" else run.workers or self.cores
        return idle_bytes * num_workers <= IDLE_MEMORY_FRACTION * available_memory()

    def _list_processes(self) -> dict[str, MethodProcess]:
        runners = {name: method.runner for name, method in self._methods.items()}
        return {name: runner for name, runner in runners.items() if isinstance(runner, MethodProcess)}

    def _create_process(self, name: str, settings: Settings) -> MethodRunner:
        run = self._grid.profile.run
        threads = run.threads if run.device == "cpu" else min(run.threads, self.cores)
        folders = self._grid.placement.plugin_folders
        source = self._grid.sources[name]
        setup = Setup(name, source, settings, run.weights_dir, threads, folders, self._grid.secrets, self._pool_limit)
        setup = replace(setup, device=str(settings.get("device", run.device)))
        return MethodProcess(setup, self._environment, reads_input=run.executor == "serial")

    def _create_loaded(self, name: str, settings: Settings) -> MethodRunner:
        source = self._grid.sources[name]
        is_imported = source.kind == "file" and name in self._catalog.methods
        cls = self._catalog.methods[name].cls if is_imported else source.import_class()
        return LoadedMethod(name, cls, settings, self._grid.profile.run.weights_dir)

    def _create_retry_process(self, name: str, settings: Settings) -> MethodRunner:
        self.warnings.append(
            f"{name} failed in your program's process, and continues in a fresh one. Changes that your program has "
            "made to libraries do not apply there"
        )
        return self._create_process(name, settings)


def _restrict_to_gpu(settings: Settings, device: str) -> Settings:
    """Return a program's settings with only the run's GPU visible, unless these settings select GPUs themselves."""
    if not has_gpu_index(device) or "cuda:" in str(settings) or VISIBLE_DEVICES_VARIABLE in str(settings):
        return settings
    index = get_device_index(device)
    gpu = dict(enumerate(list_named_gpus())).get(index, str(index))
    return {**settings, ENVIRONMENT: {**settings[ENVIRONMENT], VISIBLE_DEVICES_VARIABLE: gpu}}
