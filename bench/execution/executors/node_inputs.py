"""List the inputs of a run on the driver, and compare them with what another node has.

| Input | Compared by |
|---|---|
| The benchmark and its toy weights | Version and content. A wheel equals its checkout. |
| The modules, configurations and checkpoints of plugins and programs | Content |
| Downloaded weights | Sizes, and revisions in the Hub cache. The files are not read. |
| Videos to score | Content, unless the size and the modification time are equal |
| The results folder | The creation time in run.json |
"""

import os
import re
import sys
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from importlib.util import find_spec
from pathlib import Path
from typing import ClassVar, Literal, NamedTuple

from baselines.adapters.program.command import Command
from bench._system.console import abbreviate
from bench._system.file_state import FileState, read_state
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.discovery import list_user_modules
from bench.config.environment import PACKAGE_ROOT
from bench.config.importing.file_versions import FileVersion, Fingerprint, has_same_content
from bench.config.importing.modules import get_file
from bench.config.pretrained_weights import list_named_weights
from bench.config.profile_sections import Settings
from bench.config.settings import construct, list_weight_locations
from bench.execution.executors.ray_actor import Installation, locate_caches
from bench.identity.comparison import is_checkpoint
from bench.identity.current_files import CurrentIdentity
from bench.identity.plugin_files import read_versions
from bench.planning.grid import Grid, first_chunk_class
from bench.planning.task import Task
from bench.store.external_videos import video_digest
from bench.store.store import Store, open_store
from generators.weights import MissingWeightsError, Weights, companion_weights, find_weights, resolve_weights
from metrics.errors import VideoError

SOURCE_PATTERNS = (
    *("baselines/**/*.py", "bench/**/*.py", "generators/**/*.py", "metrics/**/*.py"),
    *("generators/weights/*.toml", "metrics/**/*.json", "metrics/**/*.np[yz]"),
)
"""The benchmark's code, and the data with which it computes."""

DRIVER_FOLDERS = ("bench/reporting/", "bench/studies/", "bench/validation/")
"""No worker runs this code."""

HUB_REPOSITORY = re.compile(r"(?:hub:)?([\w.-]+)/([\w.-]+)")

Verdict = Literal["", "lacks", "has another version of"]


@dataclass(frozen=True)
class Input(ABC):
    """Something that a worker needs.

    Attributes:
        name: Its name in messages.
        is_certain: False if the code only mentions it, and may download it or work without it.
        owner: The method or metric that needs it, or "".
    """

    remedy: ClassVar[str]
    name: str
    is_certain: bool = field(default=True, kw_only=True)
    owner: str = field(default="", kw_only=True)

    @abstractmethod
    def compare(self) -> Verdict:
        """Return how this machine differs from the driver, or "" if it does not."""


@dataclass(frozen=True)
class ResultsFolder(Input):
    """The run, which the time of its creation identifies."""

    remedy = "Set --out to a folder that all nodes share under the same path, or to an s3:// address"
    location: str
    created: str

    def compare(self) -> Verdict:
        """Read run.json."""
        run = open_store(self.location, records=False).info_or_none()
        return "lacks" if run is None or run.created != self.created else ""


@dataclass(frozen=True)
class File(Input):
    """A module, configuration or checkpoint. `path` is its location on the driver."""

    remedy = "Copy the driver's files to the node, or keep the project in a shared folder"
    path: Path
    fingerprint: str

    def compare(self) -> Verdict:
        """Hash the file. The hash of a large file is cached, and the worker needs it anyway."""
        candidates = [self.path, Path(os.path.expanduser(self.name))]  # noqa: PTH111 - never raises
        if self.name.startswith(("baselines/", "generators/mini/")):
            candidates.insert(0, PACKAGE_ROOT / self.name)
        if self.path.suffix == ".py":
            candidates += [Path(folder, self.name) for folder in sys.path]
        path = next(filter(read_state, candidates), None)
        if path is None:
            return "lacks"
        own = FileVersion(path, samples_only=Fingerprint.parse(self.fingerprint).has_only_samples)
        return "" if has_same_content(own.fingerprint, self.fingerprint) else "has another version of"


@dataclass(frozen=True)
class Video(Input):
    """An external video. `state` describes its file or folder on the driver."""

    remedy = "Put the videos in a folder that all nodes share under the same path"
    sha256: str
    state: FileState | None

    def compare(self) -> Verdict:
        """Hash the video only if it is a copy. After scoring, the worker verifies every video."""
        path = Path(self.name)
        own = _read_video_state(path)
        if own is not None and self.state is not None and own.matches_across_machines(self.state):
            return ""
        try:
            return "" if video_digest(path) == self.sha256 else "has another version of"
        except VideoError, OSError:
            return "lacks"


def _read_video_state(path: Path) -> FileState | None:
    return FileState.from_stat(path.stat()) if os.access(path, os.R_OK) else None


class WeightFile(NamedTuple):
    """The size, commit and blob name of a downloaded file. The last two are empty outside the Hub cache."""

    size: int
    commit: str
    blob: str

    def differs_from(self, other: WeightFile) -> bool:
        """Compare the sizes, and the most specific name that both files have."""
        if self.size != other.size:
            return True
        if self.blob and other.blob:
            return self.blob != other.blob
        return bool(self.commit and other.commit) and self.commit != other.commit


@dataclass(frozen=True)
class Download(Input):
    """Downloaded weights, given by a "hub:" location or by an entry of the table. `files` describes the driver's."""

    remedy = "Fetch the driver's weights on the node, or set HF_HOME or --weights-dir to a shared folder"
    source: str | Weights
    weights_dir: str
    revision: str = ""
    files: dict[str, WeightFile] = field(default_factory=dict)

    def list_paths(self) -> dict[str, Path]:
        """Return the files on this machine, by their names in the download."""
        try:
            if isinstance(self.source, str):
                root: Path | None = resolve_weights(self.source, self.weights_dir, self.revision)
            else:
                root = find_weights(self.source, self.weights_dir)
        except MissingWeightsError:
            return {}
        if root is None:
            return {}
        paths = {path.relative_to(root).as_posix(): path for path in root.rglob("*")} or {root.name: root}
        return {name: path for name, path in paths.items() if path.is_file() and not name.startswith((".", "README"))}

    def read_files(self) -> dict[str, WeightFile]:
        """Describe the files on this machine."""
        files = {}
        for name, path in self.list_paths().items():
            commit = next((folder.name for folder in path.parents if folder.parent.name == "snapshots"), "")
            blob = path.readlink().name if commit and path.is_symlink() else ""
            files[name] = WeightFile(path.stat().st_size, commit, blob)
        return files

    def compare(self) -> Verdict:
        """Compare the files that both machines have. Either may have downloaded more formats than the model needs."""
        own = self.read_files()
        if not own or (any(map(is_checkpoint, self.files)) and not any(map(is_checkpoint, own))):
            return "lacks"
        differs = any(own[name].differs_from(self.files[name]) for name in own.keys() & self.files.keys())
        return "has another version of" if differs else ""


@dataclass(frozen=True)
class Package(Input):
    """An installed package that a plugin imports."""

    remedy = "Install the driver's Python packages on the node"

    def compare(self) -> Verdict:
        """Look for the package, without importing it."""
        return "" if self.name in sys.modules or find_spec(self.name) else "lacks"


@dataclass(frozen=True)
class Program(Input):
    """The installation of an external program."""

    remedy = "Run `doctor` on the node to list what the program needs"
    settings: Settings

    def compare(self) -> Verdict:
        """Look for the clone, the interpreter and the checkpoints."""
        return "lacks" if any(construct(Command, self.settings, self.name).find_problems()) else ""


class Difference(NamedTuple):
    """An input in which a node differs from the driver."""

    input: Input
    verdict: Verdict

    def is_decisive(self) -> bool:
        """Return, on the driver, whether this rules the node out. It does not if the driver's input has changed too."""
        return (self.input.is_certain or self.verdict != "lacks") and not self.input.compare()


def find_differences(inputs: Iterable[Input]) -> list[Difference]:
    """Compare this machine with the driver."""
    return [Difference(item, verdict) for item in inputs if (verdict := item.compare())]


def describe_differences(differences: Sequence[Difference]) -> str:
    """Return what a node "lacks" or "has", followed by the remedies."""
    names: dict[str, set[str]] = defaultdict(set)
    for difference in differences:
        names[difference.verdict].add(difference.input.name)
    findings = ", and ".join(f"{verdict} {abbreviate(sorted(names[verdict]))}" for verdict in names)
    return ". ".join([findings, *dict.fromkeys(difference.input.remedy for difference in differences)])


# -- on the driver -----------------------------------------------------------------------------------------------------


@dataclass
class Workload:
    """What a command's tasks need from a node, apart from the benchmark and the results folder.

    Attributes:
        cache_entries: The files and folders that they may read, relative to the cache of the Hub or of torch.
        only_scores: Whether they generate nothing.
    """

    inputs: list[Input] = field(default_factory=list)
    cache_entries: list[str] = field(default_factory=list)
    only_scores: bool = False


def collect_workload(grid: Grid, catalog: Catalog, store: Store, tasks: Sequence[Task]) -> Workload:
    """Return the inputs of some tasks. A method whose videos are finished needs none."""
    cells = [task.cell for task in tasks if task.stage != "scoring"]
    metrics = {name for task in tasks for name in (task.stale if task.kind == "scores" else grid.metrics)}
    plugins = [(name, catalog.metrics[name].cls, grid.metrics[name]) for name in metrics]
    plugins += [(name, catalog.methods[name].cls, grid.methods[name]) for name in {cell.method for cell in cells}]
    if not all(map(store.first_chunks.exists, {cell.start_key for cell in cells if cell.start_key})):
        plugins.append((FIRST_CHUNK, first_chunk_class(catalog, grid.profile), grid.first_chunk))

    imported_files = {file: Path(file) for file in grid.plugins if file not in grid.placement.hidden_plugins}
    handled = {*imported_files.values(), *(Path(source.location) for source in grid.sources.values() if source.code)}
    workload = Workload([*_list_videos(tasks), *_describe_files(imported_files)], only_scores=not cells)
    for name, cls, settings in plugins:
        identity = CurrentIdentity(cls, settings, grid.profile.run)
        texts = identity.list_texts()
        required = {key: value for key, value in settings.items() if key not in getattr(cls, "optional_weights", ())}
        inputs = [
            *(file for file in _describe_files(identity.list_input_files()) if file.path not in handled),
            *_describe_files(identity.list_mentioned_checkpoints(), is_certain=False),
            *_list_weights(name, required, texts, grid.profile.run.weights_dir),
        ]
        inputs = [item for item in inputs if not (isinstance(item, File) and identity.is_unwatched(item.name))]
        if identity.code_files and cls is not Command:
            packages = [Package(package, is_certain=False) for package in identity.imported_packages]
            inputs += [package for package in packages if not package.compare()]
        if cls is Command:
            inputs.append(Program(f"a part of the program {name}", settings, is_certain=False))
        workload.inputs += [replace(item, owner=name) for item in inputs]
        workload.cache_entries += _list_cache_entries(inputs, texts)
    return workload


def _describe_files(files: dict[str, Path], *, is_certain: bool = True) -> list[File]:
    versions = read_versions(files)
    return [
        File(name, path, versions[path].fingerprint, is_certain=is_certain)
        for name, path in files.items()
        if path in versions
    ]


def _list_videos(tasks: Sequence[Task]) -> list[Video]:
    hashes = {video.path: video.sha256 for task in tasks if (video := task.cell.external)}
    hashes |= {record.source: record.video_sha256 for task in tasks if (record := task.reference)}
    return [Video(path, sha256, _read_video_state(Path(path))) for path, sha256 in hashes.items() if path and sha256]


def _list_weights(name: str, settings: Settings, texts: Sequence[str], weights_dir: str) -> Iterator[Input]:
    """Yield the weights that a plugin's settings select, and those that its other `texts` mention."""
    selected = list_weight_locations({name: settings}).values()
    entries = [entry for _, entry in list_named_weights(name, settings)]
    entries += [entry for location in selected for entry in companion_weights(location)]
    downloads = [Download(entry.repository, entry, weights_dir) for entry in entries]
    for text in texts:
        if re.fullmatch(r"mini:\w[\w./-]*", text):
            root = PACKAGE_ROOT / "generators/mini/weights" / text.removeprefix("mini:")
            paths = [root, *root.rglob("[!.]*")]
            yield from _describe_files({path.relative_to(PACKAGE_ROOT).as_posix(): path for path in paths})
        elif text.startswith("hub:") and HUB_REPOSITORY.match(text):
            revision = settings.get("revision", "") if text == settings.get("weights") else ""
            downloads.append(Download(text, text, weights_dir, revision, is_certain=text in selected))
    for download in downloads:
        yield replace(download, files=download.read_files())


def _list_cache_entries(inputs: Sequence[Input], texts: Sequence[str]) -> list[str]:
    """Return the cached files of the weights, and the Hub repositories that a plugin may load by itself."""
    entries = [f"models--{match[1]}--{match[2]}" for text in texts if (match := HUB_REPOSITORY.fullmatch(text))]
    paths = [path for item in inputs if isinstance(item, Download) for path in item.list_paths().values()]
    caches = locate_caches(os.environ)
    for cache in (caches["HF_HUB_CACHE"], caches["TORCH_HOME"]):
        entries += [str(path.relative_to(cache)) for path in paths if path.is_relative_to(cache)]
    return entries


def list_source_files() -> list[str]:
    """Return the relative paths of the benchmark's files on which a worker's results may depend."""
    user_modules = set(list_user_modules())
    paths = [path for pattern in SOURCE_PATTERNS for path in PACKAGE_ROOT.glob(pattern)]
    ours = [path.relative_to(PACKAGE_ROOT) for path in paths if user_modules.isdisjoint([path, *path.parents])]
    return sorted(name for name in map(Path.as_posix, ours) if not name.startswith(DRIVER_FOLDERS) and "/." not in name)


def compare_installations(driver: Installation, node: Installation) -> str:
    """Return what a node "lacks" or "has" and the remedy, or "" if it has the driver's code."""
    if node.version != driver.version:
        finding = f"has longvideo-bench {node.version}" if node.version else "lacks longvideo-bench"
        return f"{finding}. Install the driver's version, {driver.version}"
    remedy = "Install the driver's copy of the benchmark on the node"
    if edited := [name for name, digest in node.hashes.items() if digest != driver.hashes[name]]:
        return f"has another version of {abbreviate(edited)}. {remedy}"
    missing = driver.hashes.keys() - node.hashes.keys()
    if needed := _select_imported(missing):
        return f"lacks {abbreviate(needed)}. {remedy}"
    return ""


def _select_imported(names: Iterable[str]) -> list[str]:
    """Return the source files that this process has imported. A checkout may also hold scripts that no wheel has."""
    imported = {get_file(module) for name, module in sys.modules.copy().items() if "." in name}
    return sorted(name for name in names if PACKAGE_ROOT / name in imported)
