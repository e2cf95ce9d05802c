"""The project of the fault schedules: stand-ins for every kind of model and for a metric, which meet planted faults.

A planted fault is an empty file `faults/SUBJECT.PROMPT.STAGE.NUMBER.KIND`. Whoever reaches that place removes the file
and suffers the fault, in whichever process it runs. The files of `LASTING` faults stay. Everything that happens is
appended to `events`.
"""

from pathlib import Path

import numpy as np

from bench.store.ffv1 import VideoWriter

PROMPTS = ("ant", "bee", "cat", "dog", "eel")

VERSIONS = (1, 2)
"""The values of the link `version`, which changes the videos like a new checkpoint, but without anyone noticing."""

LASTING = ("always", "always_assert", "always_fatal", "slow")
"""A prompt that always raises an error, triggers a CUDA assert, has the whole job killed, or needs more time."""

FAULTS = """
import errno, os, signal, time
import psutil

ASSERT_MESSAGE = "CUDA error: device-side assert triggered"

def log(*words):
    descriptor = os.open(f"{FOLDER}/events", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    os.write(descriptor, (" ".join(map(str, words)) + "\\n").encode())
    os.close(descriptor)

def read_version():
    return int(os.readlink(f"{FOLDER}/version"))

def start_server(own_session):
    from subprocess import DEVNULL, Popen  # conda's Python cannot open a session with `os.posix_spawn`.

    silence = dict(stdin=DEVNULL, stdout=DEVNULL, stderr=DEVNULL)
    log("server", Popen(["sleep", "601"], close_fds=False, start_new_session=own_session, **silence).pid)

def strike(subject, prompt, stage, worker=os.getpid):
    if subject == "mine" and hasattr(os, "has_lost_gpu"):
        raise RuntimeError(ASSERT_MESSAGE)
    names = sorted(name for name in os.listdir(f"{FOLDER}/faults") if name.startswith(f"{subject}.{prompt}.{stage}."))
    if not names:
        return
    number, kind = names[0].split(".")[3:]
    if kind not in LASTING:
        os.unlink(f"{FOLDER}/faults/{names[0]}")
    token = "token_" + "".join(chr(ord("a") + int(digit)) for digit in number)
    log("fault", subject, prompt, stage, kind, token)
    # The command itself saves some records. No model runs at that point, so no model could start a server.
    is_command_saving = stage == "saving" and os.getpid() == int(os.readlink(f"{FOLDER}/command"))
    if subject == "mine" and not is_command_saving:
        start_server(own_session=int(number) % 2 == 1)
    if kind == "slow":
        time.sleep(float(os.readlink(f"{FOLDER}/slow_seconds")))
        return
    if kind == "drive_away":
        if os.path.exists(f"{FOLDER}/drive"):
            os.rename(f"{FOLDER}/drive", f"{FOLDER}/drive-away")
        return
    if kind in ("assert", "always_assert"):
        os.has_lost_gpu = True  # Only a new process can use the GPU again.
        raise RuntimeError(ASSERT_MESSAGE if kind == "always_assert" else f"{ASSERT_MESSAGE} {token}")
    if kind in ("error", "always"):
        raise ValueError("the same error" if kind == "always" else token)
    if kind == "no_memory":
        raise RuntimeError(f"CUDA error: out of memory {token}")
    if kind == "broken_gpu":
        raise RuntimeError(f"CUDA error: uncorrectable ECC error encountered {token}")
    if kind in ("full_disk", "outage"):
        outage = errno.ESTALE if int(number) % 2 else errno.ETIMEDOUT
        raise OSError(errno.ENOSPC if kind == "full_disk" else outage, token)
    if kind == "crash":
        os._exit(3)
    if kind in ("kill", "terminate", "kill_worker"):
        os.kill(worker() if kind == "kill_worker" else os.getpid(), 15 if kind == "terminate" else 9)
    if kind in ("interrupt_command", "terminate_command", "kill_command", "always_fatal"):
        number = {"interrupt_command": signal.SIGINT, "terminate_command": signal.SIGTERM}.get(kind, signal.SIGKILL)
        os.killpg(int(os.readlink(f"{FOLDER}/command")), number)
    time.sleep(600)  # It hangs, or waits for the signal.
"""

METHOD = """
import statistics
from dataclasses import dataclass
from functools import cached_property
import numpy as np
from generators.api import method

@method(name="mine", title="Mine", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Mine:
    offload: str = "none"

    def generate(self, request, start):
        log("generate", "mine", request.prompt)
        if not hasattr(self, "level"):
            statistics.patches = getattr(statistics, "patches", 0) + 1  # Loading twice gives other frames.
            strike("mine", request.prompt, "loading", os.getppid)
            self.level = 50 * statistics.patches + read_version()
        shape = (request.num_frames // 2, request.height, request.width, 3)
        yield np.full(shape, self.level, np.uint8)
        strike("mine", request.prompt, "generating", os.getppid)
        yield np.full(shape, len(request.prompt) + ord(request.prompt[0]), np.uint8)
"""

METRIC = """
from dataclasses import dataclass
import numpy as np
import bench.store.store
from baselines.still import Still
from generators.api import InitialChunk
from generators.first_chunk import FirstChunk
from metrics.api import Score, metric

@metric(name="level", title="Level", unit="", better="higher", version="1")
@dataclass
class Level:
    def begin(self, prompt, fps):
        return Sum(prompt)

    def window(self, series, start, stop):
        return None

class Sum:
    def __init__(self, prompt):
        self.prompt, self.total = prompt, 0

    def update(self, frames):
        self.total += int(frames.sum())

    def compute(self, seams=()):
        log("measure", "theirs", self.prompt)
        strike("level", self.prompt, "scoring")
        return Score(float(self.total + read_version()))

# Workers import this file for its metric, so it also plants the faults in the built-in models and in the store.
def draw(self, request):
    strike("first_chunk", request.prompt, "first_chunk")
    frames = np.full((2, request.height, request.width, 3), ord(request.prompt[0]), np.uint8)
    return InitialChunk(frames, frames)

def generate(self, request, start):
    log("generate", "still", request.prompt)
    yield start.frames[:1] + read_version()
    strike("still", request.prompt, "generating")
    yield start.frames[:1]

def write_record(path, record):
    if record.status == "ok":
        try:
            strike(record.method, record.prompt.text, "saving")
        except OSError as cause:
            message = f"{path}: cannot be written ({cause.strerror})"
            raise bench.store.storage_retries.storage_error(message, cause) from cause
    bench.store.records.write_record(path, record)
    score = record.latest_scores.get("level")
    is_scored = score is not None and score.status == "ok" and score.value % 8 == read_version()
    if record.status == "ok" and record.failure is None and (is_scored or not record.source):
        log("stored", record.method, record.prompt.text)

FirstChunk.draw, Still.generate, bench.store.store.write_record = draw, generate, write_record
"""

SHELL_FAULTS = """
# Suffer the next fault. An error ends this function with its text in `message`.
strike() {
    message=
    for file in faults/$1.$2.$3.*; do
        [ -e "$file" ] || return 0
        kind=${file##*.}
        number=${file%.*}
        token=token_$(echo "${number##*.}" | tr 0-9 a-j)
        case $kind in always* | slow) ;; *) rm "$file" ;; esac
        echo "fault $1 $2 $3 $kind $token" >> events
        case $number in *[13579]) session=setsid ;; *) session= ;; esac
        $session sleep 601 < /dev/null > /dev/null 2>&1 &
        echo "server $!" >> events
        case $kind in
            slow) sleep "$(readlink slow_seconds)"; return 0 ;;
            always) message="ValueError: the same error" ;;
            error) message="ValueError: $token" ;;
            always_assert) message="RuntimeError: CUDA error: device-side assert triggered" ;;
            assert) message="RuntimeError: CUDA error: device-side assert triggered $token" ;;
            no_memory) message="torch.OutOfMemoryError: $token" ;;
            broken_gpu) message="RuntimeError: CUDA error: uncorrectable ECC error encountered $token" ;;
            full_disk) message="OSError: [Errno 28] No space left on device: $token" ;;
            outage) message="OSError: [Errno 110] Connection timed out: $token" ;;
            crash) kill -SEGV $$ ;;
            kill) kill -KILL $$ ;;
            terminate) exit 143 ;;
            kill_worker) kill -KILL $PPID ;;
            interrupt_command) kill -s INT -- "-$(readlink command)" ;;
            terminate_command) kill -s TERM -- "-$(readlink command)" ;;
            kill_command | always_fatal) kill -s KILL -- "-$(readlink command)" ;;
        esac
        [ -z "$message" ] || return 1
        exec sleep 600
    done
}

# Print the error as a program under torchrun does: a long summary follows it.
fail() {
    printf 'Traceback (most recent call last):\\n  File "inference.py", line 1, in <module>\\n%s\\n' "$message"
    seq -f "  summary of rank %g" 20
    exit 1
} >&2
"""

PROGRAM = """
echo "generate program $1" >> events
strike program "$1" generating || fail
cp "clip-$(readlink version).mkv" "$2"
"""

SERVED_PROGRAM = """
is_loaded=
lasting_error=
while read -r request; do
    prompt=${request#*'"prompt": "'}
    prompt=${prompt%%'"'*}
    work=${request#*'"work": "'}
    echo "generate served $prompt" >> events
    if [ -z "$is_loaded" ]; then
        strike served "$prompt" loading || fail
        is_loaded=yes
        echo '{"ready": true}'
    fi
    message=$lasting_error
    if [ -z "$message" ] && strike served "$prompt" generating; then
        cp "clip-$(readlink version).mkv" "${work%%'"'*}/out.mkv"
        echo '{"done": true}'
    else
        case $message in *"CUDA error"*) lasting_error=$message ;; esac
        printf '{"error": "%s"}\\n' "$message"
    fi
done
"""

PROFILE = """
name = "faults"
keep_models_loaded = {together}
[video]
num_frames = 4
height = 16
width = 16
fps = 8.0
[run]
executor = "processes"
workers = 1
threads = 1
device = "cpu"
dtype = "float32"
prompts = "prompts.txt"
num_prompts = 0
seeds = [0]
metrics = ["level"]
[first_chunk]
weights = "mini:text_to_video"
num_frames = 2
[methods.program]
class = "command"
cwd = "{folder}"
argv = ["sh", "program.sh", "{{prompt}}", "{{work}}/out.mkv"]
result = "out.mkv"
[methods.served]
class = "command"
cwd = "{folder}"
argv = ["sh", "served.sh"]
result = "out.mkv"
serve = true
"""


def write_project(folder: Path) -> None:
    """Write the plugins, the programs with their clips, the prompts, the external videos and two profiles."""
    faults = f"FOLDER = {str(folder)!r}\nLASTING = {LASTING!r}\n{FAULTS}"
    (folder / "mine.py").write_text(faults + METHOD)
    (folder / "level.py").write_text(faults + METRIC)
    (folder / "program.sh").write_text(SHELL_FAULTS + PROGRAM)
    (folder / "served.sh").write_text(SHELL_FAULTS + SERVED_PROGRAM)
    (folder / "prompts.txt").write_text("\n".join(PROMPTS))
    for name, together in (("small", "true"), ("large", "false")):
        (folder / f"{name}.toml").write_text(PROFILE.format(together=together, folder=folder))
    for version in VERSIONS:
        with VideoWriter(folder / f"clip-{version}.mkv", 8.0) as video:
            video.write(np.full((4, 16, 16, 3), 100 + version, np.uint8))
    for prompt in PROMPTS:
        with VideoWriter(folder / f"{prompt}.mkv", 8.0) as video:
            video.write(np.full((4, 16, 16, 3), ord(prompt[0]), np.uint8))
