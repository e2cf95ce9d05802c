"""Upgrade what earlier releases stored, so that all other code sees only today's records and run descriptions.

`upgrade` lists the steps, and `Store` applies them when it reads a folder or a bundle. Every step follows these rules:

- It works in memory. Reading never writes to a folder.
- It tests each record for a missing field or an old value, because one folder can mix releases.
- Applying it twice changes nothing, because a later command may store the upgraded record.
- Its constants are frozen copies. It reads no profile or preset, because these change.

A video's key is a hash, and cannot be upgraded. `bench.planning.reuse.earlier_keys` computes the old keys instead.
"""
