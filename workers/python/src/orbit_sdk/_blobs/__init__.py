"""Keeps large and binary fields outside Orbit.

`split` chooses the fields, `stores` holds their content, and `transfer` is the option that connects both.
"""
