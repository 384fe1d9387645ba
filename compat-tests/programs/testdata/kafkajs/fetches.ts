// Prints the records of the topic "input" with KafkaJS. After the record LAST, it counts its fetches for ten seconds.
//
//   fetches.ts BROKER LAST
import { setTimeout } from "node:timers/promises";
import { type Consumer, type EachMessagePayload, Kafka } from "kafkajs";

async function countFetches(consumer: Consumer): Promise<void> {
  let fetches = 0;
  consumer.on(consumer.events.FETCH_START, (): void => {
    fetches++;
  });
  await setTimeout(10_000);
  console.log(`fetches ${fetches}`);
}

async function main(broker: string, last: string): Promise<void> {
  const consumer = new Kafka({ brokers: [broker] }).consumer({ groupId: "reader" });
  await consumer.connect();
  await consumer.subscribe({ topic: "input", fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message }: EachMessagePayload): Promise<void> => {
      const value = String(message.value);
      console.log(`got ${value}`);
      if (value === last) {
        void countFetches(consumer);
      }
    },
  });
}

const [broker, last] = process.argv.slice(2);
await main(broker, last);
