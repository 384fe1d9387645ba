"""Runs a worker of the queue "workers". The value of a job is the number of seconds that it takes.

usage: long_jobs.py BOOTSTRAP
"""

import sys
import time

from confluent_kafka import ShareConsumer

consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": "workers"})
consumer.subscribe(["jobs"])
while True:
    for job in consumer.poll(1.0):
        print(f"began {job.offset()}, delivery {job.delivery_count()}", flush=True)
        time.sleep(int(job.value() or b"0"))
        print(f"acknowledged {job.offset()}: {list(consumer.commit_sync().values())}", flush=True)
