"""Checks what callers pass, and tells them what to write instead.

A value that would store or do something wrong raises a `TypeError` or a `ValueError`. One that is
harmless, but probably not what its author meant, is used and logged once.
"""
