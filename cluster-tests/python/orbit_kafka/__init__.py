"""Real Apache Kafka and relays for cluster-tests/kafka and the long suite `kafka`.

- `broker`: one broker on loopback.
- `topic`: a topic, through a client other than the relay's.
- `intake`: a webhook, and the relays that feed it.
- `output`: the relays that read the change feed.
"""
