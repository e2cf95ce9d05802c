"""Judgements of pairs of videos by people, and the strengths of systems that follow from them."""
