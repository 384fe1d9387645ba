"""Prints the records of the topic "input". At the end of the log, it prints their number and its position. Argument: BROKER"""

import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, TopicPartition


def main(broker: str) -> None:
    consumer = Consumer({"bootstrap.servers": broker, "group.id": "reader", "enable.partition.eof": True})
    partitions = [TopicPartition("input", 0, OFFSET_BEGINNING)]
    consumer.assign(partitions)
    records = 0
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        error = message.error()
        if error is None:
            records += 1
            print("got", (message.value() or b"").decode())
        elif error.code() == KafkaError._PARTITION_EOF:
            print("records", records)
            print("position", consumer.position(partitions)[0].offset)
        else:
            raise KafkaException(error)


if __name__ == "__main__":
    main(sys.argv[1])
