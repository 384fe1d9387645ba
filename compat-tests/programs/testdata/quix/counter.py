"""Counts the records of the topic "input" with Quix Streams, and prints each count. Argument: BROKER"""

import sys

from quixstreams import Application, State


def count(_value: bytes, state: State[str, int]) -> None:
    total = state.get("count", 0) + 1
    state.set("count", total)
    print("count", total)


def main(broker: str) -> None:
    app = Application(broker_address=broker, consumer_group="counter", auto_offset_reset="earliest")
    app.dataframe(app.topic("input", value_deserializer="bytes")).update(count, stateful=True)
    app.run()


if __name__ == "__main__":
    main(sys.argv[1])
