"""Runs workers of the queue "workers" with jobs of 20 ms. Each prints its number and the offset of each job.

usage: slow_workers.py BOOTSTRAP WORKERS
"""

import os
import sys
import threading
import time

from confluent_kafka import ShareConsumer


def work(worker: int) -> None:
    consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": "workers"})
    consumer.subscribe(["jobs"])
    while True:
        for job in consumer.poll(1.0):
            time.sleep(0.02)
            os.write(1, f"done {worker} {job.offset()}\n".encode())


for number in range(int(sys.argv[2])):
    threading.Thread(target=work, args=(number,)).start()
