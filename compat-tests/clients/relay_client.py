"""Produces records with headers, or reads partitions to their end and prints the keys of each in one line.

usage: relay_client.py LIBRARY BOOTSTRAP produce TOPIC "KEY NAME=VALUE..."...
       relay_client.py LIBRARY BOOTSTRAP read "TOPIC OFFSET ISOLATION FETCH-BYTES"...

LIBRARY is librdkafka or kafka-python.
"""

import sys

import confluent_kafka
import kafka


def produce_librdkafka(bootstrap, topic, messages):
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    errors = []
    for key, headers in messages:
        producer.produce(topic, b"value", key, headers=headers, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    assert errors == [None] * len(messages), errors


def produce_kafka_python(bootstrap, topic, messages):
    producer = kafka.KafkaProducer(bootstrap_servers=bootstrap, acks="all")
    for key, headers in messages:
        producer.send(topic, b"value", key, headers).get()
    producer.close()


def read_librdkafka(bootstrap, topic, offset, isolation, fetch_bytes):
    consumer = confluent_kafka.Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "unused",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "auto.offset.reset": "error",
            "check.crcs": True,
            "isolation.level": isolation,
            "max.partition.fetch.bytes": fetch_bytes,
            "fetch.wait.max.ms": 10,
        }
    )
    consumer.list_topics(topic)
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, offset)])
    while not (message := consumer.poll()).error():
        yield message.key()
    assert message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, message.error()
    consumer.close()


def read_kafka_python(bootstrap, topic, offset, isolation, fetch_bytes):
    consumer = kafka.KafkaConsumer(
        bootstrap_servers=bootstrap,
        auto_offset_reset="none",
        isolation_level=isolation,
        max_partition_fetch_bytes=fetch_bytes,
        fetch_max_wait_ms=10,
    )
    partition = kafka.TopicPartition(topic, 0)
    consumer.assign([partition])
    consumer.seek(partition, offset)
    end = consumer.end_offsets([partition])[partition]
    while consumer.position(partition) < end:
        yield from (record.key for record in consumer.poll(timeout_ms=20).get(partition, []))
    consumer.close()


def parse_message(text):
    key, *headers = text.split()
    return key.encode(), [(name, value.encode()) for name, value in (h.split("=") for h in headers)]


def main(library, bootstrap, command, *args):
    produce, read = {
        "librdkafka": (produce_librdkafka, read_librdkafka),
        "kafka-python": (produce_kafka_python, read_kafka_python),
    }[library]
    if command == "produce":
        produce(bootstrap, args[0], [parse_message(text) for text in args[1:]])
        return
    for topic, offset, isolation, fetch_bytes in map(str.split, args):
        keys = read(bootstrap, topic, int(offset), isolation, int(fetch_bytes))
        print("keys:", *(key.decode() for key in keys), flush=True)


main(*sys.argv[1:])
