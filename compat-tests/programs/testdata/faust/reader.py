"""Prints the records of the topic "input" with Faust. Argument: BROKER"""

import sys

import faust


async def show(values: faust.StreamT[bytes]) -> None:
    async for value in values:
        print("got", value.decode())


def main(broker: str) -> None:
    app = faust.App("reader", broker=f"kafka://{broker}", web_enabled=False)
    app.agent(app.topic("input", value_serializer="raw"))(show)
    faust.Worker(app, loglevel="warning", redirect_stdouts=False).execute_from_commandline()


if __name__ == "__main__":
    main(sys.argv[1])
