from long_speed.rows import Row


def test_a_ratio_is_the_median_of_the_ratios_within_rounds() -> None:
    figures = Row("rate", [10, 30, 100, 200, 40, 20], ("ratio", ">=", 2), has_baseline=True).figures()
    assert (figures["baseline"], figures["current"], figures["ratio"], figures["met"]) == (40, 30, 2, True)


def test_rounding_does_not_meet_a_target() -> None:
    assert str(Row("bytes", [25, 10.001], ("current", "<=", 10), has_baseline=True)).endswith("current <= 10: MISSED")


def test_a_baseline_of_zero_meets_no_ratio() -> None:
    assert not Row("cpu", [0, 0], ("ratio", "<=", 0.5), has_baseline=True).figures()["met"]
