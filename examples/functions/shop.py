"""The bodies of the steps. Instead of calling a real system, each appends a line to the file `ORDER.log`."""


def log(order: str, effect: str) -> None:
    with open(f"{order}.log", "a") as file:
        print(effect, file=file)


def charge(order: str) -> None:
    log(order, "charged")


def charge_in_currency(payment: dict[str, str]) -> None:
    log(payment["order"], f"charged in {payment['currency']}")


def rate_risk(order: str) -> int:
    log(order, "rated the risk")
    return 10


def send_coupon(order: str) -> None:
    log(order, "sent a coupon")


def send_receipt(order: str) -> None:
    log(order, "sent a receipt")


def ship(order: str) -> str:
    log(order, "shipped")
    return f"parcel for {order}"
