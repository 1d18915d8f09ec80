import unittest
from pathlib import Path

from orbit_sdk import SyncClient, testing
from worker import User, worker


class SignupTest(unittest.TestCase):
    def test_confirmed_user_keeps_the_account(self) -> None:
        with testing.DevNode() as node, SyncClient(node.address) as orbit:
            orbit.deploy(Path("workflows/signup.yaml").read_text())
            node.run(worker)
            signup = orbit.start("signup", User("ann@example.com"))
            signup.signal("confirm")
            self.assertEqual(signup.result(timeout=30), {"account": "user:ann@example.com"})
