"""Takes jobs from the queue "workers". See ../README.md.

librdkafka cannot renew a lock. So jobs that outlast the lock need gracchus.lock=session.
"""

import os
import signal
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, Message, ShareConsumer


def work(job: Message) -> bool:
    """Runs a job, and returns whether it has succeeded."""
    text = (job.value() or b"").decode(errors="replace")
    if "slow" in text:
        time.sleep(4)
    if "broken" in text:
        print(f"failed {text}, delivery {job.delivery_count()}", flush=True)
        return False
    print(f"done {text}", flush=True)
    return True


def main() -> None:
    stopping = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopping.set())
    config = {
        "bootstrap.servers": os.environ.get("BROKERS", "127.0.0.1:9092"),
        "group.id": "workers",
        "share.acknowledgement.mode": "explicit",
        "max.poll.records": 1,
        "max.poll.interval.ms": 86_400_000,  # must exceed the longest job
    }
    with ShareConsumer(config) as consumer:
        consumer.subscribe(["jobs"])
        while not stopping.is_set():
            for job in consumer.poll(1):
                if stopping.is_set():
                    break  # closing gives the job back; a release would count as a failure
                if job.error():
                    print(job.error(), file=sys.stderr)
                # A released job comes again after a wait, or becomes a dead letter.
                done = not job.error() and work(job)
                consumer.acknowledge(job, AcknowledgeType.ACCEPT if done else AcknowledgeType.RELEASE)
                for error in consumer.commit_sync().values():
                    if error:
                        print(f"an acknowledgement failed, so a job may run again: {error}", file=sys.stderr)


if __name__ == "__main__":
    main()
