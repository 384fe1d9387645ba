package outages

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// startSarama starts the lanes of sarama, which has no share consumer.
func startSarama(t clientTask) {
	if os.Getenv("COMPAT_LOGS") != "" {
		sarama.Logger = log.New(os.Stderr, "sarama ", log.Lmicroseconds)
	}
	producer := orExit(sarama.NewSyncProducer(t.brokers, saramaConfig(t)))
	for i := range int32(runner.ClusterSize) {
		go t.repeat(OpProduce, i, producePause, func(begin []byte) error { return saramaSend(producer, t.topic, i, begin) })
		go saramaCommits(t, i)
		go saramaTransactions(t, i)
	}
	group := orExit(sarama.NewConsumerGroup(t.brokers, t.topic+"-consumers", saramaConfig(t)))
	go func() {
		for ; ; time.Sleep(errorPause) {
			log.Println("the consumer's session has ended:", group.Consume(context.Background(), []string{t.topic}, saramaConsumer{t}))
		}
	}()
}

func saramaConfig(t clientTask) *sarama.Config {
	c := sarama.NewConfig()
	c.Producer.Return.Successes, c.Producer.Partitioner = true, sarama.NewManualPartitioner
	if t.lowered {
		// The read time-out also limits a JoinGroup, which takes 3 s in a new group.
		c.Net.DialTimeout, c.Net.ReadTimeout, c.Net.WriteTimeout = time.Second, 4*time.Second, 4*time.Second
		c.Producer.Timeout, c.Consumer.Retry.Backoff = 3*time.Second, 250*time.Millisecond
	}
	return c
}

func saramaSend(producer sarama.SyncProducer, topic string, partition int32, value []byte) error {
	_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.ByteEncoder(value)})
	return err
}

// saramaCommits sends the requests itself, because the Commit of sarama's offset manager returns no result.
func saramaCommits(t clientTask, i int32) {
	client, group := orExit(sarama.NewClient(t.brokers, saramaConfig(t))), t.groups[i]
	t.repeat(opCommit, i, commitPause, func([]byte) error {
		coordinator, err := client.Coordinator(group)
		if err != nil {
			return err
		}
		request := &sarama.OffsetCommitRequest{Version: 7, ConsumerGroup: group, ConsumerGroupGeneration: sarama.GroupGenerationUndefined}
		request.AddBlock(t.topic, i, 0, 0, "")
		response, err := coordinator.CommitOffset(request)
		if err != nil {
			return errors.Join(err, coordinator.Close(), client.RefreshCoordinator(group))
		}
		if code := response.Errors[t.topic][i]; code != sarama.ErrNoError {
			return errors.Join(code, client.RefreshCoordinator(group))
		}
		return nil
	})
}

func saramaTransactions(t clientTask, i int32) {
	c := saramaConfig(t)
	c.Producer.Transaction.ID = t.transactionalIDs[i]
	c.Producer.Idempotent, c.Producer.RequiredAcks, c.Net.MaxOpenRequests = true, sarama.WaitForAll, 1 // transactions need these
	var producer sarama.SyncProducer
	t.repeat(opTransaction, i, transactionPause, func(begin []byte) (err error) {
		if producer == nil {
			if producer, err = sarama.NewSyncProducer(t.brokers, c); err != nil {
				return err
			}
		}
		if err = producer.BeginTxn(); err == nil {
			err = saramaSend(producer, t.transactionTopic, i, begin)
		}
		if err == nil {
			err = producer.CommitTxn()
		}
		if err != nil {
			go producer.Close() // it may wait for a silent broker
			producer = nil
		}
		return err
	})
}

type saramaConsumer struct{ task clientTask }

func (saramaConsumer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaConsumer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c saramaConsumer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		c.task.report(opConsume, m.Partition, m.Value)
		session.MarkMessage(m, "")
	}
	return nil
}
