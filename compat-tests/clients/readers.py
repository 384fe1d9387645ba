"""Runs plain members of consumer groups with librdkafka, each in a thread.

cluster/readers_test.go describes the commands and the events.

usage: readers.py BOOTSTRAP JOURNAL
"""

import contextlib
import os
import sys
import threading

from confluent_kafka import Consumer, KafkaException

QUICK = {
    "session.timeout.ms": 3000,
    "heartbeat.interval.ms": 300,
    "auto.commit.interval.ms": 200,
    "reconnect.backoff.max.ms": 200,
    "retry.backoff.max.ms": 200,
    "fetch.error.backoff.ms": 100,
    # Otherwise close() stores the offsets of the markers that it discards, and so skips the records between them.
    "enable.auto.offset.store": False,
}

bootstrap = sys.argv[1]
journal = os.open(sys.argv[2], os.O_WRONLY | os.O_APPEND)
stopped: set[str] = set()


def say(*words):
    os.write(journal, (" ".join(words).replace("\n", " ") + "\n").encode())


def read(group, topics, quick):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 4} | (QUICK if quick else {}))
    consumer.subscribe(topics)
    while group not in stopped:
        m = consumer.poll(0.2)
        if m is None:
            continue
        if not m.error():
            say(group, "got", m.value().decode())
            if quick:
                with contextlib.suppress(KafkaException):  # it has lost the partition
                    consumer.store_offsets(m)
        elif m.error().fatal():
            raise KafkaException(m.error())
        else:
            print(group, m.error(), flush=True)
    consumer.close()


def run(group, _client, topics, quick):
    try:
        read(group, topics.split(","), quick == "true")
        say(group, "closed")
    except Exception as e:
        say(group, "failed", repr(e))
        raise


for line in sys.stdin:
    command, *words = line.split()
    if command == "stop":
        stopped.add(words[0])
    else:
        stopped.discard(words[0])
        threading.Thread(target=run, args=words, daemon=True).start()
os._exit(0)
