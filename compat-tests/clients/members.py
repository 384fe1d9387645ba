"""Runs members of consumer groups and share groups with librdkafka, each in a thread.

cluster/programs_test.go describes the commands on standard input, and cluster/journal_test.go the events.

usage: members.py BOOTSTRAP JOURNAL
"""

import os
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, Consumer, KafkaError, KafkaException, ShareConsumer

bootstrap = sys.argv[1]
journal = os.open(sys.argv[2], os.O_WRONLY | os.O_APPEND)
stopped = set()


class Member:
    def __init__(self, name, group, topic, mode, instance):
        self.name, self.group, self.topic, self.mode, self.instance = name, group, topic, mode, instance
        self.config = {
            "bootstrap.servers": bootstrap,
            "group.id": group,
            "client.id": name,
            "fetch.wait.max.ms": 200,
            "reconnect.backoff.max.ms": 200,
            "retry.backoff.max.ms": 200,
            "topic.metadata.refresh.interval.ms": 2000,
            "metadata.max.age.ms": 60000,
            "log_level": 3,
        }
        self.uncommitted = False

    def say(self, *words):
        line = " ".join(str(word) for word in (self.group, self.name, *words))
        os.write(journal, (line.replace("\n", " ") + "\n").encode())

    def run(self):
        try:
            if self.mode.startswith("share"):
                self.share()
            else:
                self.consume()
            self.say("closed")
        except Exception as e:
            self.say("failed", repr(e))
            raise

    def report(self, error):
        if error.fatal() or error.code() == KafkaError._FATAL:
            raise KafkaException(error)
        self.say("warning", error)

    def listener(self, event):
        return lambda _, partitions: self.say(event, *(f"{p.topic}-{p.partition}" for p in partitions))

    def consume(self):
        self.config |= {"enable.auto.commit": False, "auto.offset.reset": "earliest", "fetch.error.backoff.ms": 100}
        if classic := {"eager": "range", "cooperative": "cooperative-sticky"}.get(self.mode):
            self.config |= {"partition.assignment.strategy": classic, "heartbeat.interval.ms": 200}
        else:
            self.config |= {"group.protocol": "consumer", "group.remote.assignor": self.mode}
        if self.instance != "-":
            self.config["group.instance.id"] = self.instance
        consumer = Consumer(self.config)
        consumer.subscribe(
            [self.topic], on_assign=self.listener("assigned"), on_revoke=self.listener("revoked"), on_lost=self.listener("lost")
        )
        committed = time.monotonic()
        while self.name not in stopped:
            m = consumer.poll(0.2)
            if m is not None and m.error():
                self.report(m.error())
            elif m is not None:
                self.say("read", f"{m.topic()}-{m.partition()}", m.offset())
                self.uncommitted = True
            if time.monotonic() > committed + 0.1:
                self.commit(consumer)
                committed = time.monotonic()
        self.commit(consumer)
        consumer.close()

    def commit(self, consumer):
        try:
            if self.uncommitted:
                self.uncommitted = any(p.error for p in consumer.commit(asynchronous=False))
        except KafkaException as e:
            self.uncommitted = e.args[0].code() != KafkaError._NO_OFFSET
            self.report(e.args[0])

    def share(self):
        consumer = ShareConsumer(self.config | {"share.acknowledgement.mode": "explicit", "max.poll.records": 10})
        consumer.subscribe([self.topic])
        while self.name not in stopped:
            try:
                messages = consumer.poll(0.2)
            except KafkaException as e:
                self.report(e.args[0])
                continue
            partitions = set()
            for m in messages:
                if m.error():
                    raise KafkaException(m.error())
                verbs = {"retry": "release" if m.delivery_count() == 1 else "accept", "poison": "release", "reject": "reject"}
                verb = verbs.get(m.value().decode().split()[0], "accept")  # librdkafka cannot renew
                partitions.add(f"{m.topic()}-{m.partition()}")
                self.say("got", f"{m.topic()}-{m.partition()}", m.offset(), m.delivery_count(), verb, time.time_ns() // 10**6)
                consumer.acknowledge(m, AcknowledgeType[verb.upper()])
            if not partitions:
                continue
            self.say("acknowledging", time.time_ns() // 10**6)
            results = {f"{p.topic}-{p.partition}": error for p, error in consumer.commit_sync().items()}
            for p in partitions:
                if error := results.get(p, "no result"):
                    self.say("unconfirmed", p, error)
                else:
                    self.say("confirmed", p)
        consumer.close()


for line in sys.stdin:
    command, *words = line.split()
    if command == "stop":
        stopped.add(words[0])
    else:
        threading.Thread(target=Member(*words).run, daemon=True).start()
os._exit(0)
