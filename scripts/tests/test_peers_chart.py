from peers_chart import RUNS, chart


def test_the_chart_shows_the_latest_records() -> None:
    assert (RUNS.parent / "images/peers.svg").read_text() == chart(), "run scripts/generate chart"
