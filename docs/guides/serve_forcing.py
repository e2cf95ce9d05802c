"""Serve Self-Forcing or Rolling Forcing, with the calls of their `inference.py`. It needs a GPU with 40 GB.

This script has not been run with their weights. It runs in their clone, with a configuration and a checkpoint as its
arguments. Start it from a profile:

    extends = "modern"
    name = "loaded"

    [methods.self_forcing]
    serve = true
    argv = ["python", "/home/me/serve_forcing.py", "{file:long.yaml}", "checkpoints/self_forcing_dmd.pt"]
    result = "out"

For `rolling_forcing`, pass `configs/rolling_forcing_dmd.yaml` and `checkpoints/rolling_forcing_dmd.pt`. LongLive is
called in the same way, but first applies a LoRA.
"""

import json
import sys

import omegaconf
import PIL.Image
import torch

answers, sys.stdout = sys.stdout, sys.stderr
sys.path.insert(0, "")  # the clone
import pipeline as official  # noqa: E402

torch.set_grad_enabled(False)
device = torch.device("cuda" if torch.cuda.is_available() else "cpu")
settings = [omegaconf.OmegaConf.load(file) for file in ("configs/default_config.yaml", sys.argv[1])]
model = official.CausalInferencePipeline(omegaconf.OmegaConf.merge(*settings), device=device)
tensors = torch.load(sys.argv[2], map_location="cpu")["generator_ema"]
model.generator.load_state_dict({name.replace("_fsdp_wrapped_module.", ""): x for name, x in tensors.items()})
model.to(device=device, dtype=torch.bfloat16)
generate = getattr(model, "inference_rolling_forcing", None) or model.inference

print('{"ready": true}', file=answers, flush=True)
for line in sys.stdin:
    job = json.loads(line)
    torch.manual_seed(job["seed"])
    noise = torch.randn(1, job["latents"], 16, 60, 104, device=device, dtype=torch.bfloat16)
    video = (255 * generate(noise=noise, text_prompts=[job["prompt"]])[0]).byte().permute(0, 2, 3, 1).cpu().numpy()
    model.vae.model.clear_cache()
    print(json.dumps({"frames": len(video)}), file=answers, flush=True)
    for number, frame in enumerate(video):
        PIL.Image.fromarray(frame).save(f"{job['out_dir']}/{number:05d}.png")
    print('{"done": true}', file=answers, flush=True)
