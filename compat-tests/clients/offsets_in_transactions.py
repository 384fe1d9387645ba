"""Commits a transaction with an offset of the topic "input" for each line of its input.

The line is the number of brokers. The producer first waits until its metadata has that many.

usage: offsets_in_transactions.py BOOTSTRAP GROUP
"""

import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition

consumer = Consumer({"bootstrap.servers": sys.argv[1], "group.id": sys.argv[2]})
producer = Producer({"bootstrap.servers": sys.argv[1], "transactional.id": "offsets"})
producer.init_transactions(60)
for offset, line in enumerate(sys.stdin):
    while len(producer.list_topics("input", 60).brokers) != int(line):
        time.sleep(0.1)
    producer.begin_transaction()
    producer.produce("input", b"record", partition=0)
    producer.flush()
    time.sleep(0.5)  # a connection that opens later would wake the producer
    producer.send_offsets_to_transaction([TopicPartition("input", 0, offset)], consumer.consumer_group_metadata())
    producer.commit_transaction()
    print("committed with", int(line), "brokers", flush=True)
