"""Supervision of child processes: their output, their first error, their time limit and their descendants.

Workers, the processes of methods and external programs all use it. It is in `generators` because both `baselines` and
`bench` may import from here.
"""
