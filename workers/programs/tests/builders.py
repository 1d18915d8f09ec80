"""Short notations for programs and observations."""

from orbit_programs.observation import Effect, Observation, Status
from orbit_programs.program import Form, Program, Statement


def statement(form, id, *blocks, **fields):
    return Statement(Form(form), id, tuple(map(tuple, blocks)), **fields)


def step(id, **fields):
    return statement("step", id, **fields)


def paid(id):
    return step(id, is_compensated=True)


def program(*body, **fields):
    return Program(body, **fields)


def charge(label, value, key=None, order=""):
    return Effect(key or label, label, value, order)


def refund(label):
    return Effect(f"refund {label}", label, is_refund=True)


def completed(result, *effects, **fields):
    return Observation(Status.COMPLETED, result, effects=list(effects), **fields)


def suspended(*effects, **fields):
    return Observation(Status.SUSPENDED, "FUNCTION_DIVERGED", effects=list(effects), **fields)
