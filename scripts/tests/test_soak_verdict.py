from collections.abc import Callable

import pytest
from long_soak.verdict import RULES, Timeline, failures


def judge(name: str, value_at: Callable[[float], float | None], minutes: int = 120) -> list[str]:
    """Judges a run in which all other series are constant. `value_at` takes minutes."""
    times = range(0, minutes * 60 + 100, 10)
    series = {kind: [(at, 100.0) for at in times] for kind in [*RULES, "done:tasks"]}
    series[name] = [(at, value) for at in times if (value := value_at(at / 60)) is not None]
    return failures(Timeline(minutes), series, ["tasks"])


@pytest.mark.parametrize("kind", sorted(set(RULES) - {"tail_latency_ms"}))
def test_growth_in_proportion_to_time_fails(kind: str) -> None:
    (failure,) = judge(f"{kind}:node", lambda minute: 500 * minute)
    assert failure.startswith(f"{kind}:node is not flat")


@pytest.mark.parametrize("kind", RULES)
def test_growth_during_the_warm_up_passes(kind: str) -> None:
    assert not judge(kind, lambda minute: 500 * min(minute, 40))


def test_a_sawtooth_passes_unless_it_rises() -> None:
    assert not judge("log_mib", lambda minute: 300 + 10 * (minute % 27))
    assert not judge("rss_mib", lambda minute: 250 + 10 * (minute % 7))
    assert judge("rss_mib", lambda minute: 250 + 10 * (minute % 7) + 0.5 * minute)


def test_slow_requests_fail_only_if_they_are_frequent() -> None:
    assert not judge("tail_latency_ms", lambda minute: 5000 if 100 <= minute < 101 else 20)
    assert judge("tail_latency_ms", lambda minute: 100 if 100 <= minute < 104 else 20)


def test_missing_samples_fail() -> None:
    assert judge("rss_mib", lambda minute: 100 if minute < 80 else None)
    assert len(failures(Timeline(120), {}, [])) == len(RULES)


@pytest.mark.parametrize("nothing", [None, 0])
def test_a_window_without_progress_fails(nothing: float | None) -> None:
    found = judge("done:tasks", lambda minute: nothing if 110 <= minute < 120 else 1)
    assert found == ["tasks made no progress in window 12"]


def test_a_short_run_is_judged_only_on_progress() -> None:
    assert not judge("log_mib", lambda minute: 10 * minute, minutes=30)
    assert judge("done:tasks", lambda minute: minute < 20, minutes=30)
