"""An order service that publishes an order if, and only if, its database has it. See ../README.md."""

import os
import sqlite3
import sys
import uuid
from collections.abc import Iterator

from confluent_kafka import Consumer, KafkaException, Message, Producer

USAGE = "usage: half.py order ITEM [FAULT] | answer | consume"
BROKERS = os.environ.get("BROKERS", "127.0.0.1:9092")
RELAY_TOPIC, CHECK_TOPIC, TARGET_TOPIC = "orders.in", "orders.in.checks", "orders"
FAULTS = ("pause-before-insert", "pause-before-commit", "crash-before-commit", "crash-after-commit")
SCHEMA = """
PRAGMA synchronous = EXTRA; -- a decision must survive a power failure
CREATE TABLE IF NOT EXISTS orders (id TEXT PRIMARY KEY, item TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS decisions (id TEXT PRIMARY KEY, action TEXT NOT NULL);
"""


def order(item: str, fault: str = "") -> None:
    """Sends the half message, runs the local transaction, and sends the decision."""
    db, producer = open_database(), new_producer()
    order_id = str(uuid.uuid4())  # a new id for each attempt
    send(producer, "half", order_id, key=order_id, value=item)
    try:
        with db:  # commits, or rolls back after an exception
            simulate(fault, "pause-before-insert")
            # This fails if a check has rolled the id back.
            db.execute("INSERT INTO decisions VALUES (?, 'commit')", (order_id,))
            db.execute("INSERT INTO orders VALUES (?, ?)", (order_id, item))
            simulate(fault, "pause-before-commit", "crash-before-commit")
    except sqlite3.Error as error:
        print("the transaction failed:", error, file=sys.stderr)
    simulate(fault, "crash-after-commit")
    action = decide(db, order_id)  # after an error, only the database knows the outcome
    send(producer, action, order_id, key=order_id)  # the same key selects the same partition
    print(action, order_id, flush=True)
    sys.exit(0 if action == "commit" else 1)


def decide(db: sqlite3.Connection, order_id: str) -> str:
    """Returns "commit" or "rollback". The result for an id never changes.

    A missing row does not mean rollback, because the order's transaction may still be running. So this
    inserts "rollback" first. The primary key lets only one of the two inserts succeed.
    """
    with db:
        db.execute("INSERT INTO decisions VALUES (?, 'rollback') ON CONFLICT DO NOTHING", (order_id,))
    return str(db.execute("SELECT action FROM decisions WHERE id = ?", (order_id,)).fetchone()[0])


def answer() -> None:
    """Answers the broker's checks. Any number of instances can run."""
    db, producer = open_database(), new_producer()
    for check in read(CHECK_TOPIC, group="order-service"):
        order_id = header(check, "relay.id")
        _, partition, _ = header(check, "relay.source").split(":")  # topic:partition:offset
        print("check", order_id, flush=True)
        try:
            action = decide(db, order_id)
            send(producer, action, order_id, partition=int(partition))
            print(action, order_id, flush=True)
        except (sqlite3.Error, KafkaException) as error:
            print("no answer, the broker will ask again:", error, file=sys.stderr)


def consume() -> None:
    """Prints the committed orders. It is an ordinary consumer."""
    for message in read(TARGET_TOPIC, group="shipping"):
        print("ship", header(message, "relay.id"), (message.value() or b"").decode(), flush=True)


def open_database() -> sqlite3.Connection:
    db = sqlite3.connect(os.environ.get("DATABASE", "orders.db"), timeout=30)
    db.executescript(SCHEMA)
    return db


def new_producer() -> Producer:
    return Producer({"bootstrap.servers": BROKERS, "enable.idempotence": True})  # implies acks=all


def send(
    producer: Producer, action: str, order_id: str, key: str | None = None, value: str | None = None, partition: int = -1
) -> None:
    """Writes a record to the relay topic, and waits for the acknowledgement."""

    def on_delivery(error: object, _: Message) -> None:
        if error:
            raise KafkaException(error)

    producer.produce(
        RELAY_TOPIC,
        key=key,
        value=value,
        partition=partition,
        headers={"relay.action": action, "relay.id": order_id},
        on_delivery=on_delivery,
    )
    producer.flush()


def read(topic: str, group: str) -> Iterator[Message]:
    """Yields the records of a topic. The group commits a record only after the caller has handled it."""
    consumer = Consumer(
        {"bootstrap.servers": BROKERS, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.offset.store": False}
    )
    consumer.subscribe([topic])
    try:
        while True:
            if (message := consumer.poll(1)) is None:
                continue
            if message.error():
                raise KafkaException(message.error())
            yield message
            consumer.store_offsets(message)
    finally:
        consumer.close()


def header(message: Message, name: str) -> str:
    value = dict(message.headers() or []).get(name)
    return value.decode() if isinstance(value, bytes) else ""


def simulate(fault: str, *here: str) -> None:
    """Crashes or pauses if the fault belongs to this place. Leave it out of a real service."""
    if fault not in here:
        return
    print(fault, flush=True)
    if fault.startswith("crash"):
        os._exit(3)
    sys.stdin.readline()


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["order", item]:
            order(item)
        case ["order", item, fault] if fault in FAULTS:
            order(item, fault)
        case ["answer"]:
            answer()
        case ["consume"]:
            consume()
        case _:
            sys.exit(USAGE)
