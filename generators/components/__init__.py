"""Model components shared by StreamingT2V and the baselines: encoders, their loaders, and checkpoint formats."""
