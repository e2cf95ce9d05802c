"""Keep Self-Forcing or Rolling Forcing loaded between videos, as a program with `serve = true`.

The benchmark starts this script in the model's clone and Python environment, with a configuration and a checkpoint as
its arguments. docs/guides/other-models.md has the profile. It has not been run with the pretrained weights.
"""

import json
import sys

import omegaconf
import PIL.Image
import torch

DEVICE = torch.device("cuda" if torch.cuda.is_available() else "cpu")

LATENT_SHAPE = (16, 480 // 8, 832 // 8)
"""The channels, height and width of a latent frame. They fix the resolution of the video at 832 x 480."""


def load_model(config_file: str, checkpoint: str) -> torch.nn.Module:
    """Build the clone's pipeline, and load its weights."""
    sys.path.insert(0, "")  # the clone
    from pipeline import CausalInferencePipeline

    settings = [omegaconf.OmegaConf.load(file) for file in ("configs/default_config.yaml", config_file)]
    model = CausalInferencePipeline(omegaconf.OmegaConf.merge(*settings), device=DEVICE)
    tensors = torch.load(checkpoint, map_location="cpu")["generator_ema"]
    model.generator.load_state_dict({name.replace("_fsdp_wrapped_module.", ""): x for name, x in tensors.items()})
    model.to(device=DEVICE, dtype=torch.bfloat16)
    return model


def main() -> None:
    """Generate one video for each line of the standard input."""
    answers, sys.stdout = sys.stdout, sys.stderr  # The model's prints reach the log.

    def answer(**fields: object) -> None:
        print(json.dumps(fields), file=answers, flush=True)

    torch.set_grad_enabled(False)
    model = load_model(sys.argv[1], sys.argv[2])
    generate = getattr(model, "inference_rolling_forcing", None) or model.inference
    answer(ready=True)
    for line in sys.stdin:
        job = json.loads(line)
        torch.manual_seed(job["seed"])
        noise = torch.randn(1, job["latents"], *LATENT_SHAPE, device=DEVICE, dtype=torch.bfloat16)
        video = generate(noise=noise, text_prompts=[job["prompt"]])[0]
        frames = (255 * video).byte().permute(0, 2, 3, 1).cpu().numpy()
        model.vae.model.clear_cache()
        answer(frames=len(frames))
        for number, frame in enumerate(frames):
            PIL.Image.fromarray(frame).save(f"{job['out_dir']}/{number:05d}.png")
        answer(done=True)


if __name__ == "__main__":
    main()
