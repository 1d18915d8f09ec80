from contextlib import closing
from http.client import HTTPConnection
from queue import Queue
from urllib.parse import urlsplit

import approval


def visit(link, form=None):
    url = urlsplit(link)
    with closing(HTTPConnection(url.netloc, timeout=30)) as connection:
        connection.request("POST" if form else "GET", f"/?{url.query}", form)
        return connection.getresponse().status


def test_only_the_first_submitted_form_decides():
    mails = Queue()
    with approval.serve(mails.put) as orbit:

        def ask():
            refund = orbit.start("refund", {"cents": 900, "approver": "eve@example.com"})
            return refund, mails.get(timeout=30).split()[-1]

        # Both are open at once, although the worker has one slot.
        (first, first_link), (second, second_link) = ask(), ask()
        assert visit(f"{first_link}&approved=1") == 200
        assert visit(first_link, "approved=maybe") == 400
        assert visit(first_link[:-4], "approved=1") == 404
        assert [visit(first_link, f"approved={choice}") for choice in (0, 0, 1)] == [200, 200, 409]
        assert first.result(timeout=30) == {"refunded": False}
        assert visit(second_link, "approved=1") == 200
        assert second.result(timeout=30) == {"refunded": True}
