import re

import payment


def test_each_order_ships_once_whenever_its_callback_arrives(capsys):
    payment.main()
    story, deliveries = capsys.readouterr().out.rsplit("\n\n", 1)
    assert re.findall(r"shipped (order-\d)", story) == ["order-1", "order-2"]
    assert re.findall(r"HTTP (\d+)", story) == ["200", "200", "200", "401"]
    outcomes = re.findall(r"signalled|duplicate|refused", deliveries)
    assert sorted(outcomes) == ["duplicate", "refused", "signalled", "signalled"]
