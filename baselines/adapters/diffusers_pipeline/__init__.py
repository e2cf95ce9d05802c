"""Any video pipeline of diffusers as a method: settings, known behaviour of pipelines, checks."""
