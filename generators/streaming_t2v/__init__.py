"""StreamingT2V (arXiv:2403.14773), the reference method. The modules, in the order of the paper:

cam         section 4.1: the Conditional Attention Module, a short-term memory (eq. 4 and 5)
apm         section 4.2: the Appearance Preservation Module, a long-term memory (eq. 6)
network     fig. 2: the video U-Net with both modules; `unet` runs its encoder and decoder halves separately
streaming   generation of a video of any length, window by window
blending    section 4.3: shared noise (eq. 7) and randomized blending (eq. 8)
refiner     section 4.3: chunk-wise upscaling with the solver in `sdedit`
ablations   the alternatives that the paper compares these parts with
method      the benchmark methods
denoising   the training loss (eq. 3); `train` is the training command

We follow the official code where it differs from the paper:

- CAM sees the noisy latents, the timestep and the text as well as the conditioning frames. It also feeds the middle
  block, and has one more linear layer before the zero projection.
- CAM's frame encoder has no layer norms.
- APM has one projection block per layer, and its anchor is always frame 0.
- The refiner's input is upscaled bicubically, not bilinearly.
- The refiner blends the predicted clean latents. `blending = "paper"` blends the noisy ones, as in eq. 8.
- At the official noise level, the refiner's first input is scaled by 0.972, apparently by mistake. The published
  results include this factor.

We depart from the official code in these ways:

- Every video has its own seed. The official code always uses 33.
- The refiner receives frames instead of an MP4 file, keeps up to 15 last frames that the official code cuts off, and
  crops its padding.
- The refiner leaves the first chunk unchanged, because all models share it.
- The refiner advances its chunks as a wavefront, which gives identical output in constant memory.
"""
