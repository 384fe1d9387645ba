"""The librdkafka client of the scenario outages. ../outageclient.go describes its task, its pauses and its output.

usage: outage_client.py BROKERS TOPIC TRANSACTION_TOPIC GROUPS TRANSACTIONAL_IDS JOBS LOWERED SLOWDOWN
"""

import os
import queue
import sys
import threading
import time
import traceback

from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer, TopicPartition

LOWERED = {"socket.timeout.ms": 3000, "socket.connection.setup.timeout.ms": 3000}

brokers, topic, transaction_topic, groups, transactional_ids, jobs, lowered, slowdown = sys.argv[1:]
common = {"bootstrap.servers": brokers} | (LOWERED if lowered == "true" else {})


def report(operation, lane, begin):
    os.write(3, f"{operation} {lane} {begin}\n".encode())


def succeeds(call, *args):
    try:
        call(*args)
    except KafkaException as error:
        print(f"{time.time():.3f} {call.__name__} {error}", flush=True)
        time.sleep(0.1)
        return False
    return True


def repeat(operation, lane, pause, call):
    while True:
        begin = str(time.time_ns() // 1000)
        while not succeeds(call, begin):
            pass
        report(operation, lane, begin)
        time.sleep(pause * int(slowdown))


def produces(producer, lane):
    results = queue.SimpleQueue()

    def produce(begin):
        producer.produce(topic, begin, partition=lane, on_delivery=lambda error, _: results.put(error))
        if error := results.get():
            raise KafkaException(error)

    repeat("produce", lane, 0.1, produce)


def commits(group, lane):
    consumer = Consumer(common | {"group.id": group})

    def commit(_):
        (result,) = consumer.commit(offsets=[TopicPartition(topic, lane, 0)], asynchronous=False)
        if result.error:
            raise KafkaException(result.error)

    repeat("commit", lane, 0.2, commit)


def transactions(transactional_id, lane):
    healthy = None

    def transact(begin):
        nonlocal healthy
        producer, healthy = healthy, None
        if producer is None:
            producer = Producer(common | {"transactional.id": transactional_id})
            producer.init_transactions()
        producer.begin_transaction()
        producer.produce(transaction_topic, begin, partition=lane)
        producer.commit_transaction()
        healthy = producer

    repeat("transaction", lane, 0.5, transact)


def received(operation, message):
    if message.error():
        print(f"{time.time():.3f} {operation} {message.error()}", flush=True)
    else:
        report(operation, message.partition(), message.value().decode())


def consume():
    consumer = Consumer(common | {"group.id": f"{topic}-consumers"})
    consumer.subscribe([topic])
    while True:
        if (message := consumer.poll(1.0)) is not None:
            received("consume", message)


def work():
    worker = ShareConsumer(common | {"group.id": f"{topic}-workers"})
    worker.subscribe([topic])

    def do_jobs():
        messages = worker.poll(1.0)
        succeeds(worker.commit_sync)
        for message in messages:
            received("job", message)

    while True:
        succeeds(do_jobs)


def start(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def die(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main():
    threading.excepthook = die
    producer = Producer(common)
    for lane, group in enumerate(groups.split(",")):
        start(produces, producer, lane)
        start(commits, group, lane)
        start(transactions, transactional_ids.split(",")[lane], lane)
    start(consume)
    if jobs == "true":
        start(work)
    while True:
        producer.poll(1.0)


main()
