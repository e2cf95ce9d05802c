"""Limit the thread pools of libraries in the benchmark's own processes, without changing their environment.

OpenCV, `tokenizers`, and the copies of OpenBLAS in NumPy, SciPy and OpenCV each start one thread per core. With one
worker per core, the number of threads would grow with the square of the cores.

A library reads its variable once, so the variable is set only at that moment. A user's code and the programs that it
starts never see it. A variable that the user has set takes precedence. torch follows `run.threads` instead.
"""

import os
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import wraps

from bench._system.import_hooks import around_extension_loading, on_import
from bench._system.resources import count_usable_cores, count_visible_cores, find_thread_limit
from bench.config.environment import BLAS_THREADS_VARIABLE, temporary_env

BLAS_VARIABLES = ("OPENBLAS_NUM_THREADS", BLAS_THREADS_VARIABLE, "OMP_NUM_THREADS", "OPENBLAS_DEFAULT_NUM_THREADS")
OPENCV_VARIABLES = ("OPENCV_FOR_THREADS_NUM",)
TOKENIZERS_VARIABLES = ("RAYON_NUM_THREADS", "RAYON_RS_NUM_CPUS")

POOLS = (BLAS_VARIABLES, BLAS_VARIABLES, BLAS_VARIABLES, OPENCV_VARIABLES, TOKENIZERS_VARIABLES)
"""The pools that one process may have, each as the variables with which a user sets its size."""

TOKENIZERS_MODULE = "tokenizers.tokenizers"
"""The compiled module. Research code may have another package named `tokenizers`."""


@dataclass(frozen=True)
class PoolLimit:
    """The size of the thread pools in a new process. Start the process with `variables`, and call `apply` in it.

    Attributes:
        size: The number of threads per pool, or 0 for the libraries' defaults.
        numpy_size: The same for NumPy, which a child process loads before `apply` can run.
    """

    size: int = 0
    numpy_size: int = 0

    @classmethod
    def create(cls, size: int, *, only_scores: bool = False) -> PoolLimit:
        """Return the limit for a child of this process. For `only_scores`, see `import_single_threaded_numpy`."""
        if only_scores and not read_user_size([BLAS_THREADS_VARIABLE]):
            return cls(size, numpy_size=1)
        return cls(size, numpy_size=0 if read_user_size(BLAS_VARIABLES) else size)

    @property
    def variables(self) -> dict[str, str]:
        """The environment variables with which the process starts."""
        return {BLAS_THREADS_VARIABLE: str(self.numpy_size)} if self.numpy_size else {}

    @contextmanager
    def apply(self) -> Iterator[None]:
        """Remove `variables` from the environment, and limit the libraries that are imported inside the block."""
        for name in self.variables:
            del os.environ[name]
        with ExitStack() as hooks:
            if self.size:
                hooks.enter_context(around_extension_loading(("cv2", "numpy", "scipy"), self._limit_blas))
                hooks.enter_context(on_import("cv2", self._limit_opencv))
                hooks.enter_context(on_import(TOKENIZERS_MODULE, self._limit_tokenizers))
            yield

    @contextmanager
    def _limit_blas(self) -> Iterator[None]:
        variables = {} if read_user_size(BLAS_VARIABLES) else {BLAS_THREADS_VARIABLE: str(self.size)}
        with temporary_env(**variables):
            yield

    def _limit_opencv(self) -> None:
        import cv2

        is_opencv = hasattr(cv2, "setNumThreads")  # Research code may bring a stub of this name.
        if is_opencv and not read_user_size(OPENCV_VARIABLES):
            cv2.setNumThreads(min(self.size, count_usable_cores()))

    def _limit_tokenizers(self) -> None:
        """Set the variable during the first batch, which starts the pool. The library has no function for its size.

        The pool must not start any earlier, because a forked data loader would inherit it without its threads.
        """
        library = sys.modules[TOKENIZERS_MODULE]
        is_started = threading.Lock()  # The first caller takes it for good.

        def limit_first_call(method: Callable[..., object]) -> Callable[..., object]:
            @wraps(method)
            def call(*arguments: object, **options: object) -> object:
                if is_started.acquire(blocking=False) and not read_user_size(TOKENIZERS_VARIABLES):
                    with temporary_env(RAYON_NUM_THREADS=str(self.size)):
                        return method(*arguments, **options)
                return method(*arguments, **options)

            return call

        for name in ("encode_batch", "encode_batch_fast", "decode_batch"):
            with suppress(AttributeError, TypeError):  # Other versions lack a method, or have an immutable class.
                setattr(library.Tokenizer, name, limit_first_call(getattr(library.Tokenizer, name)))


def choose_command_limit() -> PoolLimit:
    """Return the limit that keeps a command's own pools within half of the threads that the system still allows.

    OpenBLAS crashes the process if it cannot start its threads.
    """
    thread_limit = find_thread_limit()
    if thread_limit is None:
        return PoolLimit()
    size = max(1, thread_limit.free // 2 // len(POOLS))
    return PoolLimit(size if size < count_visible_cores() else 0)


def read_user_size(variables: Sequence[str]) -> int:
    """Return the first number of threads that the user has set in one of these variables, or 0."""
    for name in variables:
        value = os.environ.get(name, "").partition(",")[0].strip()  # OpenMP takes one number per level of nesting.
        if value.isdecimal() and int(value):
            return int(value)
    return 0
