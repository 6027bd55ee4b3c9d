"""Runs jobs.

A `Session` is one call of `work` or `consume`. Its `Worker` receives jobs and decides when a run
ends, `Leases` renews them and sends their outcomes, and a `Runner` calls the `Handlers` on threads,
on an event loop or in child processes.
"""
