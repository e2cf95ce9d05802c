"""The resolutions, frame rates and lengths of videos, and their conversions, as plans and reports describe them."""
