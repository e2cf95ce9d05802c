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
"""
