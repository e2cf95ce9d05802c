"""The configuration of a run: profiles, protocols, plugins and prompts."""
