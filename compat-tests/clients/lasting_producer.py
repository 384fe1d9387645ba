"""One idempotent producer of librdkafka. For each line "TOPIC VALUE" of its input, it writes a record and prints the result.

usage: lasting_producer.py BOOTSTRAP
"""
import sys

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": sys.argv[1], "enable.idempotence": True})
for line in sys.stdin:
    topic, value = line.split()
    producer.produce(topic, value, partition=0, on_delivery=lambda error, m: print("result", m.value().decode(), error, flush=True))
    producer.flush(60)
