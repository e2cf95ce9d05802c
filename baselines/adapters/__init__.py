"""Adapters that run a diffusers pipeline or an external program as a method.

Pictures keep their proportions unless `unpad` is false. If a model stretches its conditioning frame, its output is
stretched back. If it crops that frame, the lost margins are black.
"""
