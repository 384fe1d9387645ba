"""One idempotent producer of librdkafka. For each line "TOPIC VALUE" of its input, it writes a record and prints the result.

usage: lasting_producer.py BOOTSTRAP
"""

import sys

from confluent_kafka import KafkaError, Message, Producer


def report(error: KafkaError | None, message: Message) -> None:
    print("result", (message.value() or b"").decode(), error, flush=True)


producer = Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True})
for line in sys.stdin:
    topic, value = line.split()
    producer.produce(topic, value, partition=0, on_delivery=report)
    producer.flush(60)
