"""Locate OpenAI's CLIP checkpoints at pinned revisions. open_clip alone would follow their main branches."""

from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType

from metrics.errors import WeightsError

CHECKPOINT_FILE = "open_clip_model.safetensors"


@dataclass(frozen=True)
class ClipCheckpoint:
    """The repository and commit of a checkpoint on the Hugging Face Hub, and the SHA-256 of its file."""

    repository: str
    revision: str
    sha256: str

    def find(self) -> Path | None:
        """Return the checkpoint in the Hub cache, or None. Another revision counts if it has the same file."""
        from huggingface_hub import constants

        snapshots = Path(constants.HF_HUB_CACHE) / f"models--{self.repository.replace('/', '--')}" / "snapshots"
        # Files in the cache link to blobs that are named by their SHA-256. A blob may itself link to shared storage.
        links = filter(Path.is_symlink, snapshots.glob(f"*/{CHECKPOINT_FILE}"))
        copies = [link for link in links if link.readlink().name == self.sha256]
        return next((file for file in (snapshots / self.revision / CHECKPOINT_FILE, *copies) if file.is_file()), None)

    def is_missing(self) -> bool:
        """Return whether the checkpoint is not in the cache and downloads are disabled, as in most commands."""
        from huggingface_hub import constants

        return constants.HF_HUB_OFFLINE and self.find() is None

    def require(self) -> Path:
        """Return the checkpoint, and download it if necessary."""
        from huggingface_hub import errors, hf_hub_download

        try:
            return self.find() or Path(hf_hub_download(self.repository, CHECKPOINT_FILE, revision=self.revision))
        except (errors.HTTPError, OSError) as error:
            raise WeightsError(f"{self.repository} is not on this machine and cannot be downloaded: {error}") from error


OPENAI_CLIP_CHECKPOINTS = MappingProxyType(
    {
        "ViT-B-32-quickgelu": ClipCheckpoint(
            "timm/vit_base_patch32_clip_224.openai",
            "a6f597a30f7b82c51704746581f9a4e41421e878",
            "e6d1bd7789aa45192b3bf90570a789b478bae1b74ebcce7eddd908e83a2b7c31",
        ),
        "ViT-L-14-quickgelu": ClipCheckpoint(
            "timm/vit_large_patch14_clip_224.openai",
            "18d0535469bb561bf468d76c1d73aa35156c922b",
            "9ce2e8a8ebfff3793d7d375ad6d3c35cb9aebf3de7ace0fc7308accab7cd207e",
        ),
    }
)
"""The "openai" weights of the open_clip models that built-in metrics use, by model name."""
