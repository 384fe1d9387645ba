"""Prints the new records of the topic "input" with Spark's structured streaming. Arguments: BROKER CONNECTOR_JARS"""

import os
import sys

from pyspark.sql import DataFrame, SparkSession


def main(broker: str, jars: str) -> None:
    os.environ["SPARK_LOCAL_IP"] = "127.0.0.1"
    os.environ["PYSPARK_PYTHON"] = sys.executable
    spark = (
        SparkSession.Builder()
        .master("local[1]")
        .config("spark.jars", f"{jars}/*.jar")
        .config("spark.ui.enabled", False)
        .config("spark.ui.showConsoleProgress", False)
        .getOrCreate()
    )
    batches = 0

    def show(batch: DataFrame, _id: int) -> None:
        nonlocal batches
        batches += 1
        print("batch", batches)
        for row in batch.collect():
            print("got", row.value.decode())

    records = (
        spark.readStream.format("kafka")
        .option("kafka.bootstrap.servers", broker)
        .option("subscribe", "input")
        .option("startingOffsets", "earliest")
        .option("maxOffsetsPerTrigger", 10000)
        .load()
    )
    query = records.writeStream.foreachBatch(show).option("checkpointLocation", "checkpoint").start()
    query.processAllAvailable()
    query.stop()
    spark.stop()
    print("done after", batches, "batches")


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
