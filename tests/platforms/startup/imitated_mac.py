"""Properties of macOS, as far as patches of Python can imitate them. Native libraries and programs still see Linux."""

# ruff: noqa: PTH117, PTH118, PTH208 - pathlib would call the patched functions

import builtins
import ctypes
import errno
import io
import os
import resource
import sys
import unicodedata
from functools import cache, partial, update_wrapper
from os import access, listdir
from pathlib import Path

REPOSITORY = next(folder for folder in Path(__file__).resolve().parents if (folder / "pyproject.toml").exists())
OWN_CODE = tuple(f"{REPOSITORY / name}/" for name in ("baselines", "bench", "generators", "metrics", "tests"))
TEMPORARY_FOLDERS = (os.environ["TMPDIR"], os.path.realpath(os.environ["TMPDIR"])) if "TMPDIR" in os.environ else ()

PATH_MAX = 1024

LINUX_FILES = ("/proc/", "/sys/", "/dev/full/", "/dev/shm/")
LINUX_NAME_PREFIXES = {
    os: (
        *("sched_getaffinity", "sched_setaffinity", "posix_f", "memfd", "pidfd", "eventfd", "fdatasync", "pipe2"),
        *("getxattr", "setxattr", "listxattr", "copy_file_range", "splice", "O_TMPFILE", "O_PATH", "O_NOATIME"),
    ),
    errno: ("EREMOTEIO", "EUCLEAN", "ENOMEDIUM", "EBADFD", "ENOKEY"),
    resource: ("prlimit", "RUSAGE_THREAD"),
}
GLIBC_FUNCTIONS = ("mallinfo2", "malloc_trim", "mallopt", "prctl")

BSD_ERROR_TEXTS = {
    errno.EBUSY: "Resource busy",
    errno.EDQUOT: "Disc quota exceeded",
    errno.EILSEQ: "Illegal byte sequence",
    errno.ENOTCONN: "Socket is not connected",
    errno.ENXIO: "Device not configured",
    errno.ESTALE: "Stale NFS file handle",
    errno.ETIMEDOUT: "Operation timed out",
    errno.EXDEV: "Cross-device link",
}

DUPLICATE_CLASS_WARNING = (
    "objc[{pid}]: Class {name} is implemented in both {packages}/av/.dylibs/libavdevice.dylib (0x10a3c43a8) and "
    "{packages}/cv2/.dylibs/libavdevice.dylib (0x11f5a83a8). This may cause spurious casting failures and mysterious "
    "crashes. One of the duplicates must be removed or renamed.\n"
)


class PlatformName(str):
    """A `sys.platform` that equals "darwin" in this repository's code. Libraries need their backends for Linux."""

    def __eq__(self, other):
        return other == name_platform(sys._getframe(1))

    def __ne__(self, other):
        return other != name_platform(sys._getframe(1))

    __hash__ = str.__hash__


def name_platform(frame):
    return "darwin" if frame.f_code.co_filename.startswith(OWN_CODE) else "linux"


def make_error(number, path):
    return OSError(number, os.strerror(number), path)


def fold_name(name):
    return unicodedata.normalize("NFD", name).casefold()


def find_stored_spelling(path):
    """Return the path under which APFS would find a file. It ignores letter case and Unicode normalization."""
    parent, name = os.path.split(path)
    if not name or access(path, os.F_OK, follow_symlinks=False):
        return path
    parent = find_stored_spelling(parent)
    try:
        stored_names = {fold_name(stored): stored for stored in listdir(parent or ".")}
    except OSError:
        stored_names = {}
    return os.path.join(parent, stored_names.get(fold_name(name), name))


def translate_path(path):
    """Return the path to give to Linux, or raise the error of macOS."""
    if not isinstance(path, str | os.PathLike):
        return path
    text = os.fsdecode(path)
    if f"{text}/".startswith(LINUX_FILES):
        raise make_error(errno.ENOENT, text)
    if len(os.fsencode(text)) >= PATH_MAX:
        raise make_error(errno.ENAMETOOLONG, text)
    if os.path.isabs(text) and not text.startswith(TEMPORARY_FOLDERS):
        return path
    if os.fsencode(text).decode(errors="replace") != text:
        raise make_error(errno.EILSEQ, text)
    stored = find_stored_spelling(text)
    return path if stored == text else stored


def call_with_mac_paths(function, num_paths, /, *arguments, **options):
    is_psutil = sys._getframe(1).f_globals.get("__name__", "").startswith("psutil")  # It needs /proc on Linux.
    if is_psutil or options.get("dir_fd") is not None:
        return function(*arguments, **options)
    try:
        return function(*map(translate_path, arguments[:num_paths]), *arguments[num_paths:], **options)
    except IsADirectoryError as error:
        if function.__name__ in ("unlink", "remove"):
            raise make_error(errno.EPERM, error.filename) from None
        raise


def wrap_file_function(function, num_paths=1):
    wrapper = update_wrapper(partial(call_with_mac_paths, function, num_paths), function)
    for capability in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        if function in capability:
            capability.add(wrapper)
    return wrapper


def patch_file_system():
    builtins.open = io.open = wrap_file_function(io.open)
    for name in ("chdir", "listdir", "lstat", "mkdir", "open", "remove", "rmdir", "scandir", "stat", "unlink", "utime"):
        setattr(os, name, wrap_file_function(getattr(os, name)))
    for name in ("link", "rename", "replace"):
        setattr(os, name, wrap_file_function(getattr(os, name), num_paths=2))


def remove_linux_interfaces():
    for module, prefixes in LINUX_NAME_PREFIXES.items():
        for name in [name for name in vars(module) if name.startswith(prefixes)]:
            delattr(module, name)
    if hasattr(os, "process_cpu_count"):
        os.process_cpu_count = os.cpu_count
    find_function = ctypes.CDLL.__getitem__

    def find_portable_function(library, name):
        if name in GLIBC_FUNCTIONS:
            raise AttributeError(name)
        return find_function(library, name)

    ctypes.CDLL.__getitem__ = find_portable_function


def remove_linux_process_methods(psutil):
    for name in vars(psutil.Process).keys() & {"cpu_affinity", "io_counters", "ionice", "memory_maps", "rlimit"}:
        delattr(psutil.Process, name)


def add_apple_gpu(torch):
    """Report a GPU on which any computation fails."""
    torch.backends.mps.is_available = cache(lambda: True)
    torch.backends.mps.is_built = lambda: True
    torch._C._mps_emptyCache = lambda: None


def warn_of_duplicate_classes(module):
    """Print what macOS prints when it has loaded the libavdevice of both PyAV and OpenCV."""
    if {"av", "cv2"} <= sys.modules.keys():
        packages = Path(module.__file__).parents[1]
        for name in ("AVFFrameReceiver", "AVFAudioReceiver"):
            os.write(2, DUPLICATE_CLASS_WARNING.format(pid=os.getpid(), name=name, packages=packages).encode())


def install(import_patches):
    """Patch this process, and add the patches of libraries to lists by module name."""
    patch_file_system()
    remove_linux_interfaces()
    os.process_cpu_count = os.cpu_count
    sys.platform = PlatformName(sys.platform)
    linux_strerror = os.strerror
    os.strerror = lambda number: BSD_ERROR_TEXTS.get(number) or linux_strerror(number)
    if limit := os.environ.pop("IMITATED_OPEN_FILES", None):  # Children inherit the limit, which a command may raise.
        _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (int(limit), hard_limit))
    import_patches["psutil"].append(remove_linux_process_methods)
    import_patches["torch"].append(add_apple_gpu)
    for name in ("av", "cv2"):
        import_patches[name].append(warn_of_duplicate_classes)
