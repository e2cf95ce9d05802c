"""Adapter that runs any external program as a method."""
